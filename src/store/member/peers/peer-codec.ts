/**
 * Binary encoding of peer messages, version 1. Unknown kinds are ignored, so that a newer member can send new kinds to
 * older members. A kind whose meaning changes gets a new number.
 */
import { unreachable } from "#lib/base/index.ts";
import type { Entry, FollowerStatus, Message } from "#store/raft/index.ts";
import { ByteReader, ByteWriter, FormatError } from "../bytes.ts";
import type { StateDigest } from "../corruption-checker.ts";
import { decodeConfiguration, encodeConfiguration } from "../log/wal.ts";

export type PeerMessage =
  | { readonly type: "raft"; readonly message: Message }
  /** Asks the leader to keep a lease alive. */
  | { readonly type: "keepAlive"; readonly request: number; readonly lease: number }
  /** Asks the leader for a lease's remaining TTL. */
  | { readonly type: "timeToLive"; readonly request: number; readonly lease: number }
  /** Response to either lease request, sent only by a leader. `ttlSeconds` is 0 if the lease does not exist. */
  | { readonly type: "keptAlive"; readonly request: number; readonly ttlSeconds: number }
  | { readonly type: "askFollowers"; readonly request: number }
  /** Response to `askFollowers`, sent only by a leader. */
  | {
      readonly type: "followers";
      readonly request: number;
      readonly committed: number;
      readonly followers: readonly FollowerStatus[];
    }
  /** See corruption-checker.ts. */
  | StateDigest
  /** Sent by the leader to a member that may not know that it was removed. */
  | { readonly type: "removed" };

const kinds = [
  "raft",
  "keepAlive",
  "keptAlive",
  "removed",
  "timeToLive",
  "state",
  "diverged",
  "askFollowers",
  "followers",
] as const;

const messageTypes = [
  "vote",
  "voteResponse",
  "append",
  "appendResponse",
  "heartbeat",
  "heartbeatResponse",
  "snapshot",
  "timeoutNow",
  "propose",
  "readIndex",
  "readIndexResponse",
  "commit",
  "recovery",
  "recoveryResponse",
  "lost",
] as const;

const scratch = new ByteWriter(64 * 1024);
const noData = new Uint8Array(0);

export function encodePeerMessage(peerMessage: PeerMessage): Uint8Array {
  scratch.clear();
  scratch.byte(kinds.indexOf(peerMessage.type));
  switch (peerMessage.type) {
    case "raft":
      writeMessage(scratch, peerMessage.message);
      break;
    case "keepAlive":
    case "timeToLive":
      scratch.integer(peerMessage.request);
      scratch.integer(peerMessage.lease);
      break;
    case "keptAlive":
      scratch.integer(peerMessage.request);
      scratch.integer(peerMessage.ttlSeconds);
      break;
    case "askFollowers":
      scratch.integer(peerMessage.request);
      break;
    case "followers":
      scratch.integer(peerMessage.request);
      scratch.integer(peerMessage.committed);
      scratch.integer(peerMessage.followers.length);
      for (const { member, match, isActive } of peerMessage.followers) {
        scratch.integer(member);
        scratch.integer(match);
        scratch.byte(Number(isActive));
      }
      break;
    case "removed":
      break;
    case "state":
    case "diverged":
      scratch.integer(peerMessage.index);
      scratch.integer(peerMessage.digest);
      break;
    default:
      unreachable(peerMessage);
  }
  return scratch.take();
}

/**
 * Returns undefined for an unknown kind, which a newer version may send. The caller must not modify `bytes` afterwards.
 */
export function decodePeerMessage(bytes: Uint8Array): PeerMessage | undefined {
  const reader = new ByteReader(bytes);
  const type = kinds[reader.byte()];
  switch (type) {
    case "raft":
      return { type: "raft", message: readMessage(reader) };
    case "keepAlive":
    case "timeToLive":
      return { type, request: reader.integer(), lease: reader.integer() };
    case "keptAlive":
      return { type, request: reader.integer(), ttlSeconds: reader.integer() };
    case "askFollowers":
      return { type, request: reader.integer() };
    case "followers":
      return { type, request: reader.integer(), committed: reader.integer(), followers: readFollowers(reader) };
    case "removed":
      return { type };
    case "state":
    case "diverged":
      return { type, index: reader.integer(), digest: reader.integer() };
    case undefined:
      return undefined;
    default:
      return unreachable(type);
  }
}

function readFollowers(reader: ByteReader): readonly FollowerStatus[] {
  return Array.from({ length: reader.integer() }, () => {
    return { member: reader.integer(), match: reader.integer(), isActive: reader.byte() === 1 };
  });
}

