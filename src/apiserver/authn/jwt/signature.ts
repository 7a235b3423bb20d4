/** Verifies signatures of JWTs. Only this file imports jose. */
import { compactVerify, createLocalJWKSet, errors, type JSONWebKeySet, type JWK } from "jose";
import { TokenError } from "../token-authenticator.ts";
import type { JwtClaims } from "./claims.ts";

export interface KeySet {
  /**
   * Returns the claims if the signature is valid, or undefined if no known key matches, in which case the issuer may
   * have new keys. Rejects with TokenError if the token is invalid regardless of the key.
   */
  verify(token: string, algorithms: readonly string[]): Promise<JwtClaims | undefined>;
}

/** Throws if the document is not a JWK set. */
export function readKeySet(document: unknown): KeySet {
  const { keys } = (document ?? {}) as Partial<JSONWebKeySet>;
  if (!Array.isArray(keys)) throw new Error("the document has no list of keys");
  // Ignore symmetric keys. The document is public, so an attacker could sign with them.
  const set = createLocalJWKSet({ keys: keys.filter(isPublic) });
  return { verify: (token, algorithms) => verify(set, token, [...algorithms]) };
}

const isPublic = (key: JWK): boolean => typeof key === "object" && (key?.kty === "RSA" || key?.kty === "EC");

async function verify(
  keys: Parameters<typeof compactVerify>[1],
  token: string,
  algorithms: string[],
): Promise<JwtClaims | undefined> {
  try {
    return claimsOf(await compactVerify(token, keys, { algorithms }));
  } catch (error) {
    if (error instanceof errors.JWKSNoMatchingKey) return undefined;
    if (error instanceof errors.JWSSignatureVerificationFailed) return undefined;
    // A token without a key id can be signed by any of the keys.
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw tokenErrorFrom(error);
    for await (const key of error) {
      const claims = await verify(key, token, algorithms);
      if (claims !== undefined) return claims;
    }
    return undefined;
  }
}

function claimsOf({ payload }: { readonly payload: Uint8Array }): JwtClaims {
  const claims: unknown = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(payload));
  if (typeof claims === "object" && claims !== null && !Array.isArray(claims)) return claims as JwtClaims;
  throw new TokenError("the payload is not a JSON object");
}

const tokenErrorFrom = (error: unknown): TokenError =>
  error instanceof TokenError ? error : new TokenError(`failed to verify signature: ${(error as Error).message}`);
