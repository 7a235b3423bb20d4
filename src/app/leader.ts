/** The components that run on a server only while it is the elected leader. */
import { alerts } from "#features/alerts/app/leader.ts";
import { nodeAutoscaler } from "#features/autoscaler/app/node-autoscaler.ts";
import { restoredBackup } from "#features/backup/app/restored-backup.ts";
import { within } from "#lib/base/index.ts";
import { LeaderTaskRunner } from "#store/cluster/index.ts";
import { nodeIdentity } from "./common/node.ts";
import { type ComponentList, defineComponent, finished, started } from "./components/component.ts";
import { ownRunner } from "./components/runner.ts";
import { apiServiceAvailability } from "./leader/api-services.ts";
import { controllers } from "./leader/controllers.ts";
import { credentialExpiry } from "./leader/credential-expiry.ts";
import { dnsPolicyCheck } from "./leader/dns-policies.ts";
import { authorityRotation, certificateWarnings, encryptionKeys, rotationPhases } from "./leader/keys.ts";
import { deletedWorkers, raftMembership, restoredNodes } from "./leader/membership.ts";
import { scheduledSnapshots, snapshotWarnings } from "./leader/scheduled-snapshots.ts";
import { scheduler } from "./leader/scheduler.ts";
import { leaderKey, onSettled } from "./leader/term.ts";
import { upgradeRollout } from "./leader/upgrade-rollout.ts";
import { isFirstNode } from "./server/membership/pod-network.ts";
import { store } from "./server/store/store.ts";

export const leaderComponents: ComponentList = [
  restoredNodes,
  restoredBackup,
  raftMembership,
  encryptionKeys,
  deletedWorkers,
  authorityRotation,
  rotationPhases,
  certificateWarnings,
  credentialExpiry,
  controllers,
  scheduler,
  nodeAutoscaler,
  apiServiceAvailability,
  dnsPolicyCheck,
  snapshotWarnings,
  scheduledSnapshots,
  upgradeRollout,
  alerts,
];

/** Runs on every server. It takes part in the election, and runs `leaderComponents` for each term that it wins. */
export const leadership = defineComponent({
  name: "leadership",
  runsIn: "agent",
  needs: { runner: ownRunner, store },
  start({ world, runner, store }) {
    const settled = Promise.withResolvers<void>();
    const terms = new LeaderTaskRunner({
      world,
      async start(key) {
        const leader = runner.nested("leader");
        leader.provide(leaderKey, key);
        leader.provide(onSettled, settled.resolve);
        await leader.start(leaderComponents);
        return leader;
      },
    });
    const election = store.elect(terms);
    return started({ settled: settled.promise }, async () => {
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
    if (isNewCluster) await within(world.clock, settleMsMax, { result: leadership.settled, late: undefined });
    return finished;
  },
});
