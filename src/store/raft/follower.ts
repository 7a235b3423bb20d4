/** Handles the leader's messages on a follower. Their term always equals `state.term` here. */
import type { Message } from "./messages.ts";
import { requestMatchIndex } from "./recovery.ts";
import { sendRaftMessage } from "./state.ts";
import type { RaftState } from "./state.ts";

type Append = Message & { readonly type: "append" };
type Heartbeat = Message & { readonly type: "heartbeat" };
type Snapshot = Message & { readonly type: "snapshot" };

export function handleAppend(state: RaftState, message: Append): void {
  const { log } = state;
  const { from, previousIndex, previousTerm, entries } = message;
  if (previousIndex < log.committed) {
    // A delayed message. Committed entries cannot conflict, so respond with the commit index.
    agree(state, log.committed);
    sendRaftMessage(state, from, { type: "appendResponse", rejected: false, index: log.committed });
    return;
  }
  if (!log.accept({ index: previousIndex, term: previousTerm }, entries)) {
    const hint = log.agreement(previousIndex, previousTerm);
    if (previousIndex > log.lastIndex && state.agreed === 0) requestMatchIndex(state, from);
    const body = { type: "appendResponse", rejected: true, index: previousIndex } as const;
    sendRaftMessage(state, from, { ...body, hintIndex: hint.index, hintTerm: hint.term });
    return;
  }
  // Commits only up to the last entry of this message: later entries may come from another leader (§5.3).
  const last = previousIndex + entries.length;
  agree(state, last);
  log.commitTo(Math.min(message.commit, last));
  sendRaftMessage(state, from, { type: "appendResponse", rejected: false, index: last });
}

/**
 * The leader sends a commit index that this member has acknowledged. If the member acknowledged it before a restart,
 * the disk may since have lost those entries or hold different entries. So commit only what was acknowledged since the
 * last start, and ask the leader to recheck this member's log.
 */
export function handleCommit(state: RaftState, { from, commit }: Pick<Heartbeat, "from" | "commit">): void {
  const agreed = Math.max(state.agreed, state.log.committed);
  state.log.commitTo(Math.min(commit, agreed));
  if (commit > agreed) requestMatchIndex(state, from);
}

export function handleHeartbeat(state: RaftState, message: Heartbeat): void {
  handleCommit(state, message);
  sendRaftMessage(state, message.from, { type: "heartbeatResponse", readRound: message.readRound });
}

export function handleSnapshot(state: RaftState, message: Snapshot): void {
  const { log } = state;
  const { snapshot } = message;
  agree(state, snapshot.index);
  if (snapshot.index <= log.committed || log.matches(snapshot)) {
    // The log has everything in the snapshot; at most the commit index is new.
    log.commitTo(snapshot.index);
    sendRaftMessage(state, message.from, { type: "appendResponse", rejected: false, index: log.committed });
    return;
  }
  log.reset(snapshot, snapshot.configuration);
  state.snapshot = snapshot;
  state.incomingSnapshot = snapshot;
  sendRaftMessage(state, message.from, { type: "appendResponse", rejected: false, index: snapshot.index });
}

function agree(state: RaftState, index: number): void {
  state.agreed = Math.max(state.agreed, index);
}
