/**
 * How servers replace a worker's keys. An old key can only propose new ones. They take effect once the administrator
 * has approved them, and the old keys stay valid until the worker has switched.
 */
import * as v from "valibot";
import { equalJson } from "#lib/base/index.ts";
import type { Infer } from "#lib/base/schema/index.ts";
import { isPublicKey, proofOfPossession } from "#lib/pki/index.ts";
import {
  type NodeRecord,
  readCredentialRotation,
  readRotationReports,
  replaceNodeRecord,
  rotationReportSchema,
  workerKeysSchema,
} from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { acceptsOldKeys, newKeysOf } from "./plan.ts";
import { replaceRotationReport } from "./state.ts";

export const workerRotationReportSchema = v.object({
  ...v.pick(rotationReportSchema, ["rotationId", "unrefreshedPods"]).entries,
  workerKeys: v.pipe(
    workerKeysSchema,
    v.check((keys) => Object.values(keys).every((key) => key.length <= 500 && isPublicKey(key))),
  ),
  /** Signature of `reportSigningPayload` by the kubelet key, because the holder of the CA key can impersonate any node. */
  proof: v.string(),
});
export type WorkerRotationReport = Infer<typeof workerRotationReportSchema>;

export const reportSigningPayload = (node: string, report: Omit<WorkerRotationReport, "proof">): string =>
  `the keys of ${node} in the rotation ${report.rotationId} are ${newKeysOf({ role: "worker" }, report)}`;

/**
 * How long after the start of a rotation an old key stays valid at least. Every worker polls within this time, so the
 * real worker can contest the keys of a thief who was faster.
 */
export const oldKeyGraceMs = 30_000;

/** Stores a worker's report. Returns false if none of the worker's keys has signed it. */
export async function acceptWorkerReport(
  storage: Storage,
  record: NodeRecord,
  { report, nowMs }: { readonly report: WorkerRotationReport; readonly nowMs: number },
): Promise<boolean> {
  const { name: node, keys, formerKeys } = record;
  const { rotationId, workerKeys, unrefreshedPods, proof } = report;
  const signer = [keys, formerKeys].find(
    (each) => each && proofOfPossession.isValid(each.kubelet, reportSigningPayload(node, report), proof),
  );
  if (signer === undefined) return false;
  const rotation = await readCredentialRotation(storage);
  if (rotation?.id !== rotationId) return true;
  const stored = (await readRotationReports(storage, rotation, node)).get(node);
  // Keys that arrive after the approval were not approved.
  if (stored === undefined && rotation.phase !== "nodeKeys") return true;
  const next =
    stored !== undefined && !equalJson(stored.workerKeys, workerKeys)
      ? ({ ...stored, isContested: true } as const)
      : { ...stored, rotationId, node, workerKeys, ...(unrefreshedPods && { unrefreshedPods }) };
  await replaceRotationReport(storage, rotation, { stored, next });
  if (formerKeys !== undefined && signer === keys && Math.abs(nowMs - rotation.startedMs) >= oldKeyGraceMs)
    await replaceNodeRecord(storage, { record, next: { ...record, formerKeys: undefined } });
  return true;
}

/**
 * Returns the record whose keys a renewal may certify. During a rotation, it first installs the worker's approved keys.
 * Returns undefined if the worker has none, or if its record has just changed.
 */
export async function withApprovedKeys(storage: Storage, record: NodeRecord): Promise<NodeRecord | undefined> {
  const approved = await readApproved(storage, record);
  if (approved === undefined) return record;
  const { workerKeys: keys, isContested } = approved.report ?? {};
  if (keys === undefined || isContested) return undefined;
  if (equalJson(keys, record.keys)) return record;
  const next = { ...record, keys, formerKeys: record.keys };
  return (await replaceNodeRecord(storage, { record, next })) ? next : undefined;
}

/** Reports whether the holder of a stolen key could act as this worker while new CA keys exist. */
export async function isWorkerKeyExposed(storage: Storage, record: NodeRecord): Promise<boolean> {
  const approved = await readApproved(storage, record);
  return approved !== undefined && (acceptsOldKeys(record, approved.report) || approved.report?.isContested === true);
}

/** Returns undefined unless an approved rotation is in progress. */
async function readApproved(storage: Storage, { name }: NodeRecord) {
  const rotation = await readCredentialRotation(storage);
  if (rotation === undefined || rotation.phase === "nodeKeys") return undefined;
  return { report: (await readRotationReports(storage, rotation, name)).get(name) };
}
