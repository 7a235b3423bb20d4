export { NamespaceUids } from "./namespaces.ts";
