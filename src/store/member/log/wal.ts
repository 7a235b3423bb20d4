/**
 * The write-ahead log (WAL): hard state and entries, in segments named after their first frame.
 *
 * ```
 * <dir>/0000000000000001.log   header │ frame 1 │ frame 2 │ … │ seal │ unused
 * <dir>/0000000000000f42.log   header │ frame 3906 │ … │ end mark │ unused
 * ```
 *
 * Each `append` is one frame, one write and one fdatasync, and the next frame is written only afterwards. An unreadable
 * final frame is therefore a torn, unacknowledged write, and is truncated. An unreadable frame followed by a readable
 * one is corruption, and the log fails to open. `close` appends an empty frame. After a clean shutdown the last real
 * write is then not the final frame, so damage to it is detected as corruption too.
 *
 * Once a segment has a successor, it is sealed with an empty frame that repeats the last sequence number. Without the
 * seal, a log that has lost its newest segment would look complete.
 *
 * Segments are preallocated. A sync then need not update file metadata, and a full disk is detected while proposals can
 * still be rejected. A dropped segment is recycled with a new checksum seed, which invalidates its stale frames. The
 * unused part can thus hold anything, so each write ends with an end mark, which the next write replaces. A log without
 * the mark has a torn write.
 *
 * A frame may record that a received snapshot replaced the state, which invalidates all earlier entries regardless of
 * index.
 */
import { assert } from "#lib/base/index.ts";
import type { Configuration, Entry, HardState } from "#store/raft/index.ts";
import { BootRecord } from "./boot-record.ts";
import { ByteReader, ByteWriter, FormatError } from "../bytes.ts";
import { type Disk, DiskError, type DiskFile, isDiskFullError, isNotFoundError, removeIfPresent } from "./disk.ts";
import type { LiveFile } from "./frame-reader.ts";
import { readFileHeader, writeFileHeader } from "./file-header.ts";
import type { FileHeader } from "./file-header.ts";
import { findLaterFrame, frameAlignment, frameHeaderBytes, readFrame, writeFrame } from "./frame.ts";
import { CorruptionError, isSameIdentity } from "./identity.ts";
import type { MemberIdentity } from "./identity.ts";

export interface WalOptions {
  readonly disk: Disk;
  readonly directory: string;
  /** Returns a random checksum seed for a new segment. */
  readonly randomSeed: () => number;
  /** Size at which a new segment is started. */
  readonly segmentSizeBytes?: number;
}

export interface WalContents {
  readonly identity: MemberIdentity;
  readonly hardState: HardState;
  /** The entries are contiguous. */
  readonly entries: readonly Entry[];
  /** Index of the last received snapshot that the log continues from, or 0. */
  readonly snapshotIndex: number;
  /** Whether a torn write was truncated. */
  readonly isTorn: boolean;
}

const segmentSizeBytesDefault = 16 * 1024 * 1024;
/** Bounds on the preallocation step, which doubles the segment's size. */
const growthMinBytes = 256 * 1024;
const growthMaxBytes = 4 * 1024 * 1024;
/** Space reserved for the hard state and the closing frame, even on a full disk. */
const spareBytes = 64 * 1024;
/** Maximum encoding overhead per entry. */
export const entryOverheadBytes = 32;

interface Segment {
  readonly path: string;
  /** Index of the last entry, or 0. */
  lastIndex: number;
  /** Offset past the last frame. Unset while the segment is active. */
  end?: number;
  /** Set if the file may be damaged, so that it is not recycled. */
  isSuspect?: boolean;
}

interface ActiveSegment {
  readonly segment: Segment;
  readonly file: DiskFile;
  readonly header: FileHeader;
  /** Offset of the next frame. */
  end: number;
}

export class Wal {
  readonly #options: WalOptions;
  readonly #identity: MemberIdentity;
  readonly #writer = new ByteWriter(64 * 1024);
  /** Oldest first. The last segment is the active one. */
  readonly #segments: Segment[];
  /** The paths of dropped segments that are not in use again yet. */
  readonly #recyclable: string[];
  #active: ActiveSegment;
  #sequence: number;
  #hardState: HardState;
  #isBusy = false;
  #bytesAppended = 0;
  #run: number;
  /** The run number recorded in the active segment, or 0. */
  #notedRun = 0;

