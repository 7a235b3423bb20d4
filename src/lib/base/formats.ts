/**
 * The version of every format that outlives a process or is exchanged between kubun binaries. One number, the cluster
 * format, selects the versions that all nodes write, and only `agent upgrade --finalize` raises it. CONTRIBUTING.md
 * explains how to change a format, and docs/guides/upgrade.md lists where each is used.
 */

/** The cluster formats that this binary supports. `min` never changes, so that every release can upgrade to this one. */
export const clusterFormats: { readonly min: number; readonly max: number } = { min: 3, max: 3 };

/** An entry such as `{ 3: 1, 5: 2 }` writes version 1 in cluster formats 3 and 4, and version 2 from format 5 on. */
export const formatVersions = {
  // On disk.
  dataDirectory: {
    get writes(): number {
      return clusterFormat();
    },
    readsMin: clusterFormats.min,
    readsMax: clusterFormats.max,
  },
  raftLog: versioned({ 3: 2 }),
  history: versioned({ 3: 1 }),
  metricsHistory: versioned({ 3: 1 }),
  logArchive: versioned({ 3: 1 }),
  containerRecord: versioned({ 3: 1 }),
  imageRecord: versioned({ 3: 1 }),
  addressRecord: versioned({ 3: 1 }),
  cniAttachment: versioned({ 3: 1 }),
  offlineCache: versioned({ 3: 1 }),
  upgradeState: versioned({ 3: 1 }),
  revocationList: versioned({ 3: 1 }),
  backup: versioned({ 3: 4 }),
  // In the store.
  clusterRecord: versioned({ 3: 1 }),
  keyRing: versioned({ 3: 2 }),
  // On the wire.
  raftPeers: versioned({ 3: 3 }),
  clusterApi: versioned({ 3: 1 }),
  joinResponse: versioned({ 3: 2 }),
  controlSocket: versioned({ 3: 1 }),
  volumeTransfer: versioned({ 3: 1 }),
} as const satisfies FormatTable;

export interface FormatVersions {
  /** Follows the cluster format, so read it at each write. */
  readonly writes: number;
  readonly readsMin: number;
  readonly readsMax: number;
}

export type FormatTable = Readonly<Record<string, FormatVersions>>;

function versioned(byClusterFormat: Readonly<Record<number, number>>): FormatVersions {
  const steps = Object.entries(byClusterFormat);
  return {
    get writes(): number {
      return steps.findLast(([format]) => hasClusterFormat(Number(format)))![1];
    },
    readsMin: steps[0]![1],
    readsMax: steps.at(-1)![1],
  };
}

let cell: Int32Array = Int32Array.of(clusterFormats.min);

/**
 * Returns the cluster format that this process writes. Outside a running node, as in `agent version`, that is the lowest
 * one, which every release reads. Nodes learn of a new format some seconds apart, so a reader must accept every version.
 */
export const clusterFormat = (): number => cell[0]!;

/** Reports whether this process may write what `format` has introduced, such as a new annotation or record layout. */
export const hasClusterFormat = (format: number): boolean => clusterFormat() >= format;

/** Makes all threads of this process write `format`. The node must have recorded it in `node.json` before. */
export function useClusterFormat(format: number = clusterFormats.min): void {
  cell[0] = format;
}

/** Returns the memory that holds the cluster format. A new thread passes it to `followClusterFormat`. */
export function shareClusterFormat(): Int32Array {
  if (!(cell.buffer instanceof SharedArrayBuffer))
    cell = new Int32Array(new SharedArrayBuffer(4)).fill(clusterFormat());
  return cell;
}

export function followClusterFormat(shared: Int32Array): void {
  cell = shared;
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
  const isConvertible = format === "dataDirectory" && version < readsMin;
  const remedy = isConvertible
    ? 'use that version, or let "agent install" or "agent up" convert it'
    : "use that version";
  throw new UnreadableFormatError(
    `${what} was written by ${writer} version of kubun (format ${version}; this version reads ${readable}); ${remedy}`,
  );
}
