/**
 * Checksummed frames, the building block of log and snapshot files.
 *
 * ```
 * magic u32 │ payload length u32 │ checksum u32 │ sequence u32 │ payload … │ zero padding to a multiple of 8
 * ```
 *
 * The checksum covers the sequence number, length and payload, and is seeded randomly per file. Neither a frame from
 * another file nor bytes in a client's value can therefore be mistaken for one of this file's frames.
 */
import { crc32 } from "#lib/base/index.ts";
import type { ByteWriter } from "../bytes.ts";

const magic = 0x324e424b;
export const frameHeaderBytes = 16;
export const frameAlignment = 8;

export interface Frame {
  readonly payload: Uint8Array;
  /** Offset just past the padding. */
  readonly end: number;
}

/** Writes one frame; `writePayload` appends the payload. */
export function writeFrame(
  writer: ByteWriter,
  id: { readonly seed: number; readonly sequence: number },
  writePayload: (writer: ByteWriter) => void,
): void {
  const start = beginFrame(writer, id.sequence);
  writePayload(writer);
  endFrame(writer, start, id.seed);
}

/** Everything written between `beginFrame` and `endFrame` is the payload. `endFrame` needs the returned offset. */
export function beginFrame(writer: ByteWriter, sequence: number): number {
  const start = writer.length;
  writer.uint32(magic);
  writer.uint32(0);
  writer.uint32(0);
  writer.uint32(sequence >>> 0);
  return start;
}

export function endFrame(writer: ByteWriter, start: number, seed: number): void {
  const length = writer.length - start - frameHeaderBytes;
  writer.setUint32(start + 4, length);
  const bytes = writer.view();
  writer.setUint32(start + 8, checksum(bytes, start, length, seed));
  writer.pad(frameAlignment);
}

/** Returns the frame at `offset`, or undefined when there is no complete frame with this sequence number. */
export function readFrame(
  bytes: Uint8Array,
  offset: number,
  id: { readonly seed: number; readonly sequence: number },
): Frame | undefined {
  const header = readHeader(bytes, offset);
  if (header === undefined || header.sequence !== id.sequence >>> 0) return undefined;
  if (checksum(bytes, offset, header.length, id.seed) !== header.crc) return undefined;
  const start = offset + frameHeaderBytes;
  const end = Math.ceil((start + header.length) / frameAlignment) * frameAlignment;
  return { payload: bytes.subarray(start, start + header.length), end };
}

/**
 * Returns the offset of the first intact frame at or after `offset` that has a higher sequence number. A frame is
 * written only after all earlier frames are durable, so an unreadable frame before it is corrupt, not torn.
 */
export function findLaterFrame(
  bytes: Uint8Array,
  offset: number,
  id: { readonly seed: number; readonly sequence: number },
): number | undefined {
  for (let at = offset; at + frameHeaderBytes <= bytes.length; at += frameAlignment) {
    const header = readHeader(bytes, at);
    if (header === undefined || (header.sequence - id.sequence) >> 0 <= 0) continue;
    if (checksum(bytes, at, header.length, id.seed) === header.crc) return at;
  }
  return undefined;
}

/** Returns the sequence number of the frame at an offset that `findLaterFrame` has returned. */
export const frameSequenceAt = (bytes: Uint8Array, offset: number): number => readHeader(bytes, offset)!.sequence;

/** Returns the offset of a file's last payload byte, without checking any frame. For tests that damage the last write. */
export function lastPayloadOffsetOf(bytes: Uint8Array): number {
  let last = -1;
  for (let header = readHeader(bytes, 0), at = 0; header?.length; header = readHeader(bytes, at)) {
    last = at + frameHeaderBytes + header.length - 1;
    at = Math.ceil((last + 1) / frameAlignment) * frameAlignment;
  }
  return last;
}

interface Header {
  readonly length: number;
  readonly crc: number;
  readonly sequence: number;
}

function readHeader(bytes: Uint8Array, offset: number): Header | undefined {
  if (offset + frameHeaderBytes > bytes.length) return undefined;
  if (uint32(bytes, offset) !== magic) return undefined;
  const length = uint32(bytes, offset + 4);
  if (offset + frameHeaderBytes + length > bytes.length) return undefined;
  return { length, crc: uint32(bytes, offset + 8), sequence: uint32(bytes, offset + 12) };
}

function checksum(bytes: Uint8Array, offset: number, length: number, seed: number): number {
  const sized = crc32(bytes.subarray(offset + 4, offset + 8), seed);
  return crc32(bytes.subarray(offset + 12, offset + frameHeaderBytes + length), sized);
}

function uint32(bytes: Uint8Array, offset: number): number {
  return (bytes[offset]! | (bytes[offset + 1]! << 8) | (bytes[offset + 2]! << 16) | (bytes[offset + 3]! << 24)) >>> 0;
}
