/** Creates the replacements of CAs, and the store records that start their rotation. */
import {
  casByName,
  type ClusterPki,
  createNextKeyPair,
  crossSign,
  fingerprintOf,
  publicKeyOf,
  seal,
} from "#lib/pki/index.ts";
import { type CaName, type CaRecord, caRecordKey, encodeRecord } from "#store/cluster/index.ts";
import type { Compare, Op } from "#store/mvcc/index.ts";
import { signRotation } from "./rotation-proofs.ts";

export interface NewCaOptions {
  readonly pki: ClusterPki;
  /** The stored records. */
  readonly records: readonly CaRecord[];
  /** The public key of each server, by name. Only their holders can ever read the new CA key from the store. */
  readonly nodeKeys: ReadonlyMap<string, string>;
  readonly overlapMs: number;
  readonly nowMs: number;
}

/** The result supersedes any rotation of this CA that is in progress. */
export async function createCaRecord(name: CaName, options: NewCaOptions): Promise<CaRecord> {
  const { pki, records, nodeKeys, overlapMs, nowMs } = options;
  const next = await createNextKeyPair(name, nowMs);
  const certificate = next.certificate === "" ? publicKeyOf(next.key) : next.certificate;
  const keys = Object.fromEntries(Array.from(nodeKeys, ([server, nodeKey]) => [server, seal(nodeKey, next.key)]));
  const earlier = records.find((record) => record.name === name)?.rotationProofs ?? [];
  return {
    name,
    newest: fingerprintOf(certificate),
    replacement: { step: "trust", startedMs: nowMs, stepStartedMs: nowMs, overlapMs, certificate, keys, without: [] },
    rotationProofs: [...earlier, ...rotationProofsTo(pki, name, certificate)],
    ...(name === "ca" && { crossCertificate: await crossSign(pki.ca.published, certificate) }),
  };
}

function rotationProofsTo(pki: ClusterPki, name: CaName, certificate: string): CaRecord["rotationProofs"] {
  if (name === "service-account") return [];
  const { published, certificate: signing, key } = casByName(pki)[name];
  const present = published.certificate === signing ? [published] : [published, { certificate: signing, key }];
  return present.map((pair) => signRotation(pair, certificate));
}

/** Returns the parts of a transaction that writes `next`, unless one of those records differs from `stored`. */
export function replaceCaRecords(
  stored: readonly CaRecord[],
  next: readonly CaRecord[],
): { readonly compare: readonly Compare[]; readonly success: readonly Op[] } {
  const unchanged = ({ name }: CaRecord): Compare => {
    const key = caRecordKey(name);
    const before = stored.find((record) => record.name === name);
    if (before === undefined) return { key, target: "version", result: "=", value: 0 };
    return { key, target: "value", result: "=", value: encodeRecord(before) };
  };
  return {
    compare: next.map(unchanged),
    success: next.map((record) => ({ type: "put", key: caRecordKey(record.name), value: encodeRecord(record) })),
  };
}
