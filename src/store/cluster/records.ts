/**
 * Node records, stored under `/kubun/nodes/`. A server's record specifies its Raft role, and membership.ts updates the
 * Raft configuration to match.
 */
import * as v from "valibot";
import { decodeVersionedJson, type Infer } from "#lib/base/schema/index.ts";
import type { KeyValue, Storage } from "#store/mvcc/index.ts";
import { tokenRoleSchema } from "./token.ts";

export const workerCertificates = ["kubelet-server", "kubelet", "proxy", "dns"] as const;
export type WorkerCertificate = (typeof workerCertificates)[number];
/** Public keys, as SPKI PEM. */
export const workerKeysSchema = v.object(v.entriesFromList(workerCertificates, v.string()));
export type WorkerKeys = Infer<typeof workerKeysSchema>;

const nodeFormatsSchema = v.object({
  /** The cluster format that the node has recorded in its data directory, and writes. */
  writes: v.number(),
  /** The highest cluster format that its installed binary supports. */
  max: v.number(),
});
export type NodeFormats = Infer<typeof nodeFormatsSchema>;

export const nodeRecordSchema = v.object({
  name: v.string(),
  /** A `server` holds a replica and serves the API. */
  role: tokenRoleSchema,
  /**
   * The node's `--role`, where a `voter` is preferred for promotion. `agent member` overrides it with `promoted`, which
   * votes whenever possible, or `learner`, which never votes.
   */
  requestedRole: v.picklist(["auto", "voter", "worker", "promoted", "learner"]),
  /** The server's Raft member ID. 0 for workers and with an external etcd. */
  memberId: v.number(),
  /** `host:port` of the Raft peer listener of a server or promotable worker. Otherwise empty. */
  peerAddress: v.string(),
  /** Address at which other nodes reach this node. */
  address: v.string(),
  /** The `--node-external-ip` of a server or promotable worker. */
  externalAddresses: v.optional(v.array(v.string())),
  /** The server's `--tls-san`. These names are added to every server's certificate. */
  tlsNames: v.optional(v.array(v.string())),
  /** Address at which pods reach this node's API server, or empty if they cannot. */
  endpoint: v.string(),
  apiPort: v.number(),
  /** `host:port` of the node's etcd API, or empty if it serves none. */
  etcdAddress: v.string(),
  /** Value of the `topology.kubernetes.io/zone` label, or empty. Voters are spread across zones. */
  zone: v.string(),
  /** Whether the leader may promote the node: it joined with a server token and without `--role worker`. */
  isEligible: v.boolean(),
  /** Set if two-way connectivity with the servers was unverified when the worker joined. */
  awaitsPeering: v.optional(v.literal(true)),
  /**
   * The keys that the node joined with. Removed once it runs as a server, because servers issue their own certificates.
   */
  keys: v.optional(workerKeysSchema),
  /** During a credential rotation, the replaced keys. They are accepted until the worker has switched. */
  formerKeys: v.optional(workerKeysSchema),
  /** The server's public key (SPKI, PEM), set once it has started. CA keys are encrypted for it. */
  nodeKey: v.optional(v.string()),
  /** When the node was admitted as a Raft member, in Unix milliseconds. Removed once it runs as a server. */
  admittedMs: v.optional(v.number()),
  /** Why the server's replica does not work, as that server reported it. Removed once it runs again. */
  storeFailure: v.optional(v.string()),
  /** The recent automatic replacements of the server's replica, oldest first. */
  replacements: v.optional(v.array(v.object({ formerMemberId: v.number(), timeMs: v.number() }))),
  /** Absent for `lowestNodeFormats`. Each report replaces it, so a downgrade to a binary that reports none removes it. */
  formats: v.optional(nodeFormatsSchema),
});
export type NodeRecord = Infer<typeof nodeRecordSchema>;

export const nodePrefix = "/kubun/nodes/";
export const nodePrefixEnd = "/kubun/nodes0";
export const nodeRecordKey = (name: string): string => nodePrefix + name;

