export { extractDirectory, readDirectoryEntries, readUntrustedEntries } from "./directory.ts";