function writeMessage(writer: ByteWriter, message: Message): void {
  writer.byte(messageTypes.indexOf(message.type));
  writer.integer(message.from);
  writer.integer(message.to);
  writer.integer(message.term);
  switch (message.type) {
    case "vote":
      writer.byte(Number(message.isPreVote) | (Number(message.isTransfer) << 1));
      writer.integer(message.lastIndex);
      writer.integer(message.lastTerm);
      break;
    case "voteResponse":
      writer.byte(Number(message.isPreVote) | (Number(message.granted) << 1));
      break;
    case "append":
      writer.integer(message.previousIndex);
      writer.integer(message.previousTerm);
      writer.integer(message.commit);
      writer.integer(message.entries.length);
      for (const entry of message.entries) writeEntry(writer, entry);
      break;
    case "appendResponse":
      writer.byte(Number(message.rejected));
      writer.integer(message.index);
      if (!message.rejected) break;
      writer.integer(message.hintIndex);
      writer.integer(message.hintTerm);
      break;
    case "commit":
      writer.integer(message.commit);
      break;
    case "heartbeat":
      writer.integer(message.commit);
      writer.integer(message.readRound);
      break;
    case "heartbeatResponse":
      writer.integer(message.readRound);
      break;
    case "snapshot":
      writer.integer(message.snapshot.index);
      writer.integer(message.snapshot.term);
      writer.bytes(encodeConfiguration(message.snapshot.configuration));
      break;
    case "timeoutNow":
      break;
    case "propose":
      writer.integer(message.data.length);
      for (const item of message.data) writer.bytes(item);
      break;
    case "readIndex":
      writer.integer(message.context);
      break;
    case "readIndexResponse":
      writer.integer(message.context);
      writer.integer(message.index);
      break;
    case "recovery":
      writer.integer(message.context);
      break;
    case "recoveryResponse":
      writer.integer(message.context);
      writer.integer(message.lastIndex);
      writer.integer(message.lastTerm);
      writer.integer(message.match);
      break;
    case "lost":
      writer.integer(message.first);
      writer.integer(message.last);
      break;
    default:
      unreachable(message);
  }
}

function readMessage(reader: ByteReader): Message {
  const type = messageTypes[reader.byte()];
  const from = reader.integer();
  const to = reader.integer();
  const term = reader.integer();
  switch (type) {
    case "vote": {
      const flags = reader.byte();
      const isPreVote = (flags & 1) !== 0;
      const isTransfer = (flags & 2) !== 0;
      return { type, from, to, term, isPreVote, isTransfer, lastIndex: reader.integer(), lastTerm: reader.integer() };
    }
    case "voteResponse": {
      const flags = reader.byte();
      return { type, from, to, term, isPreVote: (flags & 1) !== 0, granted: (flags & 2) !== 0 };
    }
    case "append": {
      const previousIndex = reader.integer();
      const previousTerm = reader.integer();
      const commit = reader.integer();
      const count = reader.integer();
      const entries: Entry[] = [];
      for (let i = 0; i < count; i++) entries.push(readEntry(reader, previousIndex + 1 + i));
      return { type, from, to, term, previousIndex, previousTerm, entries, commit };
    }
    case "appendResponse": {
      const isRejected = reader.byte() !== 0;
      const index = reader.integer();
      if (!isRejected) return { type, from, to, term, rejected: false, index };
      const hintIndex = reader.integer();
      const hintTerm = reader.integer();
      return { type, from, to, term, rejected: true, index, hintIndex, hintTerm };
    }
    case "commit":
      return { type, from, to, term, commit: reader.integer() };
    case "heartbeat":
      return { type, from, to, term, commit: reader.integer(), readRound: reader.integer() };
    case "heartbeatResponse":
      return { type, from, to, term, readRound: reader.integer() };
    case "snapshot": {
      const index = reader.integer();
      const snapshot = { index, term: reader.integer(), configuration: decodeConfiguration(reader.view()) };
      return { type, from, to, term, snapshot };
    }
    case "timeoutNow":
      return { type, from, to, term };
    case "propose": {
      const data: Uint8Array[] = [];
      for (let count = reader.integer(); count > 0; count--) data.push(reader.bytes());
      return { type, from, to, term, data };
    }
    case "readIndex":
      return { type, from, to, term, context: reader.integer() };
    case "readIndexResponse":
      return { type, from, to, term, context: reader.integer(), index: reader.integer() };
    case "recovery":
      return { type, from, to, term, context: reader.integer() };
    case "recoveryResponse": {
      const context = reader.integer();
      const lastIndex = reader.integer();
      const lastTerm = reader.integer();
      return { type, from, to, term, context, lastIndex, lastTerm, match: reader.integer() };
    }
    case "lost":
      return { type, from, to, term, first: reader.integer(), last: reader.integer() };
    case undefined:
      throw new FormatError("unknown message type; is the peer running a newer version?");
    default:
      return unreachable(type);
  }
}

/** The lowest bit of the first number is set when the data is a configuration. */
function writeEntry(writer: ByteWriter, { term, data, configuration }: Entry): void {
  writer.integer(term * 2 + (configuration === undefined ? 0 : 1));
  writer.bytes(configuration === undefined ? data : encodeConfiguration(configuration));
}

function readEntry(reader: ByteReader, index: number): Entry {
  const head = reader.integer();
  const term = Math.floor(head / 2);
  const data = reader.bytes();
  if (head % 2 === 0) return { index, term, data };
  return { index, term, data: noData, configuration: decodeConfiguration(data) };
}
