/** Node records, and the state of a Raft member, for tests of cluster membership. */
import { encodeRecord, type NodeRecord } from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { LeaderKey, Storage } from "#store/mvcc/index.ts";

export const workerRecord = (name: string, fields: Partial<NodeRecord> = {}): NodeRecord => ({
  name,
  role: "worker",
  requestedRole: "auto",
  memberId: 0,
  peerAddress: "",
  address: "192.0.2.100",
  endpoint: "",
  apiPort: 6443,
  etcdAddress: "",
  zone: "",
  isEligible: false,
  ...fields,
});

/** Returns the record of the server `m<memberId>`. */
export function serverRecord(memberId: number, fields: Partial<NodeRecord> = {}): NodeRecord {
  const address = `192.0.2.${memberId}`;
  const peerAddress = `${address}:2380`;
  return workerRecord(`m${memberId}`, { role: "server", memberId, address, peerAddress, isEligible: true, ...fields });
}

export async function putRecord(storage: Storage, key: string, record: unknown): Promise<void> {
  await storage.txn({ compare: [], success: [{ type: "put", key, value: encodeRecord(record) }], failure: [] });
}

export async function deleteRecord(storage: Storage, key: string): Promise<void> {
  await storage.txn({ compare: [], success: [{ type: "delete", key }], failure: [] });
}

export async function readRecord(storage: Storage, key: string): Promise<unknown> {
  const [kv] = (await storage.range({ key })).kvs;
  return kv && JSON.parse(new TextDecoder().decode(kv.value));
}

/** Returns the key of a new leader, which deposes the previous leader. */
export async function electLeader(storage: Storage): Promise<LeaderKey> {
  await putRecord(storage, "leader", {});
  return { key: "leader", modRevision: storage.revision };
}

type Status = ReturnType<Member["status"]>;

/** Returns a member that only reports its status, which `update` changes. By default, it is the only voter. */
export function stubMember(fields: Partial<Status> = {}) {
  const defaults: Partial<Status> = {
    memberId: 1,
    leader: 1,
    committedIndex: 5_000,
    configuration: { voters: [[1]], learners: [] },
    followers: [],
    lostEntries: new Map(),
  };
  const status = { ...defaults, ...fields } as Status;
  const followers = async () => ({ committed: status.committedIndex, followers: status.followers });
  const member = { status: () => status, followers } as Member;
  return { member, update: (change: Partial<Status>) => void Object.assign(status, change) };
}
