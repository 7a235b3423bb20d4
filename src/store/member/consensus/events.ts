/** Events that consensus reports to the member. */
import type { Configuration, LostEntryRange, Message } from "#store/raft/index.ts";
import type { ProposalOrigin } from "./sessions.ts";

export interface CommittedEntry {
  readonly index: number;
  readonly term: number;
  /** Empty for the first entry of a term and for configuration changes. */
  readonly data: Uint8Array;
  readonly configuration: Configuration | undefined;
  /** Identifies duplicates of a proposal. Undefined if there can be none. */
  readonly origin: ProposalOrigin | undefined;
  /** This member's ID for the proposal. 0 for other members' proposals and for abandoned ones. */
  readonly proposal: number;
}

export type ProposalErrorReason = "NotLeader" | "NoSpace";

export interface ConsensusEvents {
  readonly onCommitted: (entries: readonly CommittedEntry[]) => void;
  /** State applied up to `index` may be read. `index` is undefined if no quorum confirmed the read in time. */
  readonly onRead: (read: number, index: number | undefined) => void;
  /** These proposals are in no log and never will be. */
  readonly onRefused: (proposals: readonly number[], reason: ProposalErrorReason) => void;
  /** The outcome of these proposals is unknown. */
  readonly onLost: (proposals: readonly number[], reason: string) => void;
  /** The leader changed, or is unknown now. */
  readonly onLeader: (isLeader: boolean, term: number) => void;
  /** A member's disk has lost entries that it had acknowledged. The leader resends them. */
  readonly onEntriesLost: (loss: LostEntryRange) => void;
  /** A new configuration is in effect, whether or not it is committed. */
  readonly onConfiguration: (configuration: Configuration) => void;
  /** Another member needs a newer snapshot than the latest one. */
  readonly onSnapshotWanted: () => void;
  /** The receiver must call `snapshotSent` afterwards. */
  readonly onSendSnapshot: (message: Message & { readonly type: "snapshot" }) => void;
  /** The log failed. Consensus has stopped, and the process must exit. */
  readonly onFatal: (error: unknown) => void;
}
