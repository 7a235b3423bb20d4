/** What the consensus reports to the member. */
import type { Configuration, Loss, Message } from "#store/raft/index.ts";
import type { Origin } from "./sessions.ts";

export interface CommittedEntry {
  readonly index: number;
  readonly term: number;
  /** `data` is empty for the first entry of a term, and for one that changes the configuration. */
  readonly data: Uint8Array;
  readonly configuration: Configuration | undefined;
  /** Identifies copies of one proposal; undefined when there can be none. */
  readonly origin: Origin | undefined;
  /**
   * `proposal` is the id under which this member proposed it, or 0 for proposals of others and for those that were
   * given up.
   */
  readonly proposal: number;
}

export type RefusalReason = "NotLeader" | "NoSpace";

export interface ConsensusEvents {
  readonly onCommitted: (entries: readonly CommittedEntry[]) => void;
  /** State applied up to `index` may be read. `index` is undefined if no quorum confirmed the read in time. */
  readonly onRead: (read: number, index: number | undefined) => void;
  /** These proposals are in no log and never will be. */
  readonly onRefused: (proposals: readonly number[], reason: RefusalReason) => void;
  /** The outcome of these proposals is unknown. */
  readonly onLost: (proposals: readonly number[], reason: string) => void;
  /** The leader changed, or is unknown now. */
  readonly onLeader: (isLeader: boolean, term: number) => void;
  /** A disk has lost entries that its member had confirmed. The leader sends them again. */
  readonly onEntriesLost: (loss: Loss) => void;
  /** Another configuration is in force, committed or not. */
  readonly onConfiguration: (configuration: Configuration) => void;
  /** Another member needs a snapshot that is newer than the newest one. */
  readonly onSnapshotWanted: () => void;
  /** The receiver must call `snapshotSent` afterwards. */
  readonly onSendSnapshot: (message: Message & { readonly type: "snapshot" }) => void;
  /** The log failed. The consensus has stopped and the process must end. */
  readonly onFatal: (error: unknown) => void;
}
