/**
 * The certificates of the cluster's nodes, and the rotation of authorities. All of it is public, except the keys, which
 * are encrypted for their servers.
 */
import type { Storage } from "#store/mvcc/index.ts";
import { decodeRecord } from "./records.ts";

/** `service-account` is the key of ServiceAccount tokens. It has no certificate, so its public key takes that place. */
export const authorities = [
  "ca",
  "kubelet-client-ca",
  "front-proxy-ca",
  "etcd-ca",
  "peer-ca",
  "service-account",
] as const;
export type AuthorityName = (typeof authorities)[number];

/** See `rotationSteps` in lib/pki. */
export type RotationStep = "trust" | "sign" | "serve" | "remove";

export interface AuthorityRecord {
  readonly name: AuthorityName;
  /** `newest` is the fingerprint of the newest authority. */
  readonly newest: string;
  /** `replacement` is absent when no other authority is trusted. */
  readonly replacement?: Rotation;
  /** The proofs lead from the first authority that was replaced to the newest. */
  readonly successions: readonly RotationProof[];
}

export interface Rotation {
  readonly step: RotationStep;
  readonly startedMs: number;
  /** The step began at this time. */
  readonly stepMs: number;
  /** `overlapMs` says how long both authorities are trusted after the new one signs. */
  readonly overlapMs: number;
  /** The certificate is PEM. */
  readonly certificate: string;
  /** `keys` holds the private key, encrypted for each server, by its name. */
  readonly keys: Readonly<Record<string, string>>;
  /** `without` holds the nodes that need not follow. */
  readonly without: readonly string[];
}

/** A proof lets a node that trusts `before` trust `after`. Both are certificates or public keys in PEM. */
export interface RotationProof {
  readonly before: string;
  readonly after: string;
  /** `proof` is the signature of `rotationText` by the key of `before`, base64. */
  readonly proof: string;
}

/** Both are fingerprints. */
export const rotationText = (before: string, after: string): string =>
  `the authority ${before} is replaced by ${after}`;

/** `NodeCertificates` holds what a node says about its certificates. */
export interface NodeCertificates {
  readonly node: string;
  readonly authorities: readonly KnownAuthority[];
  readonly certificates: readonly NodeCertificate[];
  /** `problem` says why the last renewal failed. */
  readonly problem?: string;
}

export interface KnownAuthority {
  readonly name: AuthorityName;
  readonly fingerprint: string;
  readonly notAfterMs: number;
  /** `isSigning` says whether this authority signs new certificates. */
  readonly isSigning: boolean;
}

export interface NodeCertificate {
  /** `name` is the file name without its extension. */
  readonly name: string;
  readonly authority: AuthorityName;
  /** `issuer` is a fingerprint. */
  readonly issuer: string;
  /** Programs outside of the cluster verify it. */
  readonly isPublished: boolean;
  readonly commonName: string;
  readonly names: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export const authorityPrefix = "/kubun/authorities/";
export const authorityKey = (name: AuthorityName): string => authorityPrefix + name;
export const certificatesPrefix = "/kubun/certificates/";
export const certificatesKey = (node: string): string => certificatesPrefix + node;

/** Only authorities that were rotated have a record. */
export function readAuthorities(storage: Storage, serializable = false): Promise<readonly AuthorityRecord[]> {
  return readAll(storage, { key: authorityPrefix, rangeEnd: "/kubun/authorities0", serializable });
}

export function readCertificates(storage: Storage, serializable = false): Promise<readonly NodeCertificates[]> {
  return readAll(storage, { key: certificatesPrefix, rangeEnd: "/kubun/certificates0", serializable });
}

async function readAll<T>(storage: Storage, range: Parameters<Storage["range"]>[0]): Promise<readonly T[]> {
  const { kvs } = await storage.range(range);
  return kvs.map((kv) => decodeRecord<T>(kv));
}
