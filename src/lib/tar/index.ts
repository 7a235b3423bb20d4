export { applyExtensions, blockBytes, cString, paddedSize, parseHeader, parsePax, type TarEntry } from "./header.ts";
export { type TarEntryWithContent, readTar } from "./reader.ts";
export { withFileOffsets } from "./sparse.ts";
export { fileEntry, type NewTarEntry, writeTar } from "./writer.ts";
