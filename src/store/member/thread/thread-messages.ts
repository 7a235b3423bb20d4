/** Messages between the member's thread and the consensus thread. Delivery is ordered and reliable. */
import type {
  Configuration,
  FollowerStatus,
  LostEntryRange,
  MemberId,
  Membership,
  SnapshotMeta,
} from "#store/raft/index.ts";
import type { ProposalErrorReason } from "../consensus/events.ts";
import type {
  ConsensusInitialState,
  ConsensusStatus,
  MemberMessage,
  SnapshotMessage,
} from "../consensus/consensus-host.ts";
import type { AcceptedWrites } from "../consensus/log-writer.ts";
import { DiskError } from "../log/disk.ts";
import type { DiskErrorType } from "../log/disk.ts";
import { CorruptionError } from "../log/identity.ts";
import type { PeerTls } from "../peers/peer-connection.ts";

/** One end of the channel. Buffers in `transfer` must not be used after `post`. */
export interface ThreadPort {
  post(message: ThreadMessage, transfer?: readonly ArrayBuffer[]): void;
  onMessage: (message: ThreadMessage) => void;
}

/** Requests. The response carries the same ID. */
export type ThreadCall =
  | { readonly type: "open" }
  | { readonly type: "start"; readonly start: ConsensusInitialState }
  | { readonly type: "changeMembership"; readonly target: Membership }
  | { readonly type: "offerSnapshot"; readonly from: MemberId; readonly message: SnapshotMessage }
  | { readonly type: "logFiles" }
  | { readonly type: "rotateLog" }
  | { readonly type: "close" }
  | { readonly type: "abandon" }
  | { readonly type: "lag" }
  | { readonly type: "traffic" }
  // These calls go to the member.
  | { readonly type: "ping" }
  | { readonly type: "install"; readonly meta: SnapshotMeta }
  | { readonly type: "takeSnapshot"; readonly from: MemberId; readonly stream: number }
  | { readonly type: "openSnapshot"; readonly message: SnapshotMessage };

export type ThreadMessage =
  | { readonly type: "call"; readonly id: number; readonly call: ThreadCall }
  | { readonly type: "answer"; readonly id: number; readonly value?: unknown; readonly error?: SerializedThreadError }
  | StreamMessage
  // These messages go to the consensus.
  /** `freeSlot` must be called after reading. */
  | { readonly type: "proposals"; readonly bytes: Uint8Array }
  | { readonly type: "read"; readonly read: number }
  | { readonly type: "transferLeadership"; readonly to: MemberId }
  | { readonly type: "snapshotTaken"; readonly meta: SnapshotMeta }
  | { readonly type: "send"; readonly to: MemberId; readonly message: MemberMessage }
  | { readonly type: "reload"; readonly tls: PeerTls }
  | { readonly type: "expectPeers" }
  | { readonly type: "setAlternatives"; readonly addresses: ReadonlyMap<MemberId, string> }
  // These messages go to the member.
  | { readonly type: "events"; readonly status: ThreadStatus; readonly events: readonly ThreadEvent[] }
  | { readonly type: "fatal"; readonly error: SerializedThreadError };

export type ThreadEvent =
  | { readonly type: "committed"; readonly bytes: Uint8Array }
  | { readonly type: "read"; readonly read: number; readonly index: number | undefined }
  | { readonly type: "refused"; readonly proposals: readonly number[]; readonly reason: ProposalErrorReason }
  | { readonly type: "lost"; readonly proposals: readonly number[]; readonly why: string }
  | { readonly type: "leader"; readonly isLeader: boolean; readonly term: number }
  | { readonly type: "configuration"; readonly configuration: Configuration }
  | { readonly type: "snapshotWanted" }
  | { readonly type: "entriesLost"; readonly loss: LostEntryRange }
  | { readonly type: "message"; readonly from: MemberId; readonly message: MemberMessage };

/** `configuration` is sent only when it changes, and `followers` only periodically. */
export interface ThreadStatus extends Omit<ConsensusStatus, "configuration" | "followers"> {
  readonly configuration: Configuration | undefined;
  readonly followers: readonly FollowerStatus[] | undefined;
  readonly isLeader: boolean;
  readonly isSoleVoter: boolean;
  readonly acceptedWrites: AcceptedWrites;
  readonly logBytes: number;
  /** Number of `snapshotTaken` messages that the consensus thread has received. */
  readonly snapshotsTaken: number;
}

/** Messages for a pull-based stream of chunks between the threads. */
export type StreamMessage =
  | { readonly type: "pull" | "stop"; readonly stream: number }
  /** A `piece` with neither bytes nor an error ends the stream. */
  | {
      readonly type: "piece";
      readonly stream: number;
      readonly bytes?: Uint8Array;
      readonly error?: SerializedThreadError;
    };

/** A serialized error. Structured cloning would lose the error's class. */
export interface SerializedThreadError {
  readonly name: string;
  readonly message: string;
  readonly stack: string | undefined;
  readonly type: DiskErrorType | undefined;
}

export function serializeThreadError(error: unknown): SerializedThreadError {
  if (!(error instanceof Error)) return { name: "Error", message: String(error), stack: undefined, type: undefined };
  const { name, message, stack } = error;
  return { name, message, stack, type: error instanceof DiskError ? error.type : undefined };
}

export function deserializeThreadError({ name, message, stack, type }: SerializedThreadError): Error {
  if (type !== undefined) return new DiskError(type, message);
  if (name === "CorruptionError") return new CorruptionError(message);
  const error = new Error(message);
  if (stack !== undefined) error.stack = stack;
  return error;
}
