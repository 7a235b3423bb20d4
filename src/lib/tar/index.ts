export { applyExtensions, blockBytes, cString, paddedSize, parseHeader, parsePax, type TarEntry } from "./header.ts";
export { type ReadEntry, readTar } from "./reader.ts";
export { placeContent } from "./sparse.ts";
export { fileEntry, type NewEntry, writeTar } from "./writer.ts";
