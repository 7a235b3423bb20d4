/**
 * Release signatures (docs/internals/upgrades.md#release-signatures). `SHA256SUMS.sig` is a raw 64-byte Ed25519
 * signature (RFC 8032) over `SHA256SUMS`. A public key is written as the single base64 line of its PEM file.
 */
import { createPublicKey, type KeyObject, verify } from "node:crypto";
import { UsageError } from "../errors.ts";

export const checksumsFileName = "SHA256SUMS";
export const signatureFileName = `${checksumsFileName}.sig`;

/** All Ed25519 keys begin with the same twelve bytes of DER (RFC 8410 §4). scripts/install.sh has the same pattern. */
const publicKeyPattern = /^MCowBQYDK2VwAyEA[A-Za-z0-9+/]{43}=$/;

export const formatPublicKey = (privateKey: KeyObject): string =>
  createPublicKey(privateKey).export({ type: "spki", format: "der" }).toString("base64");

/** Throws UsageError if `publicKey` is malformed. */
export function isSignedBy(
  publicKey: string,
  { sums, signature }: { sums: Uint8Array; signature: Uint8Array },
): boolean {
  if (!publicKeyPattern.test(publicKey))
    throw new UsageError("--public-key takes the 60 characters of an Ed25519 key, which begin with MCow");
  const key = createPublicKey({ key: Buffer.from(publicKey, "base64"), type: "spki", format: "der" });
  return signature.length === 64 && verify(null, sums, key, signature);
}
