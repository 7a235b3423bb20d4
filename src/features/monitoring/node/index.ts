export { logHistoryExtension } from "./logs/extension.ts";
