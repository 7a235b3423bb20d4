/** Compresses off the main thread. Level 1 is fast and already shrinks object lists to a tenth. */
import { promisify } from "node:util";
import { constants, crc32, deflateRaw, deflateRawSync, gzip as gzipCallback } from "node:zlib";

const compress = promisify(gzipCallback);
const deflate = promisify(deflateRaw);
const level = 1;

const sampling = { count: 4, bytes: 4096, shareMax: 0.6 };

/** Returns undefined if samples shrink little. Random data, such as that of Secrets, is also the slowest to deflate. */
export async function gzip(bytes: Uint8Array): Promise<Uint8Array<ArrayBuffer> | undefined> {
  const starts = Array.from({ length: sampling.count }, (_, index) => ((index + 0.5) * bytes.length) / sampling.count);
  const sample = Buffer.concat(starts.map((start) => bytes.subarray(start).subarray(0, sampling.bytes)));
  if (deflateRawSync(sample, { level }).length > sampling.shareMax * sample.length) return undefined;
  return new Uint8Array(await compress(bytes, { level }));
}

/** The gzip header (RFC 1952): deflate, no flags, no timestamp, unknown operating system. */
const header = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);
/** Smaller chunks are not worth sending to another thread. */
const deflatedBytesMin = 16 * 1024;

/**
 * Returns one gzip member in which each chunk can be decoded as soon as it arrives. Chunks are deflated independently,
 * so an idle stream holds no compressor.
 */
export function gzipStream(source: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
  const reader = source.getReader();
  let checksum = 0;
  let size = 0;
  let isCancelled = false;
  return new ReadableStream({
    start: (controller) => controller.enqueue(header),
    async pull(controller) {
      const { value: chunk } = await reader.read();
      if (chunk !== undefined) {
        checksum = crc32(chunk, checksum);
        size = size + chunk.length;
      }
      const bytes = chunk === undefined ? ending(checksum, size) : await blocksOf(chunk);
      if (isCancelled) return;
      controller.enqueue(bytes);
      if (chunk === undefined) controller.close();
    },
    cancel(reason) {
      isCancelled = true;
      return reader.cancel(reason);
    },
  });
}

/** Returns byte-aligned RFC 1951 blocks: deflated, or stored if the chunk is small. */
async function blocksOf(chunk: Uint8Array): Promise<Uint8Array> {
  const { length } = chunk;
  if (length >= deflatedBytesMin) return deflate(chunk, { level, finishFlush: constants.Z_SYNC_FLUSH });
  // Go's decoder returns buffered data only when it sees an empty block.
  return Buffer.concat([storedHeader(length), chunk, storedHeader(0)]);
}

const storedHeader = (length: number): Uint8Array => Uint8Array.of(0, length, length >> 8, ~length, ~length >> 8);

/** Returns an empty final block and the trailer. */
function ending(checksum: number, size: number): Uint8Array {
  const bytes = Buffer.of(3, 0, 0, 0, 0, 0, 0, 0, 0, 0);
  bytes.writeUInt32LE(checksum, 2);
  bytes.writeUInt32LE(size % 2 ** 32, 6);
  return bytes;
}
