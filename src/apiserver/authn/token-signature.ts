/**
 * Signs and verifies ServiceAccount tokens (JWS with ES256 or RS256). Uses node:crypto, since WebCrypto is
 * asynchronous.
 */
import { createHash, createPrivateKey, createPublicKey, sign, verify, type KeyObject } from "node:crypto";
import type { ServiceAccountKeys } from "../types.ts";

export interface TokenSignature {
  readonly algorithm: "ES256" | "RS256";
  /** The `kid` in token headers and in the published key set. */
  readonly keyId: string;
  /** All verification keys, with `kid` and `alg`. Replaced with a new array when the keys change. */
  readonly publicJwks: readonly Readonly<Record<string, unknown>>[];
  sign(data: Uint8Array): Uint8Array;
  /** With a `keyId`, only that key counts, so that the `kid` of a valid token tells which key has signed it. */
  verify(data: Uint8Array, signature: Uint8Array, keyId?: unknown): boolean;
}

/** Rereads the fields of `keys` on every use, because they change on key rotation. */
export function createTokenSignature(keys: ServiceAccountKeys): TokenSignature {
  let loaded = load(keys);
  const current = (): Loaded => {
    const { privateKeyPem, otherKeyPems } = keys;
    const isSame = privateKeyPem === loaded.privateKeyPem && otherKeyPems === loaded.otherKeyPems;
    return isSame ? loaded : (loaded = load(keys));
  };
  return {
    get algorithm() {
      return current().signing.algorithm;
    },
    get keyId() {
      return current().signing.keyId;
    },
    get publicJwks() {
      return current().publicJwks;
    },
    sign: (data) => current().signing.sign(data),
    verify: (data, signature, keyId) =>
      current().verifying.some((key) => (keyId ?? key.keyId) === key.keyId && key.verify(data, signature)),
  };
}

interface Loaded extends Pick<ServiceAccountKeys, "privateKeyPem" | "otherKeyPems"> {
  readonly signing: Key & { sign(data: Uint8Array): Uint8Array };
  readonly verifying: readonly Key[];
  readonly publicJwks: TokenSignature["publicJwks"];
}

function load({ privateKeyPem, publicKeyPem, otherKeyPems }: ServiceAccountKeys): Loaded {
  const privateKey = createPrivateKey(privateKeyPem);
  const first = verifier(createPublicKey(publicKeyPem));
  const verifying = [first, ...(otherKeyPems ?? []).map((pem) => verifier(createPublicKey(pem)))];
  return {
    privateKeyPem,
    otherKeyPems,
    verifying,
    signing: { ...first, sign: (data) => sign("sha256", data, optionsOf(privateKey)) },
    publicJwks: verifying.map(({ jwk }) => jwk),
  };
}

interface Key extends Pick<TokenSignature, "algorithm" | "keyId" | "verify"> {
  readonly jwk: Readonly<Record<string, unknown>>;
}

function verifier(publicKey: KeyObject): Key {
  const algorithm = algorithmOf(publicKey);
  const keyId = createHash("sha256")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .digest("base64url");
  return {
    algorithm,
    keyId,
    jwk: { use: "sig", kid: keyId, alg: algorithm, ...publicKey.export({ format: "jwk" }) },
    verify: (data, signature) => verify("sha256", data, optionsOf(publicKey), signature),
  };
}

const optionsOf = (key: KeyObject) =>
  algorithmOf(key) === "ES256" ? ({ key, dsaEncoding: "ieee-p1363" } as const) : { key };

function algorithmOf(key: KeyObject): TokenSignature["algorithm"] {
  if (key.asymmetricKeyType === "rsa") return "RS256";
  if (key.asymmetricKeyType === "ec" && key.asymmetricKeyDetails?.namedCurve === "prime256v1") return "ES256";
  throw new Error(`service account keys must be RSA or EC P-256, not ${key.asymmetricKeyType ?? "unknown"}`);
}
