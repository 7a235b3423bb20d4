/** The vocabulary of everything that repairs a damaged file. */

/**
 * Where the content of a repaired file comes from:
 *
 * - `memory`: the running process still holds it.
 * - `copy`: a second copy on this node.
 * - `peer`: another node.
 * - `blobs`: the image's original blobs, or its registry.
 * - `reissue`: it is generated again.
 */
export const repairSources = ["memory", "copy", "peer", "blobs", "reissue"] as const;
export type RepairSource = (typeof repairSources)[number];

export interface Repair {
  /** The absolute path of the file or directory. */
  readonly path: string;
  /** What was wrong, such as "missing" or "checksum mismatch". */
  readonly damage: string;
  readonly source: RepairSource;
}

/** Neither method throws, because a full disk must not prevent a repair. */
export interface RepairLog {
  /** Saves a damaged file, which stays in place. Call it before you replace or remove the file. */
  quarantine(path: string): void;
  /** Reports a completed repair in `agent status`, because the disk may be failing. */
  report(repair: Repair): void;
}
