export { applyExtensions, blockBytes, cString, paddedSize, parseHeader, parsePax, type TarEntry } from "./header.ts";
export { readTar } from "./reader.ts";
export { fileEntry, type NewEntry, writeTar } from "./writer.ts";
