/** The leader takes the cluster's scheduled snapshots. */
import {
  putScheduledSnapshotResult,
  readSnapshotScheduleRecords,
  startSnapshotScheduler,
} from "#store/cluster-snapshot/index.ts";
import { nodeIdentity } from "../common/node.ts";
import { defineHostComponent, startedWithCleanup, whileRunning } from "../components/component.ts";
import { nextScheduledMs, noSchedule } from "../config/flags/snapshot-schedule.ts";
import { ClusterSnapshots } from "../server/snapshots/cluster-snapshots.ts";
import { snapshotWatch } from "../server/snapshots/snapshot-watch.host.ts";
import { store } from "../server/store/store.ts";
import { leaderKey } from "./term.ts";
import { snapshotWarnings } from "./snapshot-warnings.ts";

export const scheduledSnapshots = defineHostComponent({
  name: "scheduled-snapshots",
  runsIn: "leader",
  isEnabled: ({ snapshotSchedule }) => snapshotSchedule !== noSchedule,
  needs: {
    store,
    identity: nodeIdentity,
    leaderKey,
    snapshots: snapshotWatch,
    warnings: whileRunning(snapshotWarnings),
  },
  onError: "restart",
  async start({ world, config, paths, store, identity, leaderKey, snapshots, warnings }) {
    const clusterSnapshots = new ClusterSnapshots({ world, config, paths, store });
    const { schedules, outcome } = await readSnapshotScheduleRecords(store.storage, { serializable: false });
    const schedule = startSnapshotScheduler({
      world,
      outcome,
      clusterId: identity.cluster.clusterId,
      nodeName: config.nodeName,
      location: clusterSnapshots.target,
      keep: config.snapshotsKept,
      sinceMs: Math.min(world.clock.now(), ...schedules.map(({ sinceMs }) => sinceMs)),
      nextAfter: (ms) => nextScheduledMs(config.snapshotSchedule, ms),
      revision: () => store.storage.revision,
      isLost: (success) => snapshots.isLost(success),
      save: (name) => clusterSnapshots.saveToTarget(name),
      async record(next) {
        await putScheduledSnapshotResult(store.storage, next, leaderKey);
        await warnings.current()?.report();
      },
    });
    return startedWithCleanup(() => schedule.stop());
  },
});