  private constructor(options: WalOptions, identity: MemberIdentity, found: Found) {
    this.#options = options;
    this.#identity = identity;
    this.#segments = found.segments;
    this.#recyclable = found.recyclable;
    this.#active = found.active;
    this.#sequence = found.sequence;
    this.#hardState = found.hardState;
    this.#run = Math.max(found.sequence, found.run + 1);
  }

  static async create(options: WalOptions, identity: MemberIdentity): Promise<Wal> {
    const hardState: HardState = { term: 0, vote: 0, commit: 0 };
    const active = await createSegment(options, identity, 1);
    const segments = [active.segment];
    return new Wal(options, identity, { segments, recyclable: [], active, sequence: 1, run: 0, hardState });
  }

  /** Returns undefined if there is no log. Throws CorruptionError if the log is corrupt. */
  static async open(options: WalOptions): Promise<{ readonly wal: Wal; readonly contents: WalContents } | undefined> {
    const { disk, directory } = options;
    const names = (await disk.list(directory)).sort();
    for (const name of names) if (name.endsWith(".log.tmp")) await disk.remove(`${directory}/${name}`);
    const paths = names.filter((name) => walSegmentPattern.test(name)).map((name) => `${directory}/${name}`);
    if (paths.length === 0) return undefined;
    const reader = new LogReader(options, paths);
    const active = await reader.readAll();
    const { identity, sequence, run, hardState, entries, snapshotIndex, isTorn, segments } = reader;
    assert(identity !== undefined, "wal: segments without a header");
    const recyclable = names.filter((name) => name.endsWith(recyclableSuffix)).map((name) => `${directory}/${name}`);
    return {
      wal: new Wal(options, identity, { segments, recyclable, active, sequence, run, hardState }),
      contents: { identity, hardState, entries, snapshotIndex, isTorn },
    };
  }

  /**
   * This run's number, which is higher than the number of any earlier run that wrote a frame. A run lasts from one
   * start of the member to its exit. Usually the sequence number of the run's first frame.
   */
  get run(): number {
    return this.#run;
  }

  /** Whether the run number is on disk, so that no later run can reuse it. */
  get isRunDurable(): boolean {
    return this.#notedRun === this.#run;
  }

  /**
   * Picks a new run number because the log may have lost frames, and with them earlier run numbers. Uses a random
   * offset, because the clock may be wrong. `known` is the highest number known to have been used.
   */
  renumberRun(known = 0): void {
    this.#run = Math.max(this.#run, known) + 1 + this.#options.randomSeed();
  }

  /** Bytes written since the log was opened or last truncated. */
  get bytesAppended(): number {
    return this.#bytesAppended;
  }

  /** Reports whether entries totaling `bytes`, including overhead, can be appended. If not, call `reserve` first. */
  hasSpaceFor(bytes: number): boolean {
    const { end, file } = this.#active;
    return end < this.#segmentSizeBytes && end + frameSizeMax(bytes) + spareBytes <= file.sizeBytes;
  }

  /** Whether a frame without entries fits in the spare space. */
  get hasSpareSpace(): boolean {
    const { end, file } = this.#active;
    return end + frameSizeMax(0) <= file.sizeBytes;
  }

