/** Leader components that decide which servers vote and which nodes belong to the cluster. */
import { serverPathsOf } from "#api/kubun/index.ts";
import { findNode, removeWorkersOfDeletedNodes, RestoredNodes } from "#cluster/membership/index.ts";
import { MembershipReconciler } from "#store/cluster/index.ts";
import { defineComponent, started, stoppedBy } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { administrator, controllerManager, stateOfNode } from "../server/api/identities.ts";
import { store } from "../server/store/store.ts";
import { leaderKey } from "./term.ts";

export const restoredNodes = defineComponent({
  name: "restored-nodes",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  async start({ world, config, store, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: administrator, userAgent: "agent", leaderKey });
    const nodes = new RestoredNodes({ world, storage: store.storage, leaderKey, client, nodeName: config.nodeName });
    await nodes.start();
    return started(nodes, () => nodes.stop());
  },
  health: ({ problem }) => problem,
});

export const raftMembership = defineComponent({
  name: "raft-membership",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  async start({ world, config, store, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: administrator, userAgent: "agent" });
    const reconciler = new MembershipReconciler({
      world,
      storage: store.storage,
      leaderKey,
      member: store.member,
      maxVoters: config.maxVoters,
      replaceAfterMs: config.replaceAfterMs,
      async stateOfWorker(name) {
        const node = await findNode(client, name);
        const paths = node ? serverPathsOf(node) : [];
        const peers = paths.filter(({ canPeer }) => canPeer).map(({ server }) => server);
        return { isReady: stateOfNode(node) === "ready", peers };
      },
      publish(servers) {
        const endpoints = servers.map(({ endpoint }) => endpoint).filter((endpoint) => endpoint !== "");
        return apiServer.publishEndpoints(endpoints, leaderKey);
      },
    });
    await reconciler.start();
    return stoppedBy(() => reconciler.stop());
  },
});

export const deletedWorkers = defineComponent({
  name: "deleted-node-cleanup",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  start({ world, store, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: controllerManager, userAgent: "agent", leaderKey });
    return stoppedBy(removeWorkersOfDeletedNodes({ world, storage: store.storage, leaderKey, client }));
  },
});
