/** Uses an external etcd cluster as the store. */
import { errorMessage, type World } from "#lib/base/index.ts";
import { LeaseElection } from "#store/cluster/index.ts";
import { createEtcdStorage } from "#store/etcd/index.ts";
import { ConfigError } from "../../config/config-error.ts";
import type { DatastoreConfig } from "../../config/node-config.ts";
import type { NodeStore } from "./node-store.ts";

export const describeEtcd = ({ endpoints }: DatastoreConfig): string => `etcd at ${endpoints.join(", ")}`;

export async function openEtcd(world: World, nodeName: string, datastore: DatastoreConfig): Promise<NodeStore> {
  const { endpoints, tls } = datastore;
  const storage = await createEtcdStorage({ world, endpoints, ...(tls ? { tls } : {}) }).catch((error: unknown) => {
    const why = errorMessage(error);
    const advice = "check --datastore-endpoint and its certificates";
    throw new ConfigError(`the ${describeEtcd(datastore)} does not answer (${why}); ${advice}`, { cause: error });
  });
  return {
    storage,
    useServers: async () => undefined,
    expectRemoval: () => undefined,
    elect: (callbacks) => new LeaseElection({ world, storage, name: nodeName, callbacks }),
    reload: () => undefined,
    close: () => storage.close(),
  };
}
