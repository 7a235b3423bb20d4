/**
 * zlib as SPDY/3.1 uses it for headers: one stream for each direction of a connection, a preset dictionary, and a sync
 * flush after each header block. fflate, because a frame must be decoded when it arrives, and the runtimes offer zlib
 * streams only asynchronously.
 */
import { Unzlib, Zlib } from "fflate";
import { concatBytes } from "#lib/base/index.ts";
import { spdyDictionary } from "./dictionary.ts";

/** Translates the blocks of one direction, in the order of the stream. */
export type BlockCodec = (block: Uint8Array) => Uint8Array;

/** The limit holds before and after inflation. Header blocks of kubectl are below 1 KiB. */
const blockBytesMax = 4 * 1024;

/** Throws for a block that is too large or damaged. */
export function createDecompressor(): BlockCodec {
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

export function createCompressor(): BlockCodec {
  let parts: Uint8Array[] = [];
  const stream = new Zlib({ dictionary: spdyDictionary, level: 1 }, (bytes) => void parts.push(bytes));
  return (block) => {
    parts = [];
    stream.push(block);
    // Without the empty block of a sync flush, Go's decompressor takes the end of the frame for the end of the stream.
    stream.flush(true);
    return concatBytes(parts);
  };
}
