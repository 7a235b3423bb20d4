/** Takes scheduled snapshots, and deletes the oldest when there are more than `keep`. */
import {
  backoffMs,
  type Cancel,
  dueAtMs,
  errorMessage,
  applyRetentionPolicy,
  raceTimeout,
  type World,
} from "#lib/base/index.ts";
import type { SnapshotLocation, StoredSnapshot } from "./location.ts";
import {
  filterSnapshotFiles,
  compareScheduledSnapshots,
  scheduledSnapshotName,
  scheduledSnapshotSuffix,
} from "./names.ts";
import { type ScheduledSnapshotResult, snapshotDueAtMs } from "./schedule-status.ts";

export interface SnapshotSchedulerOptions {
  readonly world: Pick<World, "clock" | "log" | "random">;
  readonly clusterId: string;
  readonly nodeName: string;
  /** Returns the next scheduled time after `ms`, in ms since the epoch. */
  readonly nextAfter: (ms: number) => number;
  /** Saves a snapshot under this name in the location. Returns its size. */
  readonly save: (name: string) => Promise<number>;
  /** Returns the store's current revision. */
  readonly revision: () => number;
  /** Reports whether the last good snapshot is known to be gone. */
  readonly isLost: (success: NonNullable<ScheduledSnapshotResult["success"]>) => boolean;
  readonly location: SnapshotLocation;
  readonly keep: number;
  /** When the schedule took effect. */
  readonly sinceMs: number;
  /** The outcome recorded by earlier leaders. */
  readonly outcome: ScheduledSnapshotResult;
  readonly record: (outcome: ScheduledSnapshotResult) => Promise<void>;
}

export interface SnapshotScheduler {
  /** Waits for the snapshot in progress, for at most a few seconds. */
  stop(): Promise<void>;
}

/** Maximum interval between checks, because timers stop while a machine is suspended and the clock may be changed. */
const waitMaxMs = 60_000;
const stepMinutesMax = 30;
/** Keeps an unresponsive target from delaying the next leader. */
const stopMsMax = 5_000;
const backoff = { initialMs: 60_000, maxMs: 15 * 60_000 };

/**
 * Starts the schedule. A failed or missed snapshot is taken immediately. If the last snapshot's file has disappeared, a
 * replacement is taken, but at most once per period, because another tool may be moving every new file away.
 */
export function startSnapshotScheduler(options: SnapshotSchedulerOptions): SnapshotScheduler {
  const { world, nextAfter, sinceMs } = options;
  const { log } = world;
  let { outcome } = options;
  let cancel: Cancel = () => undefined;
  let running = Promise.resolve();
  let isStopped = false;
  let retries = 0;
  let mustRetry = outcome.failure !== undefined;
  let mayReplace = true;

  async function run(): Promise<void> {
    outcome = await attempt(options, outcome);
    const { failure } = outcome;
    if (failure) log.error("a scheduled snapshot failed", { cause: failure.message });
    await options.record(outcome).catch((error: unknown) => {
      // The snapshot then counts as late.
      log.error("the result of a scheduled snapshot was not recorded", { error });
    });
    if (isStopped) return;
    const nowMs = world.clock.now();
    // Do not retry if only the cleanup failed, because more snapshots would just fill the target.
    mustRetry = failure !== undefined && !failure.isSaved;
    const pauseMs = mustRetry ? backoffMs(backoff, retries, world.random) : waitMaxMs;
    retries = mustRetry ? retries + 1 : 0;
    cancel = world.clock.after(dueAtMs(nextAfter, { lastMs: nowMs, retryAtMs: nowMs + pauseMs }) - nowMs, look);
  }

  function look(): void {
    const nowMs = world.clock.now();
    const leftMs = snapshotDueAtMs(outcome, { sinceMs, nowMs, nextAfter }) - nowMs;
    const isReplacement = mayReplace && outcome.success !== undefined && options.isLost(outcome.success);
    if (leftMs > 0 && !mustRetry && !isReplacement) {
      cancel = world.clock.after(Math.min(leftMs, waitMaxMs), look);
      return;
    }
    mayReplace = leftMs <= 0;
    running = run();
  }

  cancel = world.clock.after(0, look);
  return {
    stop() {
      isStopped = true;
      cancel();
      return raceTimeout(world.clock, stopMsMax, { result: running, late: undefined });
    },
  };
}

/** Never rejects. */
async function attempt(
  options: SnapshotSchedulerOptions,
  before: ScheduledSnapshotResult,
): Promise<ScheduledSnapshotResult> {
  const { world, location, clusterId, nodeName: node } = options;
  const atMs = world.clock.now();
  const name = scheduledSnapshotName({ time: new Date(atMs).toISOString(), revision: options.revision(), clusterId });
  const failed = (error: unknown, isSaved: boolean) => {
    const sinceMs = before.failure?.isSaved === isSaved ? before.failure.sinceMs : atMs;
    return { sinceMs, node, isSaved, message: errorMessage(error).slice(0, 1000) };
  };
  const limited = async <T>(result: Promise<T>): Promise<T> => {
    const late = Symbol("late");
    const answer = await raceTimeout(world.clock, stepMinutesMax * 60_000, { result, late });
    if (answer === late) throw new Error(`${location.description} has not answered for ${stepMinutesMax} minutes`);
    return answer as T;
  };
  let sizeBytes: number;
  try {
    sizeBytes = await limited(options.save(name));
    // S3 credentials may allow writing but not listing. In that case `removeOld` fails before it deletes anything.
    const storedBytes = await limited(location.sizeOf(name)).catch(() => sizeBytes);
    if (storedBytes !== sizeBytes) {
      if (storedBytes !== undefined) await limited(location.remove(name));
      throw new Error(`${location.description} stored only ${storedBytes ?? 0} of the ${sizeBytes} bytes of ${name}`);
    }
  } catch (error) {
    return { ...before, failure: failed(error, false) };
  }
  const success = { atMs, node, name, target: location.description, sizeBytes };
  return limited(removeOld(options, { name, sizeBytes })).then(
    () => ({ success }),
    (error: unknown) => ({ success, failure: failed(error, true) }),
  );
}

/** Deletes old snapshots, but only if the location lists the newest with its full size. Never deletes the newest. */
async function removeOld(
  { location, keep, clusterId }: SnapshotSchedulerOptions,
  { name: newest, sizeBytes }: StoredSnapshot,
): Promise<void> {
  const suffix = scheduledSnapshotSuffix(clusterId);
  const files = await location.list();
  if (!files.some((file) => file.name === newest && file.sizeBytes === sizeBytes)) {
    throw new Error(`${location.description} does not list ${newest}`);
  }
  const own = filterSnapshotFiles(files).flatMap(({ name }) => (name.endsWith(suffix) ? [name] : []));
  const others = own.filter((name) => name !== newest).sort(compareScheduledSnapshots);
  const kept = applyRetentionPolicy([newest, ...others.toReversed()], { last: keep });
  const unfinished = files
    .map(({ name }) => name)
    .filter((name) => name.includes(`${suffix}.`) && name.endsWith(".tmp"));
  for (const name of [...others.filter((each) => !kept.has(each)), ...unfinished]) {
    await location.remove(name);
  }
}
