/**
 * Streams a snapshot to another member: first the Raft message that announces it, then its payloads, each in a
 * checksummed frame. The receiver writes the file and builds the state concurrently.
 */
import type { Message } from "#store/raft/index.ts";
import { FormatError } from "../bytes.ts";
import { decodePeerMessage, encodePeerMessage } from "../peers/peer-codec.ts";
import { encodeSnapshotChunk, decodeSnapshotChunk, readSnapshotChunks, receiveSnapshot } from "./snapshot.ts";
import type { SnapshotDirectory, SnapshotTarget } from "./snapshot.ts";
import type { SnapshotContents } from "./snapshot-format.ts";

type SnapshotMessage = Message & { readonly type: "snapshot" };

export interface ReceivedSnapshot extends SnapshotContents {
  readonly sizeBytes: number;
  readonly message: SnapshotMessage;
}

export async function* sendSnapshotStream(
  from: SnapshotDirectory,
  message: SnapshotMessage,
): AsyncGenerator<Uint8Array> {
  yield encodeSnapshotChunk(encodePeerMessage({ type: "raft", message }), 0);
  yield* readSnapshotChunks(from, message.snapshot.index);
}

/** Resolves when the snapshot is durable. Rejects with FormatError, or with the error of the stream. */
export async function receiveSnapshotStream(
  target: SnapshotTarget,
  chunks: AsyncIterable<Uint8Array>,
): Promise<ReceivedSnapshot> {
  const iterator = chunks[Symbol.asyncIterator]();
  const first = await iterator.next();
  if (first.done === true) throw new FormatError("an empty snapshot");
  const announced = decodePeerMessage(decodeSnapshotChunk(first.value, 0));
  if (announced?.type !== "raft" || announced.message.type !== "snapshot") {
    throw new FormatError("a snapshot begins with its message");
  }
  const { message } = announced;
  const rest = { [Symbol.asyncIterator]: () => iterator };
  return { ...(await receiveSnapshot(target, message.snapshot.index, rest)), message };
}
