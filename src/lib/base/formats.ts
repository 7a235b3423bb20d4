/**
 * The version of every format that outlives a process or travels between two programs of kubun. docs/upgrade.md says
 * where each is used. `agent upgrade` compares this table with that of the new program.
 *
 * A new optional field needs no new version. Any other change takes two releases, because nodes of both work together
 * and an upgrade can be rolled back: the first raises `readsMax`, the second `writes`.
 */
export const formats = {
  // These formats are on disks.
  dataDirectory: only(1),
  raftLog: only(1),
  history: only(1),
  containerRecord: only(1),
  imageRecord: only(1),
  addressRecord: only(1),
  offlineCache: only(1),
  upgradeState: only(1),
  backup: { writes: 2, readsMin: 1, readsMax: 2 },
  // These formats are in the store.
  clusterRecord: only(1),
  keyRing: only(1),
  // These formats are on sockets.
  raftPeers: only(1),
  clusterApi: only(1),
  joinAnswer: only(1),
  controlSocket: only(1),
  volumeTransfer: only(1),
} as const satisfies FormatTable;

export interface FormatVersions {
  readonly writes: number;
  readonly readsMin: number;
  readonly readsMax: number;
}

export type FormatTable = Readonly<Record<string, FormatVersions>>;

function only<const Version extends number>(version: Version) {
  return { writes: version, readsMin: version, readsMax: version };
}

export class NewerFormatError extends Error {
  override readonly name = "NewerFormatError";
}

/** Throws if `what`, a path or a key, has a version that this program cannot read. An absent version is 1. */
export function refuseNewerFormat(format: keyof typeof formats, what: string, version = 1): void {
  const { readsMax } = formats[format];
  if (version <= readsMax) return;
  throw new NewerFormatError(
    `${what} was written by a newer version of kubun (format ${version}; this version reads ${readsMax}); use that version`,
  );
}

/** Returns one sentence for each format in which a program cannot read what the other one writes. */
export function formatConflicts({ old, next }: { readonly old: FormatTable; readonly next: FormatTable }): string[] {
  const reads = (reader: FormatVersions, { writes }: FormatVersions): boolean =>
    reader.readsMin <= writes && writes <= reader.readsMax;
  return Object.entries(old).flatMap(([name, before]) => {
    const after = next[name];
    if (after === undefined) return [];
    if (!reads(after, before)) return [`the new program cannot read ${name} version ${before.writes}`];
    return reads(before, after) ? [] : [`the running program cannot read ${name} version ${after.writes}`];
  });
}
