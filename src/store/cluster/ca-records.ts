/**
 * Store records for node certificates and CA rotation. Everything is public except the CA keys, which are encrypted for
 * each server.
 */
import * as v from "valibot";
import { dictionary, type Infer } from "#lib/base/schema/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { decodeRecord } from "./records.ts";

/**
 * Names of the cluster's CAs. `service-account` is the ServiceAccount token signing key. It has no certificate, so its
 * public key is used instead.
 */
export const clusterCaNames = [
  "ca",
  "kubelet-client-ca",
  "front-proxy-ca",
  "etcd-ca",
  "peer-ca",
  "service-account",
] as const;
export type CaName = (typeof clusterCaNames)[number];
const caNameSchema = v.picklist(clusterCaNames);

/** See `rotationSteps` in lib/pki. */
const rotationStepSchema = v.picklist(["trust", "sign", "serve", "remove"]);
export type RotationStep = Infer<typeof rotationStepSchema>;

const caRotationStateSchema = v.object({
  step: rotationStepSchema,
  startedMs: v.number(),
  /** When the current step began. */
  stepStartedMs: v.number(),
  /** How long both CAs remain trusted after the new one starts signing. */
  overlapMs: v.number(),
  /** The new CA certificate, in PEM. */
  certificate: v.string(),
  /** The new private key, encrypted for each server, by server name. */
  keys: dictionary(v.string()),
  /** Workers that the rotation does not wait for. */
  without: v.array(v.string()),
});
export type CaRotationState = Infer<typeof caRotationStateSchema>;

/**
 * A signed statement that lets a node which trusts the CA `before` also trust its successor `after`. Both are
 * certificates or public keys in PEM.
 */
export const rotationProofSchema = v.object({
  before: v.string(),
  after: v.string(),
  /** Base64 signature of `rotationProofPayload` by the key of `before`. */
  proof: v.string(),
});
export type RotationProof = Infer<typeof rotationProofSchema>;

const caRecordSchema = v.object({
  name: caNameSchema,
  /** Fingerprint of the newest CA. */
  newest: v.string(),
  /** The rotation in progress. Absent when only one CA is trusted. */
  replacement: v.optional(caRotationStateSchema),
  /** Chain of proofs from the first replaced CA to the newest. */
  rotationProofs: v.array(rotationProofSchema),
  /** The newest CA, signed by its predecessor, in PEM. Only `ca` has one. */
  crossCertificate: v.optional(v.string()),
});
export type CaRecord = Infer<typeof caRecordSchema>;

/** Returns the text that a rotation proof signs. Both arguments are fingerprints. */
export const rotationProofPayload = (before: string, after: string): string =>
  `the authority ${before} is replaced by ${after}`;

/** Excludes control characters: workers are untrusted, and these strings are printed on an administrator's terminal. */
const lineSchema = v.pipe(v.string(), v.regex(/^\P{Cc}{0,300}$/u));
/** Limited to the range of a JavaScript `Date`. */
const timeSchema = v.pipe(v.number(), v.minValue(-8.64e15), v.maxValue(8.64e15));

const knownCaSchema = v.object({
  name: caNameSchema,
  fingerprint: lineSchema,
  notAfterMs: timeSchema,
  /** Whether this CA signs new certificates. */
  signing: v.boolean(),
});
export type KnownCa = Infer<typeof knownCaSchema>;

const nodeCertificateSchema = v.object({
  /** File name without the extension. */
  name: lineSchema,
  authority: caNameSchema,
  /** Fingerprint of the issuing CA. */
  issuer: lineSchema,
  /** Whether clients outside the cluster verify this certificate. */
  isPublished: v.boolean(),
  commonName: lineSchema,
  names: v.array(lineSchema),
  notBeforeMs: timeSchema,
  notAfterMs: timeSchema,
});
export type NodeCertificate = Infer<typeof nodeCertificateSchema>;

/** A node's report on its certificates. */
export const nodeCertificatesSchema = v.object({
  node: v.string(),
  authorities: v.array(knownCaSchema),
  certificates: v.array(nodeCertificateSchema),
  /** Why the last renewal failed. */
  problem: v.optional(v.string()),
});
export type NodeCertificates = Infer<typeof nodeCertificatesSchema>;

export const caRecordPrefix = "/kubun/authorities/";
export const caRecordKey = (name: CaName): string => caRecordPrefix + name;
export const certificatesPrefix = "/kubun/certificates/";
export const nodeCertificatesStoreKey = (node: string): string => certificatesPrefix + node;

/** Only CAs that have been rotated have a record. */
export function readCaRecords(storage: Storage, serializable = false): Promise<readonly CaRecord[]> {
  return readAll(storage, caRecordSchema, {
    key: caRecordPrefix,
    rangeEnd: "/kubun/authorities0",
    serializable,
  });
}

export function readCertificates(storage: Storage, serializable = false): Promise<readonly NodeCertificates[]> {
  return readAll(storage, nodeCertificatesSchema, {
    key: certificatesPrefix,
    rangeEnd: "/kubun/certificates0",
    serializable,
  });
}

async function readAll<S extends v.GenericSchema>(
  storage: Storage,
  schema: S,
  range: Parameters<Storage["range"]>[0],
): Promise<readonly Infer<S>[]> {
  const { kvs } = await storage.range(range);
  return kvs.map((kv) => decodeRecord(schema, kv));
}
