/** Keeps the node's pods and Services running while no server is reachable. The logic is in `src/node/offline-mode`. */
import { OfflineMode } from "#node/offline-mode/index.ts";
import { CacheDirectory } from "#node/offline-mode/io.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { hasRealPods } from "../config/features.ts";
import { connectionTimingsOf } from "../config/network/connection-timings.ts";
import { nodeIdentity } from "./node.ts";

const electionMs = 3_000;
const answerMs = 1_000;

export const offlineMode = defineHostComponent({
  name: "offline-mode",
  runsIn: "agent",
  needs: { identity: nodeIdentity },
  start({ world, config, paths, identity }) {
    const { connectMs, retryMsMax: retryMs } = connectionTimingsOf(config);
    // With several servers, allow for one connect timeout: the first server tried may be the only one that is down.
    const patienceMs = electionMs + (identity.cluster.servers.length > 1 ? connectMs : answerMs);
    const ownerOf = () => {
      const { clusterId, servers, hasLeft } = identity.cluster;
      // A cluster's only server needs the cache when its replica fails.
      const mayLoseApi = config.datastore === undefined || servers.some(({ name }) => name !== config.nodeName);
      return hasRealPods(config) && mayLoseApi && !hasLeft ? `${clusterId}/${config.nodeName}` : undefined;
    };
    const mode = new OfflineMode({
      world,
      directory: new CacheDirectory(paths),
      pace: { patienceMs, retryMs },
      ownerOf,
    });
    return startedComponent(mode, () => mode.stop());
  },
});
