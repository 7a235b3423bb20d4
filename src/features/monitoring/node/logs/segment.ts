/**
 * The format of a segment file. Each chunk is a skippable frame with its header in JSON, and then a Zstandard frame with
 * its CRI records, so `zstdcat` can read the file.
 *
 * @see https://www.rfc-editor.org/rfc/rfc8878#section-3.1.2
 */
import { closeSync, openSync, readSync } from "node:fs";
import { crc32, formatVersions, UnreadableFormatError } from "#lib/base/index.ts";
import type { Chunk, ChunkHeader, FileRange } from "./chunks.ts";

export interface StoredChunk extends FileRange {
  readonly header: ChunkHeader;
  /** The CRC-32 of the Zstandard frame. Absent for a chunk of a live log, which is not compressed. */
  readonly checksum?: number;
}

const skippableFrameMagic = 0x184d2a50;
/** The magic number, the frame's length, and the CRC-32 of the JSON. */
const prefixBytes = 12;
const headerBytesMax = 8192;

/** Compresses on another thread. */
export async function encodeChunk({ header, content }: Pick<Chunk, "header" | "content">): Promise<Buffer> {
  const frame = await Bun.zstdCompress(content);
  const json = Buffer.from(
    JSON.stringify({ format: formatVersions.logArchive.writes, header, length: frame.length, checksum: crc32(frame) }),
  );
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32LE(skippableFrameMagic, 0);
  prefix.writeUInt32LE(json.length + 4, 4);
  prefix.writeUInt32LE(crc32(json), 8);
  return Buffer.concat([prefix, json, frame]);
}

/** Yields the chunks in the first `bytes` of a segment. Throws when it reaches a header that it cannot read. */
export function* listChunks({
  path,
  bytes,
}: {
  readonly path: string;
  readonly bytes: number;
}): Generator<StoredChunk> {
  const buffer = Buffer.alloc(headerBytesMax);
  const descriptor = openSync(path, "r");
  try {
    let position = 0;
    do {
      const read = buffer.subarray(0, readSync(descriptor, buffer, 0, buffer.length, position));
      const json = read.subarray(prefixBytes, 8 + read.readUInt32LE(4));
      if (crc32(json) !== read.readUInt32LE(8)) throw new Error(`${path} is damaged`);
      const { format, header, length, checksum } = JSON.parse(json.toString()) as StoredChunk & { format: number };
      if (format > formatVersions.logArchive.readsMax)
        throw new UnreadableFormatError(`${path} has the unknown format ${format}`);
      const offset = position + prefixBytes + json.length;
      yield { path, offset, length, header, checksum };
      position = offset + length;
    } while (position < bytes);
  } finally {
    closeSync(descriptor);
  }
}

/** Returns a chunk's CRI records. Throws if they are damaged or gone. */
export function readChunk({ path, offset, length, checksum }: StoredChunk): Buffer {
  const descriptor = openSync(path, "r");
  try {
    const buffer = Buffer.allocUnsafe(length);
    const content = buffer.subarray(0, readSync(descriptor, buffer, 0, length, offset));
    if (checksum === undefined) return content;
    if (crc32(content) !== checksum) throw new Error(`${path} is damaged`);
    return Bun.zstdDecompressSync(content);
  } finally {
    closeSync(descriptor);
  }
}
