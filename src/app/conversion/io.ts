export { previewNodeFile } from "./data-directory.ts";
