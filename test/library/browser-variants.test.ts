/** Each `x.browser.ts` must behave like its `x.ts`. */
import { expect, test } from "bun:test";
import * as portableSignature from "#apiserver/authn/token-signature.browser.ts";
import { createTokenSignature } from "#apiserver/authn/token-signature.ts";
import * as portableHash from "#apiserver/discovery/storage-version-hash.browser.ts";
import { storageVersionHash } from "#apiserver/discovery/storage-version-hash.ts";
import { gzip } from "#apiserver/gzip.browser.ts";
import * as portableWidth from "#cli/output/width.browser.ts";
import { widthOf } from "#cli/output/width.ts";
import { createTokenKeys } from "#lab/library/platforms/token-keys.ts";
import * as portableDigest from "#lib/base/encoding/digest.browser.ts";
import * as portableCrc from "#lib/base/encoding/crc32.browser.ts";
import { crc32, digestOf } from "#lib/base/index.ts";
import { createKey } from "#lib/pki/index.ts";

const bytes = Uint8Array.from({ length: 1_000 }, (_, at) => at * 7);

test("checksums, hashes and compression agree between the server and browser implementations", async () => {
  for (const data of [bytes, "한글"]) expect(portableCrc.crc32(data, 0xdead_beef)).toBe(crc32(data, 0xdead_beef));
  expect(portableHash.storageVersionHash("/v1/Pod")).toBe(storageVersionHash("/v1/Pod"));
  for (const algorithm of ["SHA-1", "SHA-256"] as const)
    expect(await portableDigest.digestOf(algorithm, "한글")).toEqual(await digestOf(algorithm, "한글"));
  expect(Bun.gunzipSync(new Uint8Array(await gzip(bytes)))).toEqual(bytes);
});

test.each(["web-1", "한글 이름", "日本語", "e\u0301", "🚀"])(
  "server and browser agree on the display width of %s",
  (text) => {
    expect(portableWidth.widthOf(text)).toBe(widthOf(text));
  },
);

const nativeKey = createKey();

test.each([
  ["a server", { privateKeyPem: nativeKey.key, publicKeyPem: nativeKey.publicKey }],
  ["a browser", createTokenKeys()],
])(
  "with the key of %s, both implementations accept each other's tokens and reject forgeries",
  (_, { privateKeyPem, publicKeyPem }) => {
    const native = createTokenSignature({ issuer: "", privateKeyPem, publicKeyPem });
    const portable = portableSignature.createTokenSignature({ issuer: "", privateKeyPem, publicKeyPem });
    expect(portable.publicJwks).toEqual(native.publicJwks);
    expect(native.verify(bytes, portable.sign(bytes))).toBe(true);
    expect(portable.verify(bytes, native.sign(bytes))).toBe(true);
    for (const forged of [native.sign(bytes.subarray(1)), new Uint8Array(64), bytes])
      expect(portable.verify(bytes, forged)).toBe(false);
  },
);
