/**
 * Snapshot file names. A scheduled snapshot's name includes the store revision and the cluster ID:
 * `kubun-20261201T150000Z-r4711-scheduled-1a2b3c4d.db`. The revision orders the files even if the clock was wrong. The
 * ID distinguishes the schedule's own files from those written by `agent snapshot save` or by other clusters.
 */
import type { StoredSnapshot } from "./location.ts";
import { snapshotName, snapshotNames } from "./snapshot.ts";

export const scheduledSnapshotSuffix = (clusterId: string): string =>
  `-scheduled-${clusterId.replaceAll(/\W/g, "").slice(0, 16)}.db`;

export const scheduledSnapshotName = (of: {
  readonly time: string;
  readonly revision: number;
  readonly clusterId: string;
}): string => snapshotName(of.time).replace(".db", `-r${of.revision}${scheduledSnapshotSuffix(of.clusterId)}`);

/** Orders scheduled snapshots, oldest first. A name without a revision is older than all that have one. */
export function compareScheduledSnapshots(left: string, right: string): number {
  const revisionOf = (name: string): number => Number(/Z-r(\d+)-scheduled-/.exec(name)?.[1] ?? 0);
  return revisionOf(left) - revisionOf(right) || left.localeCompare(right);
}

/** Reports whether `files` contains this scheduled snapshot at its full size, or a later one from the same cluster. */
export function hasSnapshotOrLater(
  files: readonly StoredSnapshot[],
  wanted: { readonly name: string; readonly sizeBytes?: number },
): boolean {
  const suffix = wanted.name.slice(wanted.name.lastIndexOf("-scheduled-"));
  return files.some(({ name, sizeBytes }) =>
    name === wanted.name
      ? sizeBytes === (wanted.sizeBytes ?? sizeBytes)
      : name.endsWith(suffix) && compareScheduledSnapshots(name, wanted.name) > 0,
  );
}

/** Returns the name for the first unused second at or after `nowMs`. */
export function unusedSnapshotName(nowMs: number, isTaken: (name: string) => boolean): string {
  const name = snapshotName(new Date(nowMs).toISOString());
  return isTaken(name) ? unusedSnapshotName(nowMs + 1000, isTaken) : name;
}

export interface ListedSnapshot extends StoredSnapshot {
  readonly time: string;
  readonly isScheduled: boolean;
}

/** Returns the files that have the name of a complete snapshot, oldest first. */
export function filterSnapshotFiles(files: readonly StoredSnapshot[]): readonly ListedSnapshot[] {
  const listed = files.flatMap(({ name, sizeBytes }) => {
    const [plain] = snapshotNames([name.replace(/(-r\d+)?-scheduled-\w*\.db$/, ".db")]);
    if (plain === undefined) return [];
    const time = plain.replace(/^kubun-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.db$/, "$1-$2-$3T$4:$5:$6Z");
    return [{ name, time, sizeBytes, isScheduled: plain !== name }];
  });
  return listed.sort((a, b) => (a.name < b.name ? -1 : 1));
}
