/** Records this server's `--snapshot-schedule` in the store. snapshot-watch.ts checks that the snapshots are taken. */
import { errorMessage, repeat } from "#lib/base/index.ts";
import { Registry } from "#lib/metrics/index.ts";
import { putServerSnapshotSchedule, type SnapshotScheduleStatus } from "#store/cluster-snapshot/index.ts";
import { defineComponent, type ComponentHealthResult, startedComponent } from "../../components/component.ts";
import { noSchedule } from "../../config/flags/snapshot-schedule.ts";
import { store } from "../store/store.ts";

const retryMs = 10_000;

/** Retries in the background, so that the node can start while the store is not writable. */
export const snapshotSchedule = defineComponent({
  name: "snapshot-schedule-record",
  runsIn: "agent",
  needs: { store },
  start({ world, config, paths, store }) {
    const { nodeName: node, snapshotSchedule: schedule, snapshotLocation: target = paths.backups } = config;
    const own = schedule === noSchedule ? undefined : { node, schedule, target, sinceMs: world.clock.now() };
    const last: { problem: ComponentHealthResult } = { problem: undefined };
    const record = async (): Promise<void> => {
      try {
        await putServerSnapshotSchedule(store.storage, node, own);
        last.problem = undefined;
        cancel();
      } catch (error) {
        const detail = `failed to record the schedule, so late snapshots go unnoticed: ${errorMessage(error)}`;
        if (own) last.problem = { code: "ComponentUnhealthy", detail };
      }
    };
    const cancel = repeat(world.clock, retryMs, record);
    void record();
    return startedComponent(last, cancel);
  },
  health: ({ problem }) => problem,
});

/** The metrics are absent if no server has a schedule. */
export function scheduleMetrics({ schedules, success, warnings }: SnapshotScheduleStatus): string {
  if (schedules.length === 0) return "";
  const registry = new Registry();
  registry
    .gauge(
      "kubun_scheduled_snapshot_last_success_timestamp_seconds",
      "Time of the last successful scheduled snapshot in Unix seconds, or 0 if there is none",
    )
    .set(Math.floor((success?.atMs ?? 0) / 1000));
  registry
    .gauge("kubun_scheduled_snapshot_failing", "1 if the scheduled snapshots fail, are late or are missing")
    .set(Number(warnings.length > 0));
  return registry.format();
}
