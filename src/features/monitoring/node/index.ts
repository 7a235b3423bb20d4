export { logHistoryExtension } from "./logs/extension.ts";
export { NamespaceUids } from "./namespaces.ts";
