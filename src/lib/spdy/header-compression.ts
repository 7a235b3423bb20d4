/**
 * SPDY/3.1 header compression: one zlib stream per direction, with a preset dictionary and a sync flush after each
 * header block. Uses fflate, because a frame must be decoded on arrival and the runtimes' zlib streams are
 * asynchronous.
 */
import { Unzlib, Zlib } from "fflate";
import { concatBytes } from "#lib/base/index.ts";
import { spdyDictionary } from "./dictionary.ts";

/** Compresses or decompresses one direction's blocks. Must be called in stream order. */
export type HeaderBlockCodec = (block: Uint8Array) => Uint8Array;

/** Applies both before and after decompression. kubectl's header blocks are under 1 KiB. */
const blockBytesMax = 4 * 1024;

/** The returned codec throws if a block is too large or corrupt. */
export function createDecompressor(): HeaderBlockCodec {
  let parts: Uint8Array[] = [];
  const stream = new Unzlib({ dictionary: spdyDictionary }, (bytes) => void parts.push(bytes));
  return (block) => {
    stream.push(checked(block));
    const inflated = concatBytes(parts);
    parts = [];
    return checked(inflated);
  };
}

function checked(block: Uint8Array): Uint8Array {
  if (block.length > blockBytesMax) throw new RangeError("the headers of a SPDY frame are too large");
  return block;
}

export function createCompressor(): HeaderBlockCodec {
  let parts: Uint8Array[] = [];
  const stream = new Zlib({ dictionary: spdyDictionary, level: 1 }, (bytes) => void parts.push(bytes));
  return (block) => {
    parts = [];
    stream.push(block);
    // Without a sync flush's empty block, Go's decompressor mistakes the end of the frame for the end of the stream.
    stream.flush(true);
    return concatBytes(parts);
  };
}
