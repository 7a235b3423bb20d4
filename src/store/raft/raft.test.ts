import { expect, test } from "bun:test";
import type { Entry, Message } from "./messages.ts";
import { Raft } from "./raft.ts";
import type { DurableState } from "./raft.ts";

const configuration = { voters: [[1, 2, 3]], learners: [] };
const entry = (index: number, term: number): Entry => ({ index, term, data: Uint8Array.of(index, term) });

function start(durable: Partial<DurableState> = {}): Raft {
  const options = {
    id: 1,
    electionTicks: 10,
    heartbeatTicks: 1,
    recoveryTicks: 50,
    random: () => 0,
    firstReadContext: 1,
    appendSizeMaxBytes: 1_000,
    uncommittedSizeMaxBytes: 10,
  };
  const hardState = { term: 1, vote: 0, commit: 0 };
  return new Raft(options, { hardState, snapshot: undefined, entries: [], configuration, ...durable });
}

/** Handles each Ready and confirms that it is durable. */
function settle(raft: Raft): Message[] {
  const messages: Message[] = [];
  while (raft.hasReady()) {
    const ready = raft.ready();
    messages.push(...ready.messages);
    if (ready.persist === undefined) continue;
    messages.push(...ready.persist.messages);
    raft.advance(ready.persist);
  }
  return messages;
}

test("a follower commits only up to the last appended entry, because later entries may be from another leader", () => {
  const raft = start({ entries: [entry(1, 1), entry(2, 1), entry(3, 1)] });
  const previous = { previousIndex: 1, previousTerm: 1 };
  raft.step({ type: "append", from: 2, to: 1, term: 2, ...previous, entries: [entry(2, 1)], commit: 3 });
  expect(raft.status().committed).toBe(2);
});

test("a vote is granted only once it is durable, and only once per term", () => {
  const raft = start();
  raft.step({ type: "vote", isPreVote: false, isTransfer: false, from: 2, to: 1, term: 2, lastIndex: 0, lastTerm: 0 });
  const ready = raft.ready();
  expect(ready.messages).toEqual([]);
  expect(ready.persist?.hardState).toEqual({ term: 2, vote: 2, commit: 0 });
  // During the write, messages that depend on it wait, and no other write begins.
  raft.step({ type: "vote", isPreVote: false, isTransfer: false, from: 3, to: 1, term: 2, lastIndex: 9, lastTerm: 1 });
  expect(raft.hasReady()).toBe(false);
  expect(ready.persist?.messages).toMatchObject([{ type: "voteResponse", to: 2, granted: true }]);
  raft.advance(ready.persist!);
  expect(settle(raft)).toMatchObject([{ type: "voteResponse", to: 3, granted: false }]);
});

test("a leader limits uncommitted bytes, but always accepts one proposal", () => {
  const raft = start({ configuration: { voters: [[1]], learners: [] } });
  raft.campaign();
  settle(raft);
  expect(raft.needsTicks).toBe(false);
  expect(raft.propose([new Uint8Array(100)])).toBe(2);
  expect(raft.propose([new Uint8Array(1)])).toBe("busy");
  settle(raft);
  expect(raft.propose([new Uint8Array(5)])).toBe(3);
  expect(raft.propose([new Uint8Array(5)])).toBe(4);
  expect(raft.propose([new Uint8Array(1)])).toBe("busy");
});

test("without a known leader, a follower rejects proposals and cannot confirm reads", () => {
  const raft = start();
  expect(raft.propose([new Uint8Array(1)])).toBe("notLeader");
  expect(raft.forward([new Uint8Array(1)])).toBe(false);
  const context = raft.readIndex();
  expect(raft.ready().readStates).toEqual([{ context, index: undefined }]);
});

test("inconsistent durable state is rejected", () => {
  const hardState = { term: 1, vote: 0, commit: 2 };
  expect(() => start({ hardState, entries: [entry(1, 1)] })).toThrow("committed entries are missing");
  expect(() => start({ entries: [entry(1, 5)] })).toThrow("ahead of the hard state");
  expect(() => start({ entries: [entry(2, 1)] })).toThrow("do not continue");
});
