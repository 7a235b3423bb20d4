/** Leader components that decide which servers vote and which nodes belong to the cluster. */
import { serverNetworkPathsOf } from "#api/kubun/index.ts";
import { findNode, removeWorkersOfDeletedNodes, RestoredNodes } from "#cluster/membership/index.ts";
import { MembershipReconciler } from "#store/cluster/index.ts";
import { defineComponent, startedComponent, startedWithCleanup } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { systemAdminUser, controllerManagerUser, nodeReadinessOf } from "../server/api/identities.ts";
import { store } from "../server/store/store.ts";
import { leaderKey } from "./term.ts";

export const restoredNodes = defineComponent({
  name: "restored-nodes",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  async start({ world, config, store, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: systemAdminUser, userAgent: "agent", leaderKey });
    const nodes = new RestoredNodes({ world, storage: store.storage, leaderKey, client, nodeName: config.nodeName });
    await nodes.start();
    return startedComponent(nodes, () => nodes.stop());
  },
  health: ({ problem }) => problem,
});

export const raftMembership = defineComponent({
  name: "raft-membership",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  async start({ world, config, store, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: systemAdminUser, userAgent: "agent" });
    const reconciler = new MembershipReconciler({
      world,
      storage: store.storage,
      leaderKey,
      member: store.member,
      maxVoters: config.maxVoters,
      replaceAfterMs: config.replaceAfterMs,
      async stateOfWorker(name) {
        const node = await findNode(client, name);
        const paths = node ? serverNetworkPathsOf(node) : [];
        const peers = paths.filter(({ canPeer }) => canPeer).map(({ server }) => server);
        return { isReady: nodeReadinessOf(node) === "ready", peers };
      },
      publish(servers) {
        const endpoints = servers.map(({ endpoint }) => endpoint).filter((endpoint) => endpoint !== "");
        return apiServer.publishEndpoints(endpoints, leaderKey);
      },
    });
    await reconciler.start();
    return startedWithCleanup(() => reconciler.stop());
  },
});

export const deletedWorkers = defineComponent({
  name: "deleted-node-cleanup",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  start({ world, store, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: controllerManagerUser, userAgent: "agent", leaderKey });
    return startedWithCleanup(removeWorkersOfDeletedNodes({ world, storage: store.storage, leaderKey, client }));
  },
});
