/** A page that is served over plain HTTP has no WebCrypto, so the library for browsers brings its own hashes. */
import { sha1 } from "@noble/hashes/legacy.js";
import { sha256 } from "@noble/hashes/sha2.js";

const hashes = { "SHA-1": sha1, "SHA-256": sha256 };

export const digestOf = async (algorithm: keyof typeof hashes, text: string): Promise<Uint8Array> =>
  hashes[algorithm](new TextEncoder().encode(text));