  /**
   * Preallocates space for entries totaling `bytes`. Rejects with DiskError `NoSpace`, after which the log remains
   * usable.
   */
  async reserve(bytes: number): Promise<void> {
    await this.#exclusively(async () => {
      if (this.#active.end >= this.#segmentSizeBytes) await this.#startSegment();
      if (this.hasSpaceFor(bytes)) return;
      const { file, end } = this.#active;
      const growth = Math.min(Math.max(growthMinBytes, end), growthMaxBytes);
      await growZeros(file, Math.max(file.sizeBytes + growth, end + frameSizeMax(bytes) + spareBytes));
    });
  }

  /** Whether the active segment lacks the spare space that follows every frame, so that its file must have been cut. */
  get isTruncated(): boolean {
    // On a full disk, frames without entries use a little of that space.
    return this.availableBytes < spareBytes / 2;
  }

  /** Preallocated bytes that are still unused. */
  get availableBytes(): number {
    return this.#active.file.sizeBytes - this.#active.end;
  }

  /** The segments, oldest first. */
  get files(): readonly LiveFile[] {
    return this.#segments.map(({ path, end }) => ({
      path,
      type: "log",
      firstSequence: firstSequenceOf(path),
      end: end ?? this.#active.end,
      sizeBytes: end ?? this.#active.file.sizeBytes,
    }));
  }

  /** Starts a segment in a new file, so that `dropUpTo` can delete all present segments. None of them is recycled. */
  async rotate(): Promise<void> {
    await this.#exclusively(async () => {
      for (const segment of this.#segments) segment.isSuspect = true;
      await this.#deleteRecyclable();
      await this.#startSegment();
    });
  }

  /** Starts a segment in an existing file, which needs no additional disk space. */
  async continueIn(path: string): Promise<void> {
    await this.#exclusively(() => this.#startSegment(path));
  }

  /**
   * Appends a frame and waits until it is durable. After a rejection, the log must not be used again. With
   * `snapshotIndex`, the already durable received snapshot at that index replaces all previous entries.
   */
  async append(hardState: HardState, entries: readonly Entry[], snapshotIndex?: number): Promise<void> {
    await this.#exclusively(async () => {
      const bytes = await this.#writeFrame(hardState, entries, snapshotIndex);
      const { segment } = this.#active;
      this.#bytesAppended += bytes;
      this.#hardState = hardState;
      segment.lastIndex = entries.at(-1)?.index ?? segment.lastIndex;
    });
  }

  /**
   * Drops the segments that have no entries after `index`. A crash partway through leaves no gaps. With `recycles`, their
   * files are kept for new segments until the next call, so the log's peak size does not grow.
   */
  async dropUpTo(index: number, { recycles = true } = {}): Promise<void> {
    await this.#exclusively(async () => {
      // The active segment cannot be dropped, so rotate it now if it is more than half full.
      if (this.#active.end > this.#segmentSizeBytes / 2) await this.#startSegment();
      this.#bytesAppended = 0;
      await this.#deleteRecyclable();
      const { disk, directory } = this.#options;
      while (this.#segments.length > 1 && this.#segments[0]!.lastIndex <= index) {
        const { path, isSuspect } = this.#segments[0]!;
        if (isSuspect || !recycles || !(await this.#recycle(path))) await removeIfPresent(disk, path);
        this.#segments.shift();
        // Sync after each segment, oldest first, so that a crash cannot leave a gap.
        await disk.syncDirectory(directory);
      }
    });
  }

  /** Persists the run number by appending an empty frame. */
  noteRun(): Promise<void> {
    return this.append(this.#hardState, []);
  }

  /** Marks the log as complete with an empty frame, and closes it. */
  async close(): Promise<void> {
    await this.noteRun();
    await this.abandon();
  }

  /** Closes the file without marking the log as complete. */
  async abandon(): Promise<void> {
    await this.#active.file.close();
  }

  get #segmentSizeBytes(): number {
    return this.#options.segmentSizeBytes ?? segmentSizeBytesDefault;
  }

  /** Returns false if the file is gone, or if the disk has no space for its new name. */
  async #recycle(path: string): Promise<boolean> {
    try {
      await this.#options.disk.rename(path, path + recyclableSuffix);
    } catch (error) {
      if (isNotFoundError(error) || isDiskFullError(error)) return false;
      throw error;
    }
    this.#recyclable.push(path + recyclableSuffix);
    return true;
  }

  async #deleteRecyclable(): Promise<void> {
    for (const path of this.#recyclable.splice(0)) await removeIfPresent(this.#options.disk, path);
  }

  async #startSegment(existing?: string): Promise<void> {
    const old = this.#active;
    const create = (path?: string) => createSegment(this.#options, this.#identity, this.#sequence, path);
    const next = (await create(existing ?? this.#recyclable.pop()).catch(ignoreNotFound)) ?? (await create());
    old.segment.end = old.end;
    this.#active = next;
    this.#segments.push(next.segment);
    await seal(old, this.#sequence);
    await old.file.close();
    // Start each segment with the hard state, because earlier segments may be dropped.
    this.#notedRun = 0;
    await this.#writeFrame(this.#hardState, []);
  }

  /** Returns the frame's size, once it is durable. */
  async #writeFrame(hardState: HardState, entries: readonly Entry[], snapshotIndex?: number): Promise<number> {
    const { file, header, end } = this.#active;
    const writer = this.#writer;
    const run = this.#run;
    writer.clear();
    writeFrame(writer, { seed: header.seed, sequence: this.#sequence }, (payload) => {
      writePayload(payload, hardState, entries, snapshotIndex);
      this.#noteRun(payload);
    });
    const bytes = writer.length;
    writeEndMark(writer, { seed: header.seed, sequence: this.#sequence + 1 });
    await file.write(end, writer.view());
    await file.sync();
    this.#notedRun = run;
    this.#sequence++;
    this.#active.end += bytes;
    return bytes;
  }

  #noteRun(payload: ByteWriter): void {
    if (this.#notedRun === this.#run || this.#run <= this.#sequence) return;
    payload.byte(note.run);
    payload.integer(this.#run);
  }

  async #exclusively(action: () => Promise<void>): Promise<void> {
    assert(!this.#isBusy, "wal: one operation at a time");
    this.#isBusy = true;
    try {
      await action();
    } finally {
      this.#isBusy = false;
    }
  }
}

interface Found {
  readonly segments: Segment[];
  readonly recyclable: string[];
  readonly active: ActiveSegment;
  readonly sequence: number;
  /** Highest recorded run number, or 0. */
  readonly run: number;
  readonly hardState: HardState;
}

/** Reads a log from its first segment to its end. */
class LogReader {
  readonly #options: WalOptions;
  readonly #paths: readonly string[];
  readonly segments: Segment[] = [];
  identity: MemberIdentity | undefined;
  hardState: HardState = { term: 0, vote: 0, commit: 0 };
  entries: Entry[] = [];
  snapshotIndex = 0;
  sequence = 0;
  run = 0;
  isTorn = false;

  constructor(options: WalOptions, paths: readonly string[]) {
    this.#options = options;
    this.#paths = paths;
  }

  async readAll(): Promise<ActiveSegment> {
    for (const [i, path] of this.#paths.entries()) {
      const isLast = i === this.#paths.length - 1;
      const file = await this.#options.disk.open(path);
      const active = await this.#readSegment(path, file, isLast);
      if (isLast) return active;
      active.segment.end = active.end;
      await file.close();
    }
    throw new RangeError("a log has at least one segment");
  }

  async #readSegment(path: string, file: DiskFile, isLast: boolean): Promise<ActiveSegment> {
    const bytes = await file.read(0, file.sizeBytes);
    const { header, frame } = readFileHeader(bytes, { path, type: "log" });
    this.#checkStart(path, header);
    const segment: Segment = { path, lastIndex: 0 };
    this.segments.push(segment);
    let end = frame.end;
    for (;;) {
      const next = readFrame(bytes, end, { seed: header.seed, sequence: this.sequence });
      if (next === undefined) break;
      this.#take(path, next.payload, segment);
      this.sequence++;
      end = next.end;
    }
    const active: ActiveSegment = { segment, file, header, end };
    const id = { seed: header.seed, sequence: this.sequence };
    const later = findLaterFrame(bytes, end, id);
    if (later !== undefined) {
      throw new CorruptionError(`${path} is damaged between byte ${end} and byte ${later}`);
    }
    if (isLast && isSealed(bytes, end, id)) throw new CorruptionError(describeLostSuccessor(path));
    if (isLast) await this.#cutTail(active, bytes);
    return active;
  }

  #checkStart(path: string, header: FileHeader): void {
    const first = firstSequenceOf(path);
    if (this.identity === undefined) {
      const { clusterId, memberId, joined } = header;
      this.identity = joined === undefined ? { clusterId, memberId } : { clusterId, memberId, joined };
      this.sequence = first;
    }
    if (!isSameIdentity(this.identity, header)) {
      throw new CorruptionError(`${path} belongs to a different member than the segments before it`);
    }
    if (first !== this.sequence) {
      throw new CorruptionError(
        `${this.segments.at(-1)?.path} is damaged, or the segment between it and ${path} is missing`,
      );
    }
  }

  #take(path: string, payload: Uint8Array, segment: Segment): void {
    const { hardState, entries, snapshotIndex, run } = decodeWalFrame(payload);
    this.hardState = hardState;
    this.run = run ?? this.run;
    if (snapshotIndex !== undefined) {
      this.snapshotIndex = snapshotIndex;
      this.entries = [];
    }
    if (entries.length > 0) this.#truncateFrom(path, entries[0]!.index);
    for (const entry of entries) this.entries.push(entry);
    segment.lastIndex = entries.at(-1)?.index ?? segment.lastIndex;
  }

  /** A new leader's entries replace those from the same index on. */
  #truncateFrom(path: string, index: number): void {
    const first = this.entries[0]?.index;
    if (first === undefined) return;
    const keep = index - first;
    assert(keep <= this.entries.length, `wal: ${path} leaves out entries`);
    // `keep` is negative if the first replaced entry was in a deleted segment. All loaded entries are then replaced.
    this.entries.length = Math.max(0, keep);
  }

  /** Overwrites the header of a torn frame, so that its remains are never read as a frame. */
  async #cutTail({ file, header, end }: ActiveSegment, bytes: Uint8Array): Promise<void> {
    const next = { seed: header.seed, sequence: this.sequence };
    if (readFrame(bytes, end, endMarkOf(next)) !== undefined) return;
    this.isTorn = true;
    await new BootRecord(this.#options).remove();
    const writer = new ByteWriter();
    writeEndMark(writer, next);
    await file.write(end, writer.view());
    await file.sync();
  }
}

