/**
 * Snapshot files, each of which holds the state after one log entry.
 *
 * ```
 * <dir>/<index>.snapshot   header │ frames with the payloads of snapshot-format.ts
 * <dir>/<index>.incoming   fully received from another member; the log does not continue from it yet
 * ```
 *
 * A snapshot is written under a temporary name, synced and renamed, and then the directory is synced. A file with
 * either name is therefore complete, and if it is unreadable it was corrupted later. Older snapshots are deleted once a
 * newer one is durable.
 */
import { ByteWriter, FormatError } from "../bytes.ts";
import { removeIfPresent } from "../log/disk.ts";
import type { Disk, DiskFile } from "../log/disk.ts";
import { writeFileHeader } from "../log/file-header.ts";
import { beginFrame, endFrame, frameHeaderBytes, readFrame, writeFrame } from "../log/frame.ts";
import { FrameReader } from "../log/frame-reader.ts";
import type { MemberIdentity } from "../log/identity.ts";
import { SnapshotReader, writeSnapshot } from "./snapshot-format.ts";
import type { PayloadOutput, SnapshotContents, SnapshotSource } from "./snapshot-format.ts";

export interface SnapshotDirectory {
  readonly disk: Disk;
  readonly directory: string;
}

export interface SnapshotTarget extends SnapshotDirectory {
  readonly identity: MemberIdentity;
  /** Initial value for the file's checksums. */
  readonly seed: number;
  /** Polled between chunks. */
  readonly isCancelled: () => boolean;
}

export interface LoadedSnapshot extends SnapshotContents {
  readonly identity: MemberIdentity;
  readonly sizeBytes: number;
}

/** Snapshots are synced in steps of this size, because one large sync at the end would delay the log's small syncs. */
const syncStepBytes = 4 * 1024 * 1024;

/**
 * Writes a snapshot and deletes older ones. Returns its size once it is durable, or undefined if it was canceled. A
 * canceled snapshot's temporary file is deleted at the next start.
 */
export async function saveSnapshot(target: SnapshotTarget, source: SnapshotSource): Promise<number | undefined> {
  const path = snapshotPath(target.directory, source.meta.index);
  const file = await SnapshotFile.create(`${path}.tmp`, target);
  try {
    if (!(await writeSnapshot(file, source, target.isCancelled))) return undefined;
    await file.sync();
  } finally {
    await file.close();
  }
  await renameDurably(target, `${path}.tmp`, path);
  await removeOlder(target, path);
  return file.sizeBytes;
}

/** Returns the newest snapshot, or undefined when there is none. Throws CorruptionError when it cannot be read. */
export async function loadSnapshot(from: SnapshotDirectory): Promise<LoadedSnapshot | undefined> {
  const path = (await listSnapshots(from)).at(-1);
  if (path === undefined) return undefined;
  const file = await from.disk.open(path);
  try {
    const frames = await FrameReader.open({ path, type: "snapshot", firstSequence: 1 }, file);
    const reader = new SnapshotReader();
    try {
      for (let payload = await frames.next(); payload !== undefined; payload = await frames.next())
        reader.take(payload);
    } catch (cause) {
      throw cause instanceof FormatError ? frames.damage(cause) : cause;
    }
    if (reader.contents === undefined) throw frames.damage();
    return { ...reader.contents, identity: frames.identity, sizeBytes: file.sizeBytes };
  } finally {
    await file.close();
  }
}

/** Yields the snapshot of `index` in chunks for another member, each in a frame with a checksum. */
export async function* readSnapshotChunks(from: SnapshotDirectory, index: number): AsyncGenerator<Uint8Array> {
  const path = snapshotPath(from.directory, index);
  const file = await from.disk.open(path);
  try {
    const frames = await FrameReader.open({ path, type: "snapshot", firstSequence: 1 }, file);
    let sequence = 1;
    for (let payload = await frames.next(); payload !== undefined; payload = await frames.next()) {
      yield encodeSnapshotChunk(payload, sequence++);
    }
  } finally {
    await file.close();
  }
}

/** Frames one chunk of a stream. The checksum detects in-memory corruption, which TLS does not. */
export function encodeSnapshotChunk(payload: Uint8Array, sequence: number): Uint8Array {
  const writer = new ByteWriter(payload.length + 2 * frameHeaderBytes);
  writeFrame(writer, { seed: 0, sequence }, (output) => output.raw(payload));
  return writer.take();
}

export function decodeSnapshotChunk(bytes: Uint8Array, sequence: number): Uint8Array {
  const frame = readFrame(bytes, 0, { seed: 0, sequence });
  if (frame === undefined) throw new FormatError("a chunk of a snapshot arrived damaged");
  return frame.payload;
}

/**
 * Receives the chunks from another member's `readSnapshotChunks`. Resolves once the snapshot is durable as `<index>.incoming`.
 * Rejects with FormatError if it is incomplete or has a different index.
 */
