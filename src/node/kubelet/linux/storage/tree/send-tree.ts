/** The sending side of a volume transfer. It is stateless, and never writes to the volume. */
import { errorMessage } from "#lib/base/index.ts";
import { dataRanges } from "./content.ts";
import { type TreeEntry, isSafeRelativePath } from "./entry.ts";
import { SourceTree } from "./source-tree.ts";
import {
  BlockDigests,
  encodeTransferMessage,
  fileChunkBytesMax,
  type FileChunk,
  transferRequestFormat,
  type TransferMessage,
} from "./transfer-format.ts";

const entriesPerMessage = 256;
const chunkBytes = 256 * 1024;
/**
 * Maximum buffering delay. Unchanged parts produce tiny messages, and the receiver must not time out waiting for a full
 * chunk.
 */
const chunkMsMax = 1_000;

/** Yields the response to a request. Never throws: an error is sent as the last message. */
export function* sendTree(path: string, packedRequest: Uint8Array): Generator<Uint8Array> {
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  let sentMs = performance.now();
  for (const message of answer(path, packedRequest)) {
    pending.push(encodeTransferMessage(message));
    pendingBytes += pending.at(-1)!.length;
    if (pendingBytes < chunkBytes && performance.now() - sentMs < chunkMsMax) continue;
    yield Buffer.concat(pending);
    pending = [];
    pendingBytes = 0;
    sentMs = performance.now();
  }
  yield Buffer.concat(pending);
}

function* answer(path: string, packedRequest: Uint8Array): Generator<TransferMessage> {
  try {
    const request = transferRequestFormat.unpack(packedRequest);
    using source = new SourceTree(path);
    if (request.type === "entries") yield* sendEntries(source);
    else for (const part of request.parts) yield* sendPart(source, part, request);
    yield { type: "end" };
  } catch (error) {
    yield { type: "error", message: errorMessage(error) };
  }
}

function* sendEntries(source: SourceTree): Generator<TransferMessage> {
  let entries: TreeEntry[] = [];
  for (const entry of source.entries()) {
    if (entries.push(entry) < entriesPerMessage) continue;
    yield { type: "entries", entries };
    entries = [];
  }
  yield { type: "entries", entries };
}

function* sendPart(
  source: SourceTree,
  part: FileChunk,
  { seed, isLive }: { readonly seed: number; readonly isLive: boolean },
): Generator<TransferMessage> {
  const length = part.end - part.start;
  if (!isSafeRelativePath(part.path) || !(part.start >= 0 && length >= 0 && length <= fileChunkBytesMax)) {
    throw new Error("the request specifies an invalid path or range");
  }
  using opened = source.open(part, { isLive });
  if (opened === undefined) return yield { type: "gone" };
  const { fd, details } = opened;
  const digests = new BlockDigests(part, seed);
  const present = new BigUint64Array(Uint8Array.from(part.digests).buffer);
  const withData = new Set(fd === undefined ? [] : digests.indexesWithData(fd));
  for (const [index, digest] of present.entries()) {
    const block = withData.has(index) ? digests.read(fd!, index) : undefined;
    if (digests.at(index) === digest) continue;
    const range = digests.rangeOf(index);
    const pieces = block === undefined ? [] : piecesOf(block, range.start, dataRanges(fd!, range));
    yield { type: "block", start: range.start, pieces };
  }
  yield { type: "partEnd", details, digest: digests.total };
}

function piecesOf(block: Uint8Array, blockStart: number, ranges: ReturnType<typeof dataRanges>) {
  return Array.from(ranges, ({ start, end }) => [start, block.subarray(start - blockStart, end - blockStart)] as const);
}
