/** Describes the conditions of a benchmark run, and decides whether it may be recorded. Pure. */

export interface RunConditions {
  /** Ends with `-dirty` if the sources differ from the commit. */
  readonly commit: string;
  readonly cores: number;
  readonly cpu: string;
  readonly memoryGiB: number;
  readonly kernel: string;
  /** How many cores were busy just before the run. */
  readonly load: number;
  /** `2026-01-31` */
  readonly date: string;
}

export function describeMachine({ cores, cpu, memoryGiB, kernel, load, date }: RunConditions): string {
  return `${cores} cores of ${cpu}, ${memoryGiB} GiB, Linux ${kernel}; load before the run ${load.toFixed(1)}; ${date}`;
}

const busyShareMax = 0.25;

export const isDirty = (commit: string): boolean => commit.endsWith("-dirty");
export const dirtyRefusal =
  "Nothing is recorded with uncommitted changes, because nobody could repeat the run. Commit them first.";

/** Returns why this run must not be recorded, or undefined. `flags` excludes `--record`. */
export function reasonNotToRecord(
  flags: readonly string[],
  { commit, cores, load }: Pick<RunConditions, "commit" | "cores" | "load">,
): string | undefined {
  if (isDirty(commit)) return dirtyRefusal;
  if (flags.length > 0)
    return `Nothing is recorded with ${flags.join(" ")}: recordings must use the benchmark's default sizes.`;
  const loadMax = cores * busyShareMax;
  if (load <= loadMax) return undefined;
  return `Nothing is recorded on a busy machine: other programs use ${load.toFixed(1)} of ${cores} cores, and the limit is ${loadMax}.`;
}
