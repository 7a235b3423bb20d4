/** Reasons to believe that the cluster's keys are outside of it. `agent status` advises a rotation while any exists. */
import * as v from "valibot";
import type { Infer } from "#lib/base/schema/index.ts";
import type { Op, Storage } from "#store/mvcc/index.ts";
import { decodeRecord, encodeRecord } from "./records.ts";

const credentialExposureSchema = v.variant("type", [
  /** A server left the cluster with the keys on its disk. */
  v.object({ type: v.literal("removedServer"), node: v.string() }),
  /** The cluster was restored, and cannot know which access was revoked after `time` (RFC 3339). */
  v.object({ type: v.literal("restore"), time: v.string() }),
  /** An administrator started a credential rotation, but never approved it. */
  v.object({ type: v.literal("abandonedRotation") }),
]);
export type CredentialExposure = Infer<typeof credentialExposureSchema>;

export const credentialExposureKeyRange = { key: "/kubun/exposures/", rangeEnd: "/kubun/exposures0" } as const;

export const credentialExposureStoreKey = (exposure: CredentialExposure): string =>
  credentialExposureKeyRange.key + (exposure.type === "removedServer" ? `servers/${exposure.node}` : exposure.type);

export const putExposureOp = (exposure: CredentialExposure): Op => ({
  type: "put",
  key: credentialExposureStoreKey(exposure),
  value: encodeRecord(exposure),
});

export const putRemovedServerOp = (node: string): Op => putExposureOp({ type: "removedServer", node });

/** For a server that has rejoined with the same disk. */
export const deleteRemovedServerOp = (node: string): Op => ({
  type: "delete",
  key: credentialExposureStoreKey({ type: "removedServer", node }),
});

/** Reads the local replica. */
export async function readCredentialExposures(storage: Storage): Promise<readonly CredentialExposure[]> {
  const { kvs } = await storage.range({ ...credentialExposureKeyRange, serializable: true });
  return kvs.map((kv) => decodeRecord(credentialExposureSchema, kv));
}
