/**
 * A node's keys. Each pair derives from a 32-byte random seed, which is an Ed25519 private key whose scalar is also
 * used for X25519 (RFC 7748, section 4.1). A node can therefore prove with a signature that it owns a WireGuard key.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  type KeyObject,
  sign,
  verify,
} from "node:crypto";
import type { MeshMember, PublicKey } from "./member.ts";

export interface KeyPair extends PublicKey {
  readonly privateKey: string;
}

/** DER prefixes for raw keys (RFC 8410). */
const prefixes = {
  x25519: { pkcs8: "302e020100300506032b656e04220420", spki: "302a300506032b656e032100" },
  ed25519: { pkcs8: "302e020100300506032b657004220420", spki: "302a300506032b6570032100" },
} as const;
type Curve = keyof typeof prefixes;
const prime = 2n ** 255n - 19n;

/** Seeds and keys are base64-encoded, as for the `wg` command. */
export function keyPairOf(seed: string, nodeName: string): KeyPair {
  const scalar = createHash("sha512").update(bytesOf(seed)).digest().subarray(0, 32);
  scalar[0]! &= 248;
  scalar[31] = (scalar[31]! & 127) | 64;
  const signer = privateKeyOf("ed25519", bytesOf(seed));
  return {
    privateKey: scalar.toString("base64"),
    key: publicBytesOf(privateKeyOf("x25519", scalar)).toString("base64"),
    proof: Buffer.concat([publicBytesOf(signer), sign(null, Buffer.from(nodeName), signer)]).toString("base64"),
  };
}

export function sharedSecret({ privateKey }: KeyPair, otherKey: string): Uint8Array {
  try {
    const publicKey = publicKeyOf("x25519", bytesOf(otherKey));
    return diffieHellman({ privateKey: privateKeyOf("x25519", bytesOf(privateKey)), publicKey });
  } catch {
    // The peer's key has a small order. Return a secret that no other node knows, so that all probes fail.
    return createHash("sha256").update(privateKey).digest();
  }
}

/**
 * Strips copied WireGuard keys. A node that published another node's key would take over that node's WireGuard peer
 * entry.
 */
export function withoutDuplicateKeys(members: readonly MeshMember[]): readonly MeshMember[] {
  const owners = Map.groupBy(members, ({ record }) => record?.wireguard?.key);
  return members.map((member) => {
    const { name, record } = member;
    if (record?.wireguard === undefined) return member;
    const all = owners.get(record.wireguard.key)!;
    const proven = all.length === 1 ? all : all.filter((each) => isProven(each.record!.wireguard!, each.name));
    const isOwner = proven.length === 1 && proven[0]!.name === name;
    return isOwner ? member : { ...member, record: { ...record, wireguard: undefined } };
  });
}

function isProven({ key, proof }: PublicKey, nodeName: string): boolean {
  const bytes = bytesOf(proof);
  if (bytes.length !== 96) return false;
  const signer = bytes.subarray(0, 32);
  const u = coordinateOf(bytesOf(key));
  const y = coordinateOf(signer);
  const isSamePoint = (u * (1n - y) - (1n + y)) % prime === 0n;
  return isSamePoint && verify(null, Buffer.from(nodeName), publicKeyOf("ed25519", signer), bytes.subarray(32));
}

const bytesOf = (base64: string): Buffer => Buffer.from(base64, "base64");

const coordinateOf = (point: Buffer): bigint =>
  BigInt.asUintN(255, BigInt(`0x${Buffer.from(point).reverse().toString("hex")}`));

const inDer = <Type extends "pkcs8" | "spki">(type: Type, curve: Curve, raw: Buffer) =>
  ({ key: Buffer.concat([Buffer.from(prefixes[curve][type], "hex"), raw]), format: "der", type }) as const;

const privateKeyOf = (curve: Curve, raw: Buffer): KeyObject => createPrivateKey(inDer("pkcs8", curve, raw));

const publicKeyOf = (curve: Curve, raw: Buffer): KeyObject => createPublicKey(inDer("spki", curve, raw));

const publicBytesOf = (privateKey: KeyObject): Buffer =>
  Buffer.from(privateKey.export({ format: "jwk" }).x!, "base64url");
