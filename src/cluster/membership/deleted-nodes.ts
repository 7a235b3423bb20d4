/** Leader task that makes `kubectl delete node` remove a worker from the cluster. */
import { type Client, createInformerSet, resourceReferences } from "#api/client/index.ts";
import type { World } from "#lib/base/index.ts";
import { encodeRecord, removedMemberKey, nodeRecordKey, readNodeRecord } from "#store/cluster/index.ts";
import { type LeaderKey, type Storage, txnAsLeader } from "#store/mvcc/index.ts";

export interface DeletedNodesOptions {
  readonly world: World;
  readonly storage: Storage;
  readonly leaderKey: LeaderKey;
  readonly client: Client;
}

/**
 * Deletes a worker's record when its Node is deleted, which revokes its certificates. Servers are unaffected, because
 * they hold replicas of the store; use `agent member remove` for them.
 */
export function removeWorkersOfDeletedNodes({ world, storage, leaderKey, client }: DeletedNodesOptions): () => void {
  const removeWorker = async (name: string): Promise<void> => {
    const record = await readNodeRecord(storage, name);
    if (record === undefined) {
      const success = [{ type: "delete", key: removedMemberKey(name) }] as const;
      await txnAsLeader(storage, { compare: [], success, failure: [] }, leaderKey);
    }
    if (record?.role !== "worker") return;
    const key = nodeRecordKey(name);
    // A node that has rejoined in the meantime has a different record.
    const compare = [{ key, target: "value", result: "=", value: encodeRecord(record) }] as const;
    await txnAsLeader(storage, { compare, success: [{ type: "delete", key }], failure: [] }, leaderKey);
    world.log.info("removed a worker because its Node was deleted", { node: name });
  };
  const informers = createInformerSet({ client, world });
  informers.informer(resourceReferences.nodes, { metadataOnly: true }).subscribe(({ type, object }) => {
    if (type !== "deleted") return;
    const name = object.metadata.name;
    removeWorker(name).catch((error: unknown) => world.log.warn("failed to remove a worker", { node: name, error }));
  });
  return () => informers.stop();
}
