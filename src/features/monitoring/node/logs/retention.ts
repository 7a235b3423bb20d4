/** Decides which logs a full archive keeps. */
import type { Gap, Run } from "./run.ts";

/** A file with runs of one workload. The archive discards whole segments. */
export interface Segment {
  readonly path: string;
  readonly namespaceUid: string;
  /** A hash of the workload's kind and name. */
  readonly workload: string;
  readonly holdsFirstFailures: boolean;
  /** Until then, more runs are appended. It is 0 once the end of the file may be torn. */
  openUntilMs: number;
  modifiedMs: number;
  bytes: number;
}

export const blockBytes = 4096;

/** Includes the directory entry, and the extent blocks of a file that many small appends have fragmented. */
export function diskBytesOf({ bytes }: Pick<Segment, "bytes">): number {
  const blocks = Math.ceil(bytes / blockBytes);
  return (blocks + Math.ceil(blocks / 256)) * blockBytes + 128;
}

/**
 * Returns the oldest segment of the largest workload in the largest namespace. First failures are spared while they take
 * at most half of their workload's space, so that they cannot displace the latest runs.
 *
 * @param segments oldest first
 */
export function nextToDiscard(segments: readonly Segment[], sizeOf: (segment: Segment) => number): Segment | undefined {
  const total = (group: readonly Segment[]) => group.reduce((sum, each) => sum + sizeOf(each), 0);
  const largest = (among: readonly Segment[], key: "namespaceUid" | "workload") =>
    [...Map.groupBy(among, (each) => each[key]).values()]
      .map((group) => ({ group, size: total(group) }))
      .sort((a, b) => b.size - a.size)[0]?.group ?? [];
  const own = largest(largest(segments, "namespaceUid"), "workload");
  const failures = own.filter((each) => each.holdsFirstFailures);
  return total(failures) > total(own) / 2 ? failures[0] : own.find((each) => !each.holdsFirstFailures);
}

const gapsMax = 32;

/** Keeps one range for each workload and reason. If there are too many, the oldest lose their workload's name. */
export function withGap(gaps: readonly Gap[], gap: Gap): readonly Gap[] {
  const known = gaps.find(({ object, reason }) => object === gap.object && reason === gap.reason) ?? gap;
  const merged = [...gaps.filter((each) => each !== known), { ...gap, ...spanOf([known, gap]) }];
  const oldest = merged.find(({ object }) => object !== "*");
  if (merged.length <= gapsMax || oldest === undefined) return merged;
  return withGap(
    merged.filter((each) => each !== oldest),
    { ...oldest, object: "*" },
  );
}

export type TimeRange = Pick<Gap, "time" | "endTime">;

/** Returns the range that covers all of `ranges`, which must not be empty. */
export function spanOf(ranges: readonly TimeRange[]): TimeRange {
  const times = ranges.flatMap(({ time, endTime }) => [time, endTime]).sort();
  return { time: times[0]!, endTime: times.at(-1)! };
}

/** Three times the longest restart backoff. */
const crashLoopPauseMs = 15 * 60_000;
const terminatedExitCode = 143;

/** Recognizes the first of a series of failures: the restarts of a container, or the pods of a Job or CronJob. */
export class CrashLoops {
  readonly #lastFailureMs = new Map<string, number>();

  /** Records a run, and returns whether it is a first failure. */
  observe(namespaceUid: string, { object, controller, pod, container, exit }: Run): boolean {
    if (exit === undefined || exit.exitCode === 0 || exit.exitCode === terminatedExitCode) return false;
    const key = `${namespaceUid}/${controller?.startsWith("Job/") ? object : pod}/${container}`;
    const failedMs = Date.parse(exit.time);
    const isFirst = Math.abs(failedMs - (this.#lastFailureMs.get(key) ?? 0)) > crashLoopPauseMs;
    for (const [each, ms] of this.#lastFailureMs)
      if (failedMs - ms > 2 * crashLoopPauseMs) this.#lastFailureMs.delete(each);
    this.#lastFailureMs.set(key, failedMs);
    return isFirst;
  }
}