interface FrameId {
  readonly seed: number;
  readonly sequence: number;
}

/** The end mark is an empty frame in the place of frame `next`. Its sequence number is one below a seal's. */
const endMarkOf = (next: FrameId): FrameId => ({ seed: next.seed, sequence: next.sequence - 2 });

const writeEndMark = (writer: ByteWriter, next: FrameId): void => writeFrame(writer, endMarkOf(next), () => undefined);

function ignoreNotFound(error: unknown): undefined {
  if (!isNotFoundError(error)) throw error;
}

/** Tolerates a full or damaged disk, because leaving a bad segment is how the log is repaired. */
async function seal({ file, header, end }: ActiveSegment, nextSequence: number): Promise<void> {
  const writer = new ByteWriter();
  writeFrame(writer, { seed: header.seed, sequence: nextSequence - 1 }, () => undefined);
  try {
    await file.write(end, writer.view());
    await file.sync();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
  }
}

/** `end` is the offset past the segment's last frame, and `next` identifies the frame that would follow it. */
export const isSealed = (bytes: Uint8Array, end: number, next: FrameId): boolean =>
  readFrame(bytes, end, { ...next, sequence: next.sequence - 1 }) !== undefined;

export const describeLostSuccessor = (path: string): string => `the segment after ${path} is missing`;

