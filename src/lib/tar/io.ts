export { extractDirectory, readDirectoryEntries, readUntrustedEntries } from "./directory.ts";
export { SkippedAttributes } from "./attributes.ts";
