import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Message } from "#store/raft/index.ts";
import { decodePeerMessage, encodePeerMessage } from "./peer-codec.ts";
import type { PeerMessage } from "./peer-codec.ts";

const number = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const data = fc.uint8Array({ maxLength: 40 });
const ids = fc.array(fc.integer({ min: 1, max: 9 }), { maxLength: 4 });
const configuration = fc.record(
  {
    voters: fc.array(ids, { minLength: 1, maxLength: 2 }),
    learners: ids,
    addresses: fc.dictionary(fc.constantFrom("1", "2"), fc.string({ unit: "grapheme" })),
  },
  { requiredKeys: ["voters", "learners"], noNullPrototype: true },
);
const content = fc.oneof(
  data.map((bytes) => ({ data: bytes })),
  configuration.map((value) => ({ data: new Uint8Array(0), configuration: value })),
);
const term = fc.nat({ max: 2 ** 40 });

const body = fc.oneof(
  fc.record({
    type: fc.constant("vote" as const),
    isPreVote: fc.boolean(),
    isTransfer: fc.boolean(),
    lastIndex: number,
    lastTerm: number,
  }),
  fc.record({ type: fc.constant("voteResponse" as const), isPreVote: fc.boolean(), granted: fc.boolean() }),
  fc
    .record({ previousIndex: fc.nat(), previousTerm: number, commit: number, list: fc.array(fc.tuple(term, content)) })
    .map(({ list, ...rest }) => ({
      type: "append" as const,
      ...rest,
      entries: list.map(([of, what], i) => ({ index: rest.previousIndex + 1 + i, term: of, ...what })),
    })),
  fc.record({ type: fc.constant("appendResponse" as const), rejected: fc.constant(false as const), index: number }),
  fc.record({
    type: fc.constant("appendResponse" as const),
    rejected: fc.constant(true as const),
    index: number,
    hintIndex: number,
    hintTerm: number,
  }),
  fc.record({ type: fc.constant("commit" as const), commit: number }),
  fc.record({ type: fc.constant("heartbeat" as const), commit: number, readRound: number }),
  fc.record({ type: fc.constant("heartbeatResponse" as const), readRound: number }),
  fc.record({
    type: fc.constant("snapshot" as const),
    snapshot: fc.record({ index: number, term: number, configuration }),
  }),
  fc.record({ type: fc.constant("timeoutNow" as const) }),
  fc.record({ type: fc.constant("propose" as const), data: fc.array(data) }),
  fc.record({ type: fc.constant("readIndex" as const), context: number }),
  fc.record({ type: fc.constant("readIndexResponse" as const), context: number, index: number }),
  fc.record({ type: fc.constant("recovery" as const), context: number }),
  fc.record({
    type: fc.constant("recoveryResponse" as const),
    context: number,
    lastIndex: number,
    lastTerm: number,
    match: number,
  }),
  fc.record({ type: fc.constant("lost" as const), first: number, last: number }),
);
const message = fc
  .tuple(fc.record({ from: number, to: number, term: number }), body)
  .map(([envelope, rest]): Message => ({ ...envelope, ...rest }));
const peerMessage: fc.Arbitrary<PeerMessage> = fc.oneof(
  { weight: 20, arbitrary: message.map((of) => ({ type: "raft" as const, message: of })) },
  fc.record({ type: fc.constant("keepAlive" as const), request: number, lease: number }),
  fc.record({ type: fc.constant("keptAlive" as const), request: number, ttlSeconds: number }),
  fc.record({ type: fc.constant("removed" as const) }),
  fc.record({ type: fc.constant("askFollowers" as const), request: number }),
  fc.record({
    type: fc.constant("followers" as const),
    request: number,
    committed: number,
    followers: fc.array(fc.record({ member: number, match: number, isActive: fc.boolean() })),
  }),
);

test("every peer message round-trips", async () => {
  await fc.assert(
    fc.property(peerMessage, (sent) => {
      expect(decodePeerMessage(encodePeerMessage(sent))).toEqual(sent);
    }),
    { numRuns: 1_000 },
  );
});

test("a truncated message is rejected, and an unknown kind is ignored", async () => {
  await fc.assert(
    fc.property(message, fc.nat({ max: 200 }), (of, cut) => {
      const bytes = encodePeerMessage({ type: "raft", message: of });
      fc.pre(cut > 0 && cut < bytes.length);
      expect(() => decodePeerMessage(bytes.subarray(0, bytes.length - cut))).toThrow();
    }),
  );
  expect(decodePeerMessage(Uint8Array.of(99, 1, 2))).toBeUndefined();
});
