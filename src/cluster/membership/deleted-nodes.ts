/** `kubectl delete node` removes a worker from the cluster. A leader task. */
import { type Client, createInformerSet, resourceReferences } from "#api/client/index.ts";
import type { World } from "#lib/base/index.ts";
import { encodeRecord, formerMemberKey, nodeKey, readNode } from "#store/cluster/index.ts";
import { type LeaderKey, type Storage, txnAsLeader } from "#store/mvcc/index.ts";

export interface DeletedNodesOptions {
  readonly world: World;
  readonly storage: Storage;
  readonly leaderKey: LeaderKey;
  readonly client: Client;
}

/**
 * Deletes the record of each worker whose Node is deleted, so its certificates end. Servers stay: they hold replicas of
 * the store, and `agent member remove` is the way to remove one.
 */
export function removeWorkersOfDeletedNodes({ world, storage, leaderKey, client }: DeletedNodesOptions): () => void {
  const removeWorker = async (name: string): Promise<void> => {
    const record = await readNode(storage, name);
    if (record === undefined) {
      const success = [{ type: "delete", key: formerMemberKey(name) }] as const;
      await txnAsLeader(storage, { compare: [], success, failure: [] }, leaderKey);
    }
    if (record?.role !== "worker") return;
    const key = nodeKey(name);
    // A node that has joined again in the meantime has another record.
    const compare = [{ key, target: "value", result: "=", value: encodeRecord(record) }] as const;
    await txnAsLeader(storage, { compare, success: [{ type: "delete", key }], failure: [] }, leaderKey);
    world.log.info("a worker was removed, because its Node was deleted", { node: name });
  };
  const informers = createInformerSet({ client, world });
  informers.informer(resourceReferences.nodes, { metadataOnly: true }).subscribe(({ type, object }) => {
    if (type !== "deleted") return;
    const name = object.metadata.name!;
    removeWorker(name).catch((error: unknown) => world.log.warn("a worker was not removed", { node: name, error }));
  });
  return () => informers.stop();
}
