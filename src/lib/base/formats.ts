/**
 * The version of every format that outlives a process or is exchanged between kubun binaries. docs/guides/upgrade.md
 * lists where each is used. `agent upgrade` compares this table with the new binary's.
 *
 * A new optional field needs no new version. Any other change takes two releases, because mixed versions run together
 * and upgrades can be rolled back. The first release learns to read the new version and raises `readsMax`. The second
 * starts to write it and raises `writes`. Compatibility starts with release 0.1.0 (decision 0168).
 */
export const formatVersions = {
  // On disk.
  dataDirectory: only(3),
  raftLog: only(2),
  history: only(1),
  metricsHistory: only(1),
  logArchive: only(1),
  containerRecord: only(1),
  imageRecord: only(1),
  addressRecord: only(1),
  cniAttachment: only(1),
  offlineCache: only(1),
  upgradeState: only(1),
  revocationList: only(1),
  backup: only(4),
  // In the store.
  clusterRecord: only(1),
  keyRing: only(2),
  // On the wire.
  raftPeers: only(3),
  clusterApi: only(1),
  joinResponse: only(2),
  controlSocket: only(1),
  volumeTransfer: only(1),
} as const satisfies FormatTable;

/** No data in these formats remains once an upgrade has finished. */
const transientFormats: readonly string[] = [
  "upgradeState",
  "raftPeers",
  "clusterApi",
  "joinResponse",
  "controlSocket",
  "volumeTransfer",
] satisfies (keyof typeof formatVersions)[];

export const isTransientFormat = (name: string): boolean => transientFormats.includes(name);

export interface FormatVersions {
  readonly writes: number;
  readonly readsMin: number;
  readonly readsMax: number;
}

export type FormatTable = Readonly<Record<string, FormatVersions>>;

function only<const Version extends number>(version: Version) {
  return { writes: version, readsMin: version, readsMax: version };
}

export class UnreadableFormatError extends Error {
  override readonly name = "UnreadableFormatError";
}

/**
 * Checks that this binary can read a format version. Call it before you interpret or change the data.
 *
 * @param what the path or key of the data
 * @param version the version recorded in the data; unversioned data counts as version 1
 * @throws UnreadableFormatError if this binary cannot read that version
 */
export function checkFormat(format: keyof typeof formatVersions, what: string, version = 1): void {
  const { readsMin, readsMax } = formatVersions[format];
  if (readsMin <= version && version <= readsMax) return;
  const writer = version > readsMax ? "a newer" : "an older";
  const readable = readsMin === readsMax ? readsMax : `${readsMin} to ${readsMax}`;
  throw new UnreadableFormatError(
    `${what} was written by ${writer} version of kubun (format ${version}; this version reads ${readable}); use that version`,
  );
}

/** Returns a message for each format that one binary writes in a version that the other cannot read. */
export function findFormatConflicts({
  old,
  next,
}: {
  readonly old: FormatTable;
  readonly next: FormatTable;
}): string[] {
  const reads = (reader: FormatVersions, { writes }: FormatVersions): boolean =>
    reader.readsMin <= writes && writes <= reader.readsMax;
  return Object.entries(old).flatMap(([name, before]) => {
    const after = next[name];
    if (after === undefined) return [];
    if (!reads(after, before)) return [`the new binary cannot read ${name} version ${before.writes}`];
    return reads(before, after) ? [] : [`the running binary cannot read ${name} version ${after.writes}`];
  });
}
