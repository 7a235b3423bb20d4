/**
 * Verifies a running member's files, and replaces damaged files with the state in memory. A repair uses only the steps
 * of ordinary log compaction: start a new segment, take a snapshot, and delete what the snapshot covers.
 */
import pLimit from "p-limit";
import { type Clock, sleep } from "#lib/base/index.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import { type Disk, DiskError, type DiskFile, isNotFoundError } from "./log/disk.ts";
import { FrameReader, type LiveFile, readStepBytes } from "./log/frame-reader.ts";
import { CorruptionError } from "./log/identity.ts";

export interface ScrubberOptions {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly repairs: RepairLog | undefined;
  /** Rejects once the member has stopped. */
  readonly listFiles: () => Promise<readonly LiveFile[]>;
  /** Writes the state to new files. A segment with uncommitted entries remains, as does every file on a full disk. */
  readonly rewrite: () => Promise<void>;
}

export interface FileDamage {
  readonly path: string;
  readonly damage: string;
}

export interface ScrubResult {
  readonly repaired: readonly FileDamage[];
  readonly unrepaired: readonly FileDamage[];
}

type Rest = () => Promise<void>;

const rewritesMax = 3;
/** Time for the entries of a damaged segment to be committed. */
const commitMs = 200;

export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #repairTurn = pLimit(1);

  constructor(options: ScrubberOptions) {
    this.#options = options;
  }

  /** See `Member.scrub`. */
  async scrub(rest?: Rest): Promise<ScrubResult> {
    const suspects = await this.#findDamage(rest);
    if (suspects.length === 0) return { repaired: [], unrepaired: [] };
    return this.#repairTurn(() => this.#repair());
  }

  async #repair(): Promise<ScrubResult> {
    const { clock, repairs, rewrite } = this.#options;
    // Read again, because a concurrent scrub may have repaired the files.
    const damaged = await this.#findDamage();
    for (const { path } of damaged) repairs?.quarantine(path);

    let unrepaired = damaged;
    for (let rewrites = 0; unrepaired.length > 0 && rewrites < rewritesMax; rewrites++) {
      if (rewrites > 0) await sleep(clock, commitMs);
      await rewrite();
      unrepaired = await this.#findDamage();
    }

    const repaired = damaged.filter(({ path }) => unrepaired.every((each) => each.path !== path));
    for (const each of repaired) repairs?.report({ ...each, source: "memory" });
    return { repaired, unrepaired };
  }

  async #findDamage(rest?: Rest): Promise<readonly FileDamage[]> {
    const { disk, listFiles } = this.#options;
    const found: FileDamage[] = [];
    for (const file of await listFiles()) {
      const damage = await verifyFile(disk, file, rest);
      if (damage !== undefined) found.push({ path: file.path, damage });
    }

    // Compaction may have deleted files in the meantime.
    const live = new Set((await listFiles()).map(({ path }) => path));
    return found.filter(({ path }) => live.has(path));
  }
}

/** Returns what is wrong with the file. Rejects if it exists but cannot be opened, which says nothing about its data. */
async function verifyFile(disk: Disk, expected: LiveFile, rest: Rest | undefined): Promise<string | undefined> {
  let file: DiskFile;
  try {
    file = await disk.open(expected.path);
  } catch (error) {
    if (isNotFoundError(error)) return "missing";
    throw error;
  }

  try {
    if (file.sizeBytes < expected.sizeBytes) return "truncated";
    file.dropCache?.();
    const frames = await FrameReader.open(expected, file);
    while (frames.position < expected.end) {
      const stepEnd = Math.min(frames.position + readStepBytes, expected.end);
      while (frames.position < stepEnd) await frames.next();
      await rest?.();
    }
    return undefined;
  } catch (error) {
    if (error instanceof CorruptionError) return "checksum mismatch";
    if (error instanceof DiskError) return error.message;
    throw error;
  } finally {
    await file.close();
  }
}
