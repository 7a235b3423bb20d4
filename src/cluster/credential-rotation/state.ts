/** Reads and writes the state of a credential rotation. */
import { readCertificateList } from "#cluster/certificates/index.ts";
import { equalJson } from "#lib/base/index.ts";
import { describeCertificate, sha256Hex } from "#lib/pki/index.ts";
import {
  type CaRecord,
  type CredentialRotation,
  encodeRecord,
  readCaRecords,
  readCredentialRotation,
  readNodeRecords,
  readRotationReports,
  rotationStoreKey,
  type RotationNotice,
  type RotationReport,
  rotationReportKey,
} from "#store/cluster/index.ts";
import type { Compare, Op, Storage } from "#store/mvcc/index.ts";

export async function readRotationInput(storage: Storage, rotation: CredentialRotation, nowMs: number) {
  const [nodes, reports, { replacements }] = await Promise.all([
    readNodeRecords(storage),
    readRotationReports(storage, rotation),
    readCertificateList(storage, { nowMs }),
  ]);
  return { rotation, nodes, reports, replacements, nowMs };
}

/** Reads the local replica. */
export async function readRotationNotice(storage: Storage): Promise<RotationNotice> {
  const rotation = await readCredentialRotation(storage, true);
  const records = await readCaRecords(storage, true);
  const tokenKey = records.find(({ name }) => name === "service-account");
  const ofKubelets = records.filter(({ name }) => name === "ca" || name === "kubelet-client-ca");
  const newCas = rotation?.phase === "nodeKeys" ? "" : ofKubelets.map(newestOf).join("");
  return {
    ...(rotation && { rotation: { id: rotation.id, phase: rotation.phase, newCas } }),
    ...(tokenKey && tokenKey.replacement?.step !== "trust" && { tokenKeyId: tokenKey.newest }),
  };
}

/** Returns the new keys while the old credentials must be quarantined, and otherwise undefined. Reads the local replica. */
export async function readReplacementKeys(storage: Storage) {
  const rotation = await readCredentialRotation(storage, true);
  if (rotation === undefined || rotation.phase === "nodeKeys" || rotation.phase === "secrets") return undefined;
  const records = new Map((await readCaRecords(storage, true)).map((record) => [record.name, record]));
  const ca = newestOf(records.get("ca")!);
  return {
    hasSigned: (certificate: string) => describeCertificate(certificate, ca).issuer !== "",
    tokenKeyId: records.get("service-account")!.newest,
  };
}

const newestOf = ({ rotationProofs }: CaRecord): string => rotationProofs.at(-1)!.after;

/** Holds if the key has this record, or does not exist if `record` is undefined. */
export const unchangedRecordGuard = (key: string, record: object | undefined): Compare =>
  record === undefined
    ? { key, target: "version", result: "=", value: 0 }
    : { key, target: "value", result: "=", value: encodeRecord(record) };

export const putRotation = (rotation: CredentialRotation): Op => ({
  type: "put",
  key: rotationStoreKey,
  value: encodeRecord(rotation),
});

/** Does nothing if the rotation or the stored report has changed. Nodes report again every few seconds. */
export async function replaceRotationReport(
  storage: Storage,
  rotation: CredentialRotation,
  { stored, next }: { readonly stored: RotationReport | undefined; readonly next: RotationReport },
): Promise<void> {
  if (equalJson(stored, next)) return;
  const key = rotationReportKey(next.node);
  await storage.txn({
    compare: [unchangedRecordGuard(rotationStoreKey, rotation), unchangedRecordGuard(key, stored)],
    success: [{ type: "put", key, value: encodeRecord(next) }],
    failure: [],
  });
}

/** Returns the 128 bits by which the administrator compares a node's new keys with that node's own log. */
export const keySetFingerprint = (publicKeys: string): string => sha256Hex(publicKeys).slice(0, 32);
