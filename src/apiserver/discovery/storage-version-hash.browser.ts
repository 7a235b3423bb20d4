/** The hashes of browsers are asynchronous, so the library for them brings its own. */
import { sha256 } from "@noble/hashes/sha2.js";

export const storageVersionHash = (text: string): string =>
  sha256(new TextEncoder().encode(text)).subarray(0, 8).toBase64();
