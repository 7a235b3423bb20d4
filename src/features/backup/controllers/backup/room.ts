/** Finds the host paths that would fill a backup target. Pure. */
import { hostPathId } from "#api/index.ts";
import { formatBytes, shellQuoteIfNeeded } from "#lib/base/index.ts";
import type { BackupSource } from "../../api/backup-sources.ts";
import { finishedBackups, isBackupCopyLost } from "../../api/backups.ts";
import type { BackupRule } from "../../api/kinds/backup-rule.ts";
import type { Backup } from "../../api/kinds/backup.ts";
import { describeSourceBackupFailure, type NodeBackupPlan } from "./plan.ts";

export interface RoomInput {
  readonly nodes: readonly NodeBackupPlan[];
  /** A source that could not be measured is absent. */
  readonly sizes: ReadonlyMap<BackupSource, number>;
  /** By location. Only a node can tell, so a remote target is absent. */
  readonly freeBytes: ReadonlyMap<string, number>;
  readonly earlier: readonly Backup[];
  readonly rules: readonly BackupRule[];
}

export interface Misfit {
  readonly source: BackupSource;
  readonly location: string;
  readonly error: string;
}

/** The rest is for the store, the images and restic's indexes. */
const usableShare = 0.95;

/** The other volumes get their room first, and then the host paths, from the smallest. Compression is not counted on. */
export function* findMisfits({ nodes, sizes, freeBytes, earlier, rules }: RoomInput): Iterable<Misfit> {
  const forced = new Set(rules.flatMap(({ spec }) => (spec.ignoreSize ? spec.source : [])));
  const isCounted = ({ id, path }: BackupSource): boolean =>
    path === undefined || !(forced.has(id) || forced.has(hostPathId("*", path)));
  const mayOmit = ({ type }: BackupSource): boolean => type === "HostPath";
  for (const [location, free] of freeBytes) {
    const stored = storedSizes(earlier, location);
    const needs = nodes
      .filter(({ repositories }) => repositories.some((each) => each.location === location))
      .flatMap(({ sources }) => sources.filter(isCounted))
      .map((source) => ({
        source,
        bytes: (sizes.get(source) ?? 0) - (stored.get(`${source.nodeName} ${source.name}`) ?? 0),
      }))
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => Number(mayOmit(a.source)) - Number(mayOmit(b.source)) || a.bytes - b.bytes);
    let roomBytes = free * usableShare;
    for (const { source, bytes } of needs) {
      if (bytes <= roomBytes || !mayOmit(source)) {
        roomBytes = Math.max(0, roomBytes - bytes);
        continue;
      }
      const reason =
        `it needs up to ${formatBytes(bytes)}, but ${location} has room for ${formatBytes(Math.floor(roomBytes))}. ` +
        `Free up space there. If it compresses well, run "agent volume include ${shellQuoteIfNeeded(source.id)} --ignore-size"`;
      yield { source, location, error: describeSourceBackupFailure(source, reason) };
    }
  }
}

/** Returns the size of the newest copies in the location, by `NODE NAME`, because each node has its own repository. */
function storedSizes(earlier: readonly Backup[], location: string): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>();
  for (const backup of finishedBackups(earlier)) {
    for (const { node, name, sizeBytes, copies } of backup.status!.volumes ?? []) {
      if (copies.some((copy) => copy.location === location && !isBackupCopyLost(backup, copy)))
        sizes.getOrInsert(`${node} ${name}`, sizeBytes);
    }
  }
  return sizes;
}