const firstSequenceOf = (path: string): number => Number.parseInt(path.slice(path.lastIndexOf("/") + 1), 16);

export const walSegmentPattern = /^[0-9a-f]{16}\.log$/;
const recyclableSuffix = ".recyclable";

/**
 * A segment is written under a temporary name and renamed, so that every segment has a complete header. `existing` is
 * a file that becomes the segment.
 */
async function createSegment(
  options: WalOptions,
  identity: MemberIdentity,
  sequence: number,
  existing?: string,
): Promise<ActiveSegment> {
  const { disk, directory, randomSeed } = options;
  const path = `${directory}/${sequence.toString(16).padStart(16, "0")}.log`;
  const header: FileHeader = { type: "log", ...identity, seed: randomSeed() };
  const writer = new ByteWriter();
  writeFileHeader(writer, header);
  const end = writer.length;
  writeEndMark(writer, { seed: header.seed, sequence });
  const temporary = existing ?? `${path}.tmp`;
  const file = await (existing === undefined ? disk.create(temporary) : disk.open(existing));
  try {
    await file.write(0, writer.view());
    await growZeros(file, Math.max(file.sizeBytes, growthMinBytes));
  } catch (error) {
    await file.close();
    throw error;
  }
  await disk.rename(temporary, path);
  await disk.syncDirectory(directory);
  return { segment: { path, lastIndex: 0 }, file, header, end };
}

