/** Leader election, and the components that depend on its result. */
import { raceTimeout } from "#lib/base/index.ts";
import { LeaderTaskRunner } from "#store/cluster/index.ts";
import { nodeIdentity } from "../common/node.ts";
import { defineComponent, completedOneShot, startedComponent } from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { serverComposition } from "../server/composition.ts";
import { isFirstNode } from "../server/membership/pod-network.ts";
import { store } from "../server/store/store.ts";
import { leaderKey, onSettled } from "./term.ts";

/** Runs on every server. It takes part in the election, and runs `leaderComponents` for each term that it wins. */
export const leadership = defineComponent({
  name: "leadership",
  runsIn: "agent",
  needs: { runner: ownRunner, composition: serverComposition, store },
  start({ world, runner, composition, store }) {
    const settled = Promise.withResolvers<void>();
    const terms = new LeaderTaskRunner({
      world,
      async start(key) {
        const leader = runner.nested("leader");
        leader.provide(leaderKey, key);
        leader.provide(onSettled, settled.resolve);
        await leader.start(composition.leaderComponents);
        return leader;
      },
    });
    const election = store.elect(terms);
    return startedComponent({ settled: settled.promise }, async () => {
      // Stop the components before resigning, so that they never overlap with the next leader's.
      await terms.close();
      await election.close();
    });
  },
});

const settleMsMax = 10_000;

/**
 * Delays a new cluster's readiness until the controllers have created the ServiceAccounts, the IngressClass and their
 * CRDs.
 */
export const firstObjects = defineComponent({
  name: "bootstrap-objects",
  runsIn: "agent",
  needs: { identity: nodeIdentity, store, leadership },
  async start({ world, identity, store, leadership }) {
    const isNewCluster = identity.isFirstStart && isFirstNode(identity.cluster) && store.member !== undefined;
    if (isNewCluster) await raceTimeout(world.clock, settleMsMax, { result: leadership.settled, late: undefined });
    return completedOneShot;
  },
});
