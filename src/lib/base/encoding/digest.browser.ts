/** Hashes for the browser build. WebCrypto is unavailable on pages served over plain HTTP. */
import { sha1 } from "@noble/hashes/legacy.js";
import { sha256 } from "@noble/hashes/sha2.js";

const hashes = { "SHA-1": sha1, "SHA-256": sha256 };

export const digestOf = async (algorithm: keyof typeof hashes, text: string): Promise<Uint8Array> =>
  hashes[algorithm](new TextEncoder().encode(text));