async function growZeros(file: DiskFile, sizeBytes: number): Promise<void> {
  await file.write(file.sizeBytes, new Uint8Array(sizeBytes - file.sizeBytes));
  await file.sync();
}

function frameSizeMax(payloadBytes: number): number {
  return 2 * frameHeaderBytes + frameAlignment + 64 + payloadBytes;
}

/** Types of the optional records that follow a frame's entries. */
const note = {
  /** Marks the entry at this position in the frame as a configuration change. Its data is the configuration. */
  configuration: 1,
  snapshot: 2,
  /** The run number. See `Wal.run`. */
  run: 3,
} as const;

const noData = new Uint8Array(0);

export interface FrameContents {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
  /** A received snapshot of this index replaces all earlier entries. */
  readonly snapshotIndex: number | undefined;
  readonly run: number | undefined;
}

export function decodeWalFrame(payload: Uint8Array): FrameContents {
  const reader = new ByteReader(payload);
  const hardState = { term: reader.integer(), vote: reader.integer(), commit: reader.integer() };
  const count = reader.integer();
  const first = count > 0 ? reader.integer() : 0;
  const entries: Entry[] = [];
  for (let i = 0; i < count; i++) entries.push({ index: first + i, term: reader.integer(), data: reader.view() });
  let snapshotIndex: number | undefined;
  let run: number | undefined;
  while (!reader.isAtEnd) {
    const kind = reader.byte();
    if (kind === note.configuration) {
      const at = reader.integer();
      const { index, term, data } = entries[at] ?? absentEntry();
      entries[at] = { index, term, data: noData, configuration: decodeConfiguration(data) };
    } else if (kind === note.snapshot) snapshotIndex = reader.integer();
    else if (kind === note.run) run = reader.integer();
    else throw new FormatError("log: unknown note; was this written by a newer version?");
  }
  return { hardState, entries, snapshotIndex, run };
}

function writePayload(
  writer: ByteWriter,
  hardState: HardState,
  entries: readonly Entry[],
  snapshotIndex: number | undefined,
): void {
  writer.integer(hardState.term);
  writer.integer(hardState.vote);
  writer.integer(hardState.commit);
  writer.integer(entries.length);
  if (entries.length > 0) writer.integer(entries[0]!.index);
  for (const entry of entries) {
    writer.integer(entry.term);
    writer.bytes(entry.configuration === undefined ? entry.data : encodeConfiguration(entry.configuration));
  }
  for (const [at, entry] of entries.entries()) {
    if (entry.configuration === undefined) continue;
    writer.byte(note.configuration);
    writer.integer(at);
  }
  if (snapshotIndex === undefined) return;
  writer.byte(note.snapshot);
  writer.integer(snapshotIndex);
}

/** Uses JSON, because configuration changes are rare and JSON is readable. */
export function encodeConfiguration(configuration: Configuration): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(configuration));
}

export function decodeConfiguration(bytes: Uint8Array): Configuration {
  return JSON.parse(new TextDecoder().decode(bytes)) as Configuration;
}

function absentEntry(): never {
  throw new FormatError("log: a note on an entry that is not there");
}