export function encodeRecord(record: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(record));
}

/**
 * Throws if the record is invalid or its `format` field has an unsupported version. Version 1 records may omit the
 * field.
 */
export function decodeRecord<S extends v.GenericSchema>(schema: S, { key, value }: KeyValue): Infer<S> {
  return decodeVersionedJson("clusterRecord", schema, value, key);
}

export async function readNodeRecord(
  storage: Storage,
  name: string,
  { serializable = false } = {},
): Promise<NodeRecord | undefined> {
  const { kvs } = await storage.range({ key: nodeRecordKey(name), serializable });
  return kvs[0] && decodeRecord(nodeRecordSchema, kvs[0]);
}

/** Returns the records sorted by name. With `serializable`, reads from the local replica, which may be stale. */
export async function readNodeRecords(storage: Storage, serializable = false): Promise<readonly NodeRecord[]> {
  const { kvs } = await storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd, serializable });
  return kvs.map((kv) => decodeRecord(nodeRecordSchema, kv));
}

/** The comparisons in `unchanged` serialize concurrent changes, each of which could be safe alone. */
export async function readServerRecords(storage: Storage) {
  const { kvs } = await storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd });
  const servers = kvs
    .map((kv) => ({ kv, record: decodeRecord(nodeRecordSchema, kv) }))
    .filter(({ record }) => record.role === "server");
  const unchanged = servers.map(
    ({ kv: { key, modRevision: value } }) => ({ key, target: "modRevision", result: "=", value }) as const,
  );
  return { records: servers.map(({ record }) => record), unchanged };
}

/** Skips the write if nothing changed, so that a server can start on a full disk. */
export async function putNodeRecord(storage: Storage, record: NodeRecord): Promise<void> {
  if (JSON.stringify(await readNodeRecord(storage, record.name)) === JSON.stringify(record)) return;
  const value = encodeRecord(record);
  await storage.txn({ compare: [], success: [{ type: "put", key: nodeRecordKey(record.name), value }], failure: [] });
}

/** Writes a starting server's record, but keeps its replacements and the Raft role that `agent member` has assigned. */
export async function registerServer(storage: Storage, record: NodeRecord): Promise<void> {
  const stored = await readNodeRecord(storage, record.name);
  const isAssigned =
    stored?.memberId === record.memberId && (stored.requestedRole === "promoted" || stored.requestedRole === "learner");
  const { requestedRole } = isAssigned ? stored : record;
  await putNodeRecord(storage, { ...record, requestedRole, replacements: stored?.replacements });
}

/** Compare-and-swap. Returns false if the stored record no longer equals `record`. */
export async function replaceNodeRecord(
  storage: Storage,
  { record, next }: { readonly record: NodeRecord; readonly next: NodeRecord },
): Promise<boolean> {
  if (JSON.stringify(record) === JSON.stringify(next)) return true;
  const key = nodeRecordKey(record.name);
  const { succeeded } = await storage.txn({
    compare: [{ key, target: "value", result: "=", value: encodeRecord(record) }],
    success: [{ type: "put", key, value: encodeRecord(next) }],
    failure: [],
  });
  return succeeded;
}

/**
 * A node that still has a Node object but no membership record, because it was removed or was a server before a
 * restore. The public keys stored here grant no access. They only let the machine prove that the Node is its own when
 * it rejoins with a token.
 */
export const removedMemberSchema = v.object({
  /** Public keys, SPKI PEM. */
  keys: v.array(v.string()),
});
export type RemovedMember = Infer<typeof removedMemberSchema>;

export const removedMemberKey = (name: string): string => `/kubun/former-members/${name}`;

/** Returns the public keys that identify a node. */
export const identityPublicKeys = ({ keys, nodeKey }: NodeRecord): readonly string[] =>
  [keys?.kubelet, nodeKey].filter((key) => key !== undefined);
