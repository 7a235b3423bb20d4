export { rewriteArchive } from "./archive/rewrite.ts";
