/**
 * The wire protocol for moving a volume between nodes. The receiver requests the volume's entries, and then the parts
 * of the changed entries. For each part, the receiver sends the digests of the blocks that it already has, and the
 * sender returns only the blocks that differ. A response is a sequence of length-prefixed messages that ends with `end`
 * or `error`.
 */
import * as v from "valibot";
import { createByteReader, formatVersions } from "#lib/base/index.ts";
import { bytesSchema, type Infer, opaqueObject } from "#lib/base/schema/index.ts";
import { PackedFormat } from "#lib/pack/index.ts";
import { dataRanges, type ByteRange, readAt } from "./content.ts";
import { treeEntryDetailsSchema, type TreeEntry, numberOrBigintSchema } from "./entry.ts";

export const blockBytes = 64 * 1024;
/** Larger files are split into several parts. */
export const fileChunkBytesMax = 256 * 1024 * 1024;

/** An entry other than a regular file has a single empty part. */
const fileChunkSchema = v.object({
  path: v.string(),
  mode: v.number(),
  start: v.number(),
  end: v.number(),
  /** Eight bytes per block of the range. */
  digests: bytesSchema,
});
export type FileChunk = Infer<typeof fileChunkSchema>;

const transferRequestSchema = v.variant("type", [
  v.object({ type: v.literal("entries") }),
  v.object({ type: v.literal("parts"), parts: v.array(fileChunkSchema), seed: v.number(), isLive: v.boolean() }),
]);
export type TransferRequest = Infer<typeof transferRequestSchema>;

const transferMessageSchema = v.variant("type", [
  v.object({ type: v.literal("entries"), entries: v.array(opaqueObject<TreeEntry>()) }),
  /** The block at `start` consists of `pieces`, with holes between them. */
  v.object({ type: v.literal("block"), start: v.number(), pieces: v.array(v.tuple([v.number(), bytesSchema])) }),
  /** `digest` covers all blocks of the part, as the sender read them. */
  v.object({ type: v.literal("partEnd"), details: treeEntryDetailsSchema, digest: numberOrBigintSchema<bigint>() }),
  v.object({ type: v.literal("gone") }),
  v.object({ type: v.literal("error"), message: v.string() }),
  v.object({ type: v.literal("end") }),
]);
export type TransferMessage = Infer<typeof transferMessageSchema>;

export const transferRequestFormat = new PackedFormat<TransferRequest>(
  "request for a volume",
  formatVersions.volumeTransfer,
  transferRequestSchema,
);
const messageFormat = new PackedFormat<TransferMessage>(
  "part of a volume",
  formatVersions.volumeTransfer,
  transferMessageSchema,
);

const lengthBytes = 4;
const messageBytesMax = 16 * 1024 * 1024;

export function encodeTransferMessage(message: TransferMessage): Uint8Array {
  const packed = messageFormat.pack(message);
  const framed = Buffer.allocUnsafe(lengthBytes + packed.length);
  framed.writeUInt32LE(packed.length);
  framed.set(packed, lengthBytes);
  return framed;
}

/** Yields the messages before `end`. Throws if the sender reports an error or the response is truncated. */
export async function* decodeTransferMessages(answer: ReadableStream<Uint8Array>): AsyncGenerator<TransferMessage> {
  const reader = createByteReader(answer);
  try {
    for (;;) {
      const head = await reader.read(lengthBytes);
      const length = head && Buffer.from(head).readUInt32LE();
      if (length !== undefined && length > messageBytesMax)
        throw new Error(`the other node sent a message of ${length} bytes`);
      const packed = length === undefined ? undefined : await reader.read(length);
      if (packed === undefined) throw new Error("the connection to the other node was closed");
      const message = messageFormat.unpack(packed);
      if (message.type === "end") return;
      if (message.type === "error") throw new Error(`the other node cannot read the volume: ${message.message}`);
      yield message;
    }
  } finally {
    await reader.cancel();
  }
}

/** The block digests of one part. A random seed keeps a tenant from crafting collisions. */
export class BlockDigests {
  readonly #range: ByteRange;
  readonly #seed: bigint;
  readonly #digests: BigUint64Array;
  static readonly #block = Buffer.alloc(blockBytes);

  /** All blocks begin as holes. */
  constructor(range: ByteRange, seed: number) {
    this.#range = range;
    this.#seed = BigInt(seed);
    this.#digests = new BigUint64Array(Math.ceil((range.end - range.start) / blockBytes));
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.#digests.buffer);
  }

  get total(): bigint {
    return Bun.hash.xxHash3(this.bytes, this.#seed);
  }

  rangeOf(index: number): ByteRange {
    const start = this.#range.start + index * blockBytes;
    return { start, end: Math.min(start + blockBytes, this.#range.end) };
  }

  indexOf(position: number): number {
    return Math.floor((position - this.#range.start) / blockBytes);
  }

  at(index: number): bigint | undefined {
    return this.#digests[index];
  }

  /** Yields the indexes of the blocks that are not entirely holes. */
  *indexesWithData(fd: number): Generator<number> {
    let next = 0;
    for (const { start, end } of dataRanges(fd, this.#range)) {
      for (next = Math.max(next, this.indexOf(start)); next <= this.indexOf(end - 1); next++) yield next;
    }
  }

  /** Reads a block and records its digest. The result is only valid until the next call. */
  read(fd: number, index: number): Uint8Array {
    const { start, end } = this.rangeOf(index);
    const block = BlockDigests.#block.subarray(0, end - start);
    readAt(fd, block, start);
    this.#digests[index] = block.equals(zeros.subarray(0, block.length)) ? 0n : Bun.hash.xxHash3(block, this.#seed);
    return block;
  }
}

/** A block of zeros has the digest 0, like a hole. */
const zeros = Buffer.alloc(blockBytes);
