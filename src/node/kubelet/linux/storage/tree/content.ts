/** Copies the contents of regular files, preserving holes. */
import { fstatSync, ftruncateSync, readSync, writeSync } from "node:fs";
import { errnoName } from "#lib/linux/index.ts";
import { Arena, trySystemCall } from "#lib/linux/io.ts";

export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

const SEEK_DATA = 3;
const SEEK_HOLE = 4;
const FICLONE = 0x40049409;
/** KEEP_SIZE | PUNCH_HOLE for fallocate(2). */
const punchHole = 3;
/** Small enough that both buffers fit in the CPU cache. */
const compareBytes = 128 * 1024;
/** Maximum bytes per system call, so that a timeout is noticed promptly. */
const copyBytesMax = 16 * 1024 * 1024;

const wanted = Buffer.alloc(compareBytes);
const present = Buffer.alloc(compareBytes);

/**
 * Makes `target` equal to the first `size` bytes of `source`. Uses a reflink where the file system supports it, such as
 * xfs, and otherwise writes only the differences. `onProgress` is called frequently, and may throw to abort.
 */
export function syncFileContent(
  { source, target, size }: { readonly source: number; readonly target: number; readonly size: number },
  onProgress: () => void,
): void {
  const presentSize = Math.min(fstatSync(target).size, size);
  if (trySystemCall("ioctl", target, FICLONE, source) >= 0) return ftruncateSync(target, size);
  let at = 0;
  for (const { start, end } of dataRanges(source, { start: 0, end: size })) {
    zeroFileRange(target, { start: at, end: Math.min(start, presentSize) });
    writeDifferences(source, target, { start, end: Math.min(end, presentSize) }, onProgress);
    copyRange(source, target, { start: Math.max(start, presentSize), end }, onProgress);
    at = end;
  }
  zeroFileRange(target, { start: at, end: presentSize });
  ftruncateSync(target, size);
}

/** Yields the parts of a range that are not holes. */
export function* dataRanges(fd: number, { start: from, end: to }: ByteRange): Generator<ByteRange> {
  for (let at = from; at < to;) {
    const data = trySystemCall("lseek", fd, at, SEEK_DATA);
    if (data >= to || (data < 0 && errnoName(-data) === "ENXIO")) return;
    // If the file system does not support holes, treat everything as data.
    const start = Math.max(at, data);
    const hole = trySystemCall("lseek", fd, start, SEEK_HOLE);
    at = hole > start ? Math.min(hole, to) : to;
    yield { start, end: at };
  }
}

/** Fills `bytes` from the file, with zeros beyond its end. */
export function readAt(fd: number, bytes: Uint8Array, position: number): void {
  for (let filled = 0; filled < bytes.length;) {
    const count = readSync(fd, bytes, filled, bytes.length - filled, position + filled);
    if (count === 0) return void bytes.fill(0, filled);
    filled += count;
  }
}

export function writeAt(fd: number, bytes: Uint8Array, position: number): void {
  for (let written = 0; written < bytes.length;) {
    written += writeSync(fd, bytes, written, bytes.length - written, position + written);
  }
}

/** Punches a hole in the range, or writes zeros if the file system cannot. */
export function zeroFileRange(fd: number, range: ByteRange): void {
  for (const { start, end } of dataRanges(fd, range)) {
    if (trySystemCall("fallocate", fd, punchHole, start, end - start) >= 0) continue;
    present.fill(0);
    for (let at = start; at < end; at += compareBytes) writeAt(fd, present.subarray(0, end - at), at);
  }
}

function writeDifferences(source: number, target: number, { start, end }: ByteRange, onProgress: () => void): void {
  for (let at = start; at < end; at += compareBytes) {
    onProgress();
    const next = wanted.subarray(0, end - at);
    const before = present.subarray(0, end - at);
    readAt(source, next, at);
    readAt(target, before, at);
    if (!next.equals(before)) writeAt(target, next, at);
  }
}

function copyRange(source: number, target: number, { start, end }: ByteRange, onProgress: () => void): void {
  const arena = new Arena();
  const offsets = new BigInt64Array(2);
  const pointer = arena.bytes(offsets);
  for (let at = start; at < end;) {
    onProgress();
    offsets.fill(BigInt(at));
    const length = Math.min(end - at, copyBytesMax);
    const copied = trySystemCall("copy_file_range", source, pointer, target, pointer + 8n, length);
    // copy_file_range fails across most file systems, so fall back to a plain copy. A real I/O error will recur in the
    // plain copy.
    if (copied < 0) {
      writeDifferences(source, target, { start: at, end }, onProgress);
      break;
    }
    // The file has shrunk, so the next pass reads it again.
    if (copied === 0) break;
    at += copied;
  }
  arena.release();
}
