/** Decides what happens to each node of a lost cluster when a new cluster is restored from its data. Pure. */
import * as v from "valibot";
import { type Infer } from "#lib/base/schema/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import { credentialRotationSchema, rotationStoreKey, rotationReportKey } from "./credential-rotation.ts";
import { type CredentialExposure, credentialExposureStoreKey } from "./exposures.ts";
import {
  decodeRecord,
  encodeRecord,
  type RemovedMember,
  removedMemberKey,
  identityPublicKeys,
  nodeRecordKey,
  nodePrefix,
  type NodeRecord,
  nodeRecordSchema,
} from "./records.ts";

const preRestoreNodeSchema = v.object({
  name: v.string(),
  /**
   * A `worker` reconnects automatically. A `server` holds the old cluster's log, so it must rejoin. `other` covers
   * removed members whose Node remains, records without a Node, and kubelets that never joined.
   */
  role: v.picklist(["worker", "server", "other"]),
});
export type PreRestoreNode = Infer<typeof preRestoreNodeSchema>;

/** The leader acts on this record, and deletes it when the node is back or its Node is gone. */
export const restoredNodeSchema = v.object({
  ...preRestoreNodeSchema.entries,
  /** `taken` means that the node reported that its old cluster still works. */
  state: v.picklist(["awaited", "excluded", "taken"]),
  /** First revision of the new store. Any later heartbeat comes from a node that has reconnected. */
  revision: v.number(),
});
export type RestoredNode = Infer<typeof restoredNodeSchema>;

export const restoredNodePrefix = "/kubun/restored-nodes/";
export const restoredNodePrefixEnd = "/kubun/restored-nodes0";
export const restoredNodeKey = (name: string): string => restoredNodePrefix + name;

/** Only the keys of Nodes are read, because their values may be encrypted. */
const nodeObjectPrefix = "/registry/nodes/";

/** Returns all nodes that have a record or a Node object, sorted by name. */
export function findPreRestoreNodes(kvs: readonly KeyValue[]): readonly PreRestoreNode[] {
  const records = recordsIn(kvs);
  const objects = new Set(
    kvs.filter(({ key }) => key.startsWith(nodeObjectPrefix)).map(({ key }) => key.slice(nodeObjectPrefix.length)),
  );
  const roleOf = (name: string): PreRestoreNode["role"] => {
    const record = records.get(name);
    if (record === undefined) return "other";
    // A promoted worker's record keeps its keys until the node has started as a server.
    if (record.keys === undefined) return "server";
    // `kubectl delete node` removes a worker, and its record is deleted shortly afterwards.
    return objects.has(name) ? "worker" : "other";
  };
  return [...new Set([...records.keys(), ...objects])].sort().map((name) => ({ name, role: roleOf(name) }));
}

export interface RestoredNodesInput {
  readonly kvs: readonly KeyValue[];
  /** First revision of the new store. */
  readonly revision: number;
  /** Name of the new cluster's only server, which writes its own record at startup. */
  readonly nodeName: string;
  readonly excluded: readonly string[];
  /** When the data was saved, in RFC 3339. Absent if the data is a server's own replica. */
  readonly savedTime?: string | undefined;
}

/**
 * Returns the new store's contents, sorted by key. Keeps node records only for workers that are expected to reconnect.
 */
export function planRestoredNodes(input: RestoredNodesInput): readonly KeyValue[] {
  const { kvs, revision, nodeName, excluded, savedTime } = input;
  const records = recordsIn(kvs);
  const kept = new Map(kvs.filter(({ key }) => !isReplaced(key)).map((kv) => [kv.key, kv]));
  const put = (key: string, record: NodeRecord | RestoredNode | RemovedMember | CredentialExposure): void => {
    const value = encodeRecord(record);
    kept.set(key, { key, value, createRevision: revision, modRevision: revision, version: 1, lease: 0 });
  };
  const expose = (exposure: CredentialExposure): void => put(credentialExposureStoreKey(exposure), exposure);
  if (savedTime !== undefined) expose({ type: "restore", time: savedTime });
  // A saved rotation would keep the other servers from joining. It is needed only to finish a replacement of the CAs.
  const rotation = kept.get(rotationStoreKey);
  const phase = rotation && decodeRecord(credentialRotationSchema, rotation).phase;
  if (savedTime !== undefined && (phase === "nodeKeys" || phase === "secrets")) kept.delete(rotationStoreKey);
  // A snapshot has no node key, so the restored server would contest its own report.
  kept.delete(rotationReportKey(nodeName));
  for (const { name, role } of findPreRestoreNodes(kvs)) {
    const state = excluded.includes(name) ? "excluded" : "awaited";
    put(restoredNodeKey(name), { name, role, state, revision });
    const record = records.get(name);
    if (role === "server" && name !== nodeName) expose({ type: "removedServer", node: name });
    if (state === "excluded" || name === nodeName) kept.delete(removedMemberKey(name));
    else if (role === "worker") put(nodeRecordKey(name), { ...record!, role, memberId: 0 });
    else if (role === "server") put(removedMemberKey(name), { keys: identityPublicKeys(record!) });
  }
  return [...kept.values()].sort((left, right) => (left.key < right.key ? -1 : 1));
}

const isReplaced = (key: string): boolean => key.startsWith(nodePrefix) || key.startsWith(restoredNodePrefix);

function recordsIn(kvs: readonly KeyValue[]): ReadonlyMap<string, NodeRecord> {
  const records = kvs.filter(({ key }) => key.startsWith(nodePrefix)).map((kv) => decodeRecord(nodeRecordSchema, kv));
  return new Map(records.map((record) => [record.name, record]));
}