export async function receiveSnapshot(
  target: SnapshotTarget,
  index: number,
  chunks: AsyncIterable<Uint8Array>,
): Promise<SnapshotContents & { readonly sizeBytes: number }> {
  const path = incomingPath(target.directory, index);
  // Use a unique name, because two snapshots with the same index may arrive concurrently.
  const temporary = `${path}.${target.seed.toString(16)}.tmp`;
  const file = await SnapshotFile.create(temporary, target);
  const reader = new SnapshotReader();
  try {
    let sequence = 1;
    for await (const bytes of chunks) {
      if (target.isCancelled()) throw new FormatError("a newer snapshot is being received");
      const payload = decodeSnapshotChunk(bytes, sequence++);
      reader.take(payload);
      file.beginPayload();
      file.writer.raw(payload);
      file.endPayload();
      await file.flush();
    }
    if (reader.contents?.meta.index !== index) throw new FormatError("the snapshot is not complete");
    await file.sync();
    await file.close();
  } catch (error) {
    await file.close();
    await target.disk.remove(temporary);
    throw error;
  }
  await renameDurably(target, temporary, path);
  return { ...reader.contents, sizeBytes: file.sizeBytes };
}

/** Renames the received snapshot at `index` into place, once the log continues from it. */
export async function adoptSnapshot(from: SnapshotDirectory, index: number): Promise<void> {
  const path = snapshotPath(from.directory, index);
  await renameDurably(from, incomingPath(from.directory, index), path);
  await removeOlder(from, path);
}

/** Deletes a received snapshot that is not needed. */
export async function discardSnapshot(from: SnapshotDirectory, index: number): Promise<void> {
  await from.disk.remove(incomingPath(from.directory, index));
}

/**
 * Deletes unfinished files at startup. Adopts the received snapshot that the log continues from, if any. Deletes other
 * received snapshots, because they were never acknowledged.
 */
export async function cleanUpSnapshots(from: SnapshotDirectory, startIndex: number): Promise<void> {
  const { disk, directory } = from;
  for (const name of await disk.list(directory)) {
    if (/\.(snapshot|incoming)\b.*\.tmp$/.test(name)) await disk.remove(`${directory}/${name}`);
    const index = /^([0-9a-f]{16})\.incoming$/.exec(name)?.[1];
    if (index === undefined) continue;
    if (Number.parseInt(index, 16) === startIndex) await adoptSnapshot(from, startIndex);
    else await disk.remove(`${directory}/${name}`);
  }
}

class SnapshotFile implements PayloadOutput {
  readonly #file: DiskFile;
  readonly #seed: number;
  readonly writer = new ByteWriter(64 * 1024);
  #sequence = 1;
  /** Offset of the frame being written. */
  #frameStart = 0;
  #syncedBytes = 0;
  sizeBytes = 0;

  private constructor(file: DiskFile, target: SnapshotTarget) {
    this.#file = file;
    this.#seed = target.seed;
    writeFileHeader(this.writer, { type: "snapshot", ...target.identity, seed: target.seed });
  }

  static async create(path: string, target: SnapshotTarget): Promise<SnapshotFile> {
    return new SnapshotFile(await target.disk.create(path), target);
  }

  beginPayload(): void {
    this.#frameStart = beginFrame(this.writer, this.#sequence++);
  }

  endPayload(): void {
    endFrame(this.writer, this.#frameStart, this.#seed);
  }

  async flush(): Promise<void> {
    await this.#file.write(this.sizeBytes, this.writer.view());
    this.sizeBytes += this.writer.length;
    this.writer.clear();
    if (this.sizeBytes - this.#syncedBytes >= syncStepBytes) await this.sync();
  }

  async sync(): Promise<void> {
    await this.#file.sync();
    this.#syncedBytes = this.sizeBytes;
  }

  async close(): Promise<void> {
    await this.#file.close();
  }
}

async function renameDurably(where: SnapshotDirectory, from: string, to: string): Promise<void> {
  await where.disk.rename(from, to);
  await where.disk.syncDirectory(where.directory);
}

async function removeOlder(from: SnapshotDirectory, path: string): Promise<void> {
  for (const older of await listSnapshots(from)) {
    // Two concurrent snapshots may both try to delete it.
    if (older < path) await removeIfPresent(from.disk, older);
  }
}

/** Paths, oldest first. */
async function listSnapshots(from: SnapshotDirectory): Promise<string[]> {
  const { disk, directory } = from;
  const names = (await disk.list(directory)).filter((name) => /^[0-9a-f]{16}\.snapshot$/.test(name));
  return names.sort().map((name) => `${directory}/${name}`);
}

export function snapshotPath(directory: string, index: number): string {
  return `${directory}/${index.toString(16).padStart(16, "0")}.snapshot`;
}

function incomingPath(directory: string, index: number): string {
  return `${directory}/${index.toString(16).padStart(16, "0")}.incoming`;
}
