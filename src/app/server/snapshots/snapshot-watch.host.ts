/** Checks that scheduled snapshots are being taken, and that this server's latest one still exists. */
import { errorMessage, repeat, raceTimeout, type World } from "#lib/base/index.ts";
import {
  hasSnapshotOrLater,
  isS3,
  evaluateSnapshotSchedule,
  type MissingSnapshot,
  openSnapshotLocation,
  putMissingSnapshot,
  readSnapshotScheduleRecords,
  type ScheduledSnapshotResult,
  type SnapshotScheduleStatus,
} from "#store/cluster-snapshot/index.ts";
import { readNodeRecords } from "#store/cluster/index.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { nextScheduledMs } from "../../config/flags/snapshot-schedule.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { store } from "../store/store.ts";
import type { NodeStore } from "../store/node-store.ts";

type Success = NonNullable<ScheduledSnapshotResult["success"]>;

const periodMs = 60_000;
/** Requests to S3 cost money, so a bucket is listed less often than a directory. */
const bucketPeriodMs = 15 * 60_000;
/** `agent status` waits this long for an unresponsive target, and then uses the previous result. */
const listMsMax = 2_000;
/** A larger drift between the wall clock and the monotonic clock indicates a suspend or a clock change. */
const stepMsMin = 60_000;

export const snapshotWatch = defineHostComponent({
  name: "snapshot-verification",
  runsIn: "agent",
  needs: { store },
  start({ world, config, store }) {
    const watch = new SnapshotWatch(world, config, store);
    const cancel = repeat(world.clock, periodMs, async () => {
      await watch.status().catch((error: unknown) => world.log.debug("failed to verify the last snapshot", { error }));
    });
    return startedComponent(watch, cancel);
  },
});

class SnapshotWatch {
  readonly #world: World;
  readonly #config: NodeConfig;
  readonly #store: NodeStore;
  #steady: { readonly sinceMs: number; readonly offsetMs: number; readonly leader: number | undefined } | undefined;
  /** The last verification by this server. Its time is monotonic. */
  #verified:
    { readonly name: string; readonly atMs: number; readonly missing: MissingSnapshot | undefined } | undefined;
  #verifying: Promise<void> | undefined;
  #lostName: string | undefined;

  constructor(world: World, config: NodeConfig, store: NodeStore) {
    this.#world = world;
    this.#config = config;
    this.#store = store;
    this.#steadyMs();
  }

  /** Returns whether the last `status` call found this snapshot missing. */
  isLost({ name }: Success): boolean {
    return name === this.#lostName;
  }

  /** Reads only this replica, so it also works without a quorum. */
  async status(): Promise<SnapshotScheduleStatus> {
    const { clock } = this.#world;
    const { storage } = this.#store;
    const records = await readSnapshotScheduleRecords(storage, { serializable: true });
    const nodes = records.schedules.length === 0 ? [] : await readNodeRecords(storage, true);
    const servers = nodes.filter(({ role }) => role === "server").map(({ name }) => name);
    const { success } = records.outcome;
    let { missing } = records;
    if (success?.node === this.#config.nodeName && servers.length > 0) {
      this.#verifying ??= this.#verify(success, missing).finally(() => (this.#verifying = undefined));
      await raceTimeout(clock, listMsMax, { result: this.#verifying, late: undefined });
      if (this.#verified?.name === success.name) ({ missing } = this.#verified);
    } else if (success && !servers.includes(success.node) && !isS3(success.target)) {
      const message = `${success.name} is on ${success.node}, which is no longer a server`;
      missing = { name: success.name, sinceMs: clock.now(), message };
    }
    this.#lostName = missing?.name;
    const input = { nowMs: clock.now(), steadyMs: this.#steadyMs(), servers, nextAfter: nextScheduledMs };
    return evaluateSnapshotSchedule({ ...records, missing }, input);
  }

  /**
   * Checks whether the last snapshot still exists. Writes any change in the result to the store, because the other
   * servers cannot see this server's disk. Never rejects.
   */
  async #verify(success: Success, recorded: MissingSnapshot | undefined): Promise<void> {
    const { clock, log } = this.#world;
    const { name, target } = success;
    const isRecent = this.#verified?.name === name && clock.monotonicMs() - this.#verified.atMs < bucketPeriodMs;
    if (isS3(target) && isRecent) return;
    const message = await openSnapshotLocation(target, this.#config.s3)
      .list()
      .then(
        (files) =>
          hasSnapshotOrLater(files, success) ? undefined : `${name} is missing from ${target}, or incomplete`,
        // The S3 credentials may lack list permission, which OldSnapshotsNotDeleted reports.
        (error: unknown) => (isS3(target) ? undefined : `${target} cannot be read: ${errorMessage(error)}`),
      );
    const before = recorded?.name === name ? recorded : undefined;
    const missing = message === undefined ? undefined : (before ?? { name, sinceMs: clock.now(), message });
    this.#verified = { name, atMs: clock.monotonicMs(), missing };
    if (missing === before) return;
    await putMissingSnapshot(this.#store.storage, missing).catch((error: unknown) => {
      log.warn("failed to record whether the last snapshot exists", { error });
    });
  }

  /** See `BackupScheduleInput.steadyMs`. */
  #steadyMs(): number {
    const { clock } = this.#world;
    const nowMs = clock.monotonicMs();
    const offsetMs = clock.now() - nowMs;
    const leader = this.#store.member?.status().leader;
    const before = this.#steady;
    const isSteady =
      before !== undefined && leader === before.leader && Math.abs(offsetMs - before.offsetMs) < stepMsMin;
    this.#steady = { sinceMs: isSteady ? before.sinceMs : nowMs, offsetMs, leader };
    return nowMs - this.#steady.sinceMs;
  }
}
