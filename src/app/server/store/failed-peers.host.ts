/** While this server's intact replica has no leader, finds out whether the other servers' replicas have failed. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { repeat } from "#lib/base/index.ts";
import { readNodeRecords } from "#store/cluster/index.ts";
import { nodeIdentity } from "../../common/node.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { adviseRecovery, describeReplicas } from "../../recovery/replica-comparison.ts";
import { askForReplicas } from "../../recovery/replica-exchange.ts";
import { store } from "./store.ts";

const periodMs = 3_000;

export const failedPeers = defineHostComponent({
  name: "failed-peers",
  runsIn: "agent",
  isEnabled: ({ datastore }) => datastore === undefined,
  needs: { identity: nodeIdentity, store },
  start({ world, config: { nodeName: name, peerPort }, paths, identity, store: { storage, member } }) {
    const isLeaderless = (): boolean => member!.status().leader === 0;
    async function findProblem(): Promise<ComponentProblem | undefined> {
      const { cluster } = identity;
      if (!isLeaderless() || cluster.servers.length < 2) return undefined;
      const recorded = new Map((await readNodeRecords(storage, true)).map((each) => [each.name, each.peerAddress]));
      const state = { name, isDamaged: false, revision: storage.revision };
      const found = await askForReplicas({ paths, cluster, state }, { recorded, defaultPort: peerPort });
      if (!found.replicas.some(({ isDamaged }) => isDamaged)) return undefined;
      return { code: "PeerStoresFailed", detail: describeReplicas(found), remedy: adviseRecovery(found, name) };
    }
    let problem: ComponentProblem | undefined;
    const cancel = repeat(world.clock, periodMs, async () => {
      // This replica may have failed too, which repair.host.ts reports.
      problem = await findProblem().catch(() => undefined);
    });
    return startedComponent(() => (isLeaderless() ? problem : undefined), cancel);
  },
  health: (findProblem) => findProblem(),
});
