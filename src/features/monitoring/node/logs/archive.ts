/**
 * Stores the logs of removed containers within a disk budget. Each namespace UID has a directory with segments, and a
 * list of the ranges that were discarded. Deleting needs no free space, and the files are the only index.
 */
import { constants, existsSync } from "node:fs";
import { open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import * as v from "valibot";
import pLimit from "p-limit";
import { Retention, type World } from "#lib/base/index.ts";
import { makeDirectory, readJsonFile, replaceFile, syncDirectory, syncFile } from "#lib/base/io.ts";
import { removeTreeExceptMounts } from "#lib/linux/io.ts";
import { type Chunk, chunksOf, type RunLog } from "./chunks.ts";
import { blockBytes, CrashLoops, diskBytesOf, nextToDiscard, type Segment, spanOf, withGap } from "./retention.ts";
import { anythingUntil, type Gap } from "./run.ts";
import { encodeChunk, listChunks } from "./segment.ts";

export interface LogArchiveOptions {
  readonly directory: string;
  readonly retentionMs: number;
  readonly bytesMax: number;
  /** Returns whether so many more bytes leave the disk clear of the eviction thresholds. */
  readonly hasSpaceFor: (bytes: number) => boolean;
}

/** Bounds inodes, and the memory of the index. */
const segmentsMax = 4096;
/** A segment takes this share of the budget, and of the retention period. */
const segmentShare = { bytes: 1 / 512, time: 1 / 28 };
const segmentBytesMin = 64 * 1024;
/** A namespace's directory and its list of gaps. */
const namespaceBytes = 4 * blockBytes;
const segmentName = /^([0-9a-f]{16})-[\w-]+(\.first)?\.zst$/;
const gapsName = "gaps.json";
const gapsSchema = v.array(v.object({ object: v.string(), time: v.string(), endTime: v.string(), reason: v.string() }));
const overBudget = "discarded to stay within --log-retention-size";
const lowOnSpace = "discarded because the node was low on disk space";

export class LogArchive {
  readonly #world: World;
  readonly #options: LogArchiveOptions;
  readonly #retention: Retention;
  readonly #lock = pLimit(1);
  readonly #crashLoops = new CrashLoops();
  #isLoaded = false;
  /** The size of the archive when the disk ran low. */
  #bytesAtShortage: number | undefined;
  /** Oldest first. */
  #segments: Segment[] = [];
  /** Has an entry for every namespace that has a directory. */
  readonly #gaps = new Map<string, readonly Gap[]>();
  readonly #unsavedGaps = new Set<string>();

  constructor(world: World, options: LogArchiveOptions) {
    this.#world = world;
    this.#options = options;
    this.#retention = new Retention(world.clock, options.retentionMs);
  }

  /** Resolves once the log is on disk, or is recorded as a gap for lack of space. */
  async add(namespaceUid: string, log: RunLog): Promise<void> {
    const isFirstFailure = this.#crashLoops.observe(namespaceUid, log.run);
    const written = new Set<Segment | undefined>();
    const store = async (chunk: Chunk, isNearEnd: boolean): Promise<void> => {
      const bytes = await encodeChunk(chunk);
      written.add(await this.#exclusively(() => this.#append(namespaceUid, chunk, bytes, isFirstFailure && isNearEnd)));
    };
    // The error is at the end of a failed run. The last chunk may be tiny, so the last two count as the failure.
    const held: Chunk[] = [];
    for await (const chunk of chunksOf(log)) if (held.push(chunk) > 2) await store(held.shift()!, false);
    for (const chunk of held) await store(chunk, true);
    await this.#exclusively(async () => {
      for (const segment of this.#segments) if (written.has(segment)) await syncFile(segment.path);
      await this.#saveGaps();
    });
  }

  /** Records that logs could not be added. Never rejects. */
  async addGap(namespaceUid: string, gap: Gap): Promise<void> {
    this.#noteGap(namespaceUid, gap);
    await this.#exclusively(() => this.#saveGaps()).catch((error: unknown) =>
      this.#world.log.warn("failed to open the log archive", { error }),
    );
  }

  contentsOf(namespaceUid: string): Promise<{ segments: readonly Segment[]; gaps: readonly Gap[] }> {
    return this.#exclusively(async () => ({
      segments: this.#segments.filter((each) => each.namespaceUid === namespaceUid).map((each) => ({ ...each })),
      gaps: this.#gaps.get(namespaceUid) ?? [],
    }));
  }

  /** Deletes what has expired or exceeds the budget, and all namespaces but the existing ones, if those are known. */
  prune(existingUids: () => ReadonlySet<string> | undefined): Promise<void> {
    return this.#exclusively(async () => {
      const { retentionMs } = this.#options;
      const oldestMs = this.#segments.reduce((min, { modifiedMs }) => Math.min(min, modifiedMs), Infinity);
      const cutoffMs = this.#retention.cutoffMs(this.#world.clock.now(), oldestMs);
      for (const segment of this.#segments) if (segment.modifiedMs < cutoffMs) await this.#remove(segment);
      const existing = existingUids();
      const used = new Set(this.#segments.map((each) => each.namespaceUid));
      for (const [uid, gaps] of this.#gaps) {
        const recent = gaps.filter(({ endTime }) => Date.parse(endTime) >= cutoffMs);
        this.#gaps.set(uid, recent);
        if (retentionMs > 0 && existing?.has(uid) !== false && (used.has(uid) || recent.length > 0)) continue;
        await removeTreeExceptMounts(this.#directoryOf(uid));
        this.#segments = this.#segments.filter((each) => each.namespaceUid !== uid);
        this.#gaps.delete(uid);
        this.#unsavedGaps.delete(uid);
      }
      await this.#fitBudget(0);
      await this.#saveGaps();
    });
  }

  /** Discards logs until `isRelieved`, or until none are left. */
  reclaim(isRelieved: () => Promise<boolean>): Promise<void> {
    return this.#exclusively(async () => {
      while (this.#segments.length > 0 && !(await isRelieved())) await this.#discard(lowOnSpace);
      this.#bytesAtShortage = undefined;
      await this.#saveGaps();
    });
  }

  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.#lock(async () => {
      if (!this.#isLoaded) await this.#load();
      return work();
    });
  }

  async #load(): Promise<void> {
    const { directory } = this.#options;
    const segments: Segment[] = [];
    for (const entry of existsSync(directory) ? await readdir(directory, { withFileTypes: true }) : []) {
      if (!entry.isDirectory() || !isUid(entry.name)) continue;
      const namespaceUid = entry.name;
      let gaps = this.#gaps.get(namespaceUid) ?? [];
      for (const name of await readdir(this.#directoryOf(namespaceUid))) {
        const path = join(directory, namespaceUid, name);
        const { size: bytes, mtimeMs: modifiedMs } = await stat(path);
        if (name === gapsName) gaps = readGaps(path, modifiedMs).reduce(withGap, gaps);
        const [, workload, first] = segmentName.exec(name) ?? [];
        if (workload)
          segments.push({
            path,
            namespaceUid,
            workload,
            holdsFirstFailures: first !== undefined,
            openUntilMs: 0,
            modifiedMs,
            bytes,
          });
      }
      this.#gaps.set(namespaceUid, gaps);
    }
    this.#segments = segments.sort((a, b) => a.modifiedMs - b.modifiedMs);
    this.#isLoaded = true;
  }

  /** Returns undefined if the disk has no space for the chunk. */
  async #append(
    namespaceUid: string,
    { header }: Chunk,
    bytes: Buffer,
    holdsFirstFailures: boolean,
  ): Promise<Segment | undefined> {
    const { time, endTime, run } = header;
    if (!this.#gaps.has(namespaceUid)) this.#gaps.set(namespaceUid, []);
    if (!(await this.#makeRoom(diskBytesOf({ bytes: bytes.length })))) {
      this.#noteGap(namespaceUid, { object: run.object, time, endTime, reason: lowOnSpace });
      return undefined;
    }
    const segment = this.#segmentFor(namespaceUid, run.object, holdsFirstFailures);
    const isNew = segment.bytes === 0;
    try {
      if (isNew) await makeDirectory(dirname(segment.path));
      await using file = await open(segment.path, isNew ? "wx" : constants.O_WRONLY | constants.O_APPEND, 0o600);
      await file.writeFile(bytes);
      if (isNew) await syncDirectory(dirname(segment.path));
    } catch (error) {
      segment.openUntilMs = 0;
      if (isNew) await this.#remove(segment);
      throw error;
    }
    if (isNew) this.#segments.push(segment);
    segment.bytes += bytes.length;
    segment.modifiedMs = this.#world.clock.now();
    return segment;
  }

  #segmentFor(namespaceUid: string, object: string, holdsFirstFailures: boolean): Segment {
    const { bytesMax, retentionMs } = this.#options;
    const nowMs = this.#world.clock.now();
    const workload = Bun.SHA256.hash(object, "hex").slice(0, 16);
    const last = this.#segments.findLast(
      (each) =>
        each.workload === workload &&
        each.namespaceUid === namespaceUid &&
        each.holdsFirstFailures === holdsFirstFailures,
    );
    if (last && nowMs < last.openUntilMs && last.bytes < Math.max(segmentBytesMin, bytesMax * segmentShare.bytes))
      return last;
    const name = `${workload}-${this.#world.random.uuid()}${holdsFirstFailures ? ".first" : ""}.zst`;
    const path = join(this.#directoryOf(namespaceUid), name);
    const openUntilMs = nowMs + retentionMs * segmentShare.time;
    return { path, namespaceUid, workload, holdsFirstFailures, openUntilMs, modifiedMs: nowMs, bytes: 0 };
  }

  /** On a nearly full disk, the archive stops growing: new logs replace old logs. */
  async #makeRoom(bytes: number): Promise<boolean> {
    await this.#fitBudget(bytes);
    if (this.#options.hasSpaceFor(bytes)) {
      this.#bytesAtShortage = undefined;
      return true;
    }
    const limit = (this.#bytesAtShortage ??= this.#usedBytes);
    while (this.#segments.length > 0 && this.#usedBytes + bytes > limit) await this.#discard(lowOnSpace);
    return this.#usedBytes + bytes <= limit;
  }

  async #fitBudget(addedBytes: number): Promise<void> {
    while (this.#segments.length >= segmentsMax)
      await this.#discard("discarded because the node keeps the logs of too many workloads", () => 1);
    while (this.#segments.length > 0 && this.#usedBytes + addedBytes > this.#options.bytesMax)
      await this.#discard(overBudget);
  }

  get #usedBytes(): number {
    return this.#segments.reduce((sum, each) => sum + diskBytesOf(each), this.#gaps.size * namespaceBytes);
  }

  async #discard(reason: string, sizeOf: (segment: Segment) => number = diskBytesOf): Promise<void> {
    const segment = nextToDiscard(this.#segments, sizeOf)!;
    this.#noteGap(segment.namespaceUid, { ...coverageOf(segment), reason });
    await this.#saveGaps();
    await this.#remove(segment);
  }

  async #remove(segment: Segment): Promise<void> {
    await rm(segment.path, { force: true });
    this.#segments = this.#segments.filter((each) => each !== segment);
  }

  #noteGap(namespaceUid: string, gap: Gap): void {
    this.#gaps.set(namespaceUid, withGap(this.#gaps.get(namespaceUid) ?? [], gap));
    this.#unsavedGaps.add(namespaceUid);
  }

  /** A full disk must not prevent deletions, so gaps stay in memory until a later call can write them. */
  async #saveGaps(): Promise<void> {
    for (const uid of [...this.#unsavedGaps]) {
      this.#unsavedGaps.delete(uid);
      try {
        await replaceFile(join(this.#directoryOf(uid), gapsName), JSON.stringify(this.#gaps.get(uid)));
      } catch (error) {
        this.#unsavedGaps.add(uid);
        this.#world.log.warn("failed to record which logs were discarded", { error });
      }
    }
  }

  #directoryOf(namespaceUid: string): string {
    if (!isUid(namespaceUid)) throw new Error(`${JSON.stringify(namespaceUid)} is not a UID`);
    return join(this.#options.directory, namespaceUid);
  }
}

const isUid = (text: string): boolean => /^[\w-]+$/.test(text);

function readGaps(path: string, modifiedMs: number): readonly Gap[] {
  const gaps = readJsonFile(path);
  return v.is(gapsSchema, gaps)
    ? gaps
    : [{ ...anythingUntil(modifiedMs), reason: "the list of discarded logs is damaged" }];
}

function coverageOf(segment: Segment): Omit<Gap, "reason"> {
  try {
    const headers = Array.from(listChunks(segment), ({ header }) => header);
    return { object: headers[0]!.run.object, ...spanOf(headers) };
  } catch {
    return anythingUntil(segment.modifiedMs);
  }
}
