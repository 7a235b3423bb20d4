import { expect, spyOn, test } from "bun:test";
import { createTestWorld, seededRandom } from "#test/conformance/storage/harness.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { Message } from "#store/raft/index.ts";
import { FaultyDisk } from "../log/faulty-disk.ts";
import { openMember } from "../open-member.ts";
import type { MemberOptions } from "../member.ts";
import { encodeProposalEnvelope, decodeProposalEnvelope } from "./envelope.ts";
import { LocalConsensus } from "./local-consensus.ts";
import { decodePeerMessage, encodePeerMessage } from "../peers/peer-codec.ts";
import type { PeerMessage } from "../peers/peer-codec.ts";
import type { PeerHandler, PeerTransport } from "../peers/peer-transport.ts";

test("a vote request during the first WAL write after startup is answered after that write", async () => {
  const initialMembers = { voters: [[1, 2, 3]], learners: [] };
  const answered = Promise.withResolvers<PeerMessage | undefined>();
  const ask = (handler: PeerHandler): void => {
    const message = { type: "vote", from: 2, to: 1, term: 9, lastIndex: 5, lastTerm: 8 } as const;
    const vote = { ...message, isPreVote: false, isTransfer: false };
    handler.onMessage(2, encodePeerMessage({ type: "raft", message: vote }));
  };
  const peers: PeerTransport = {
    // The vote request arrives as soon as the handler is registered.
    start: (handler) => queueMicrotask(() => ask(handler)),
    setPeers: () => {},
    send: (_to, bytes) => answered.resolve(decodePeerMessage(bytes)),
    sendSnapshot: () => Promise.reject(new Error("none is asked for")),
    close: () => Promise.resolve(),
  };
  const member = await openMember({
    world: createTestWorld(),
    disk: new FaultyDisk({ random: seededRandom(1) }),
    directory: "data",
    peers,
    origin: { clusterId: "test", memberId: 1, initialMembers },
    onFatal: (error) => answered.reject(error),
  });
  expect(await answered.promise).toMatchObject({ message: { type: "voteResponse", granted: true, term: 9 } });
  await member.close();
});

test("no proposal is sent before the member's run number (incarnation) is durable", async () => {
  const initialMembers = { voters: [[1, 2, 3]], learners: [] };
  const sent: string[] = [];
  const isProposed = Promise.withResolvers<void>();
  const isSlow = Promise.withResolvers<void>();
  const goOn = Promise.withResolvers<void>();
  let delay = (_operation: string): Promise<void> => Promise.resolve();
  const disk = new FaultyDisk({ random: seededRandom(1), delay: (operation) => delay(operation) });
  const peers: PeerTransport = {
    start: (handler) => {
      delay = (operation) => {
        isSlow.resolve();
        return operation === "sync" ? goOn.promise : Promise.resolve();
      };
      const message = { type: "heartbeat", from: 2, to: 1, term: 9, commit: 1, readRound: 0 } as const;
      queueMicrotask(() => handler.onMessage(2, encodePeerMessage({ type: "raft", message })));
    },
    setPeers: () => {},
    send: (_to, bytes) => {
      const said = decodePeerMessage(bytes);
      if (said?.type !== "raft") return;
      sent.push(said.message.type);
      if (said.message.type === "propose") isProposed.resolve();
    },
    sendSnapshot: () => Promise.reject(new Error("none is asked for")),
    close: () => Promise.resolve(),
  };
  const options: MemberOptions = {
    world: createTestWorld(),
    disk,
    directory: "data",
    origin: { clusterId: "test", memberId: 1, initialMembers },
    onFatal: (error) => isProposed.reject(error),
  };
  await (await openMember(options)).close();
  const member = await openMember({ ...options, peers });
  const put = { type: "put", key: "k", value: new Uint8Array(0) } as const;
  const written = member.storage.txn({ compare: [], success: [put], failure: [] });
  await isSlow.promise;
  for (let turns = 0; turns < 100; turns++) await Promise.resolve();
  expect(sent).toContain("heartbeatResponse");
  expect(sent).not.toContain("propose");
  goOn.resolve();
  await isProposed.promise;
  await Promise.all([member.close(), expect(written).rejects.toMatchObject({ type: "OutcomeUnknown" })]);
});

test("requests forwarded to peers complete after those peers are removed", async () => {
  const world = createFakeWorld();
  const initialMembers = { voters: [[1, 2]], learners: [] };
  const failures: unknown[] = [];
  let handler!: PeerHandler;
  const tell = (message: Extract<Message, { readonly type: "append" | "heartbeat" }>): void =>
    handler.onMessage(2, encodePeerMessage({ type: "raft", message }));
  const peers: PeerTransport = {
    start: (given) => {
      handler = given;
    },
    setPeers: () => {},
    send: () => {},
    sendSnapshot: () => Promise.reject(new Error("none is asked for")),
    close: () => Promise.resolve(),
  };
  const member = await openMember({
    world,
    disk: new FaultyDisk({ random: seededRandom(1) }),
    directory: "data",
    peers,
    origin: { clusterId: "test", memberId: 1, initialMembers },
    onFatal: (error) => failures.push(error),
  });
  const envelope = { from: 2, to: 1, term: 9 } as const;
  tell({ ...envelope, type: "heartbeat", commit: 1, readRound: 0 });
  await world.settle();
  const put = { type: "put", key: "k", value: new Uint8Array(0) } as const;
  const written = member.storage.txn({ compare: [], success: [put], failure: [] });
  const read = member.storage.range({ key: "k" });
  await world.settle();
  const entry = { index: 2, term: 9, data: new Uint8Array(0), configuration: { voters: [[1]], learners: [] } };
  tell({ ...envelope, type: "append", previousIndex: 1, previousTerm: 1, entries: [entry], commit: 2 });
  await world.advance(3_000);
  expect(await written).toMatchObject({ revision: 2 });
  expect(await read).toMatchObject({ count: 1 });
  expect(failures).toEqual([]);
  await member.close();
});

test("a single member skips ReadIndex until it proposes adding a peer", async () => {
  const world = createFakeWorld();
  const readIndex = spyOn(LocalConsensus.prototype, "readIndex");
  const peers: PeerTransport = {
    start: () => {},
    setPeers: () => {},
    send: () => {},
    sendSnapshot: () => Promise.reject(new Error("none is asked for")),
    close: () => Promise.resolve(),
  };
  const disk = new FaultyDisk({ random: seededRandom(1) });
  const member = await openMember({
    world,
    disk,
    directory: "data",
    peers,
    onFatal: (error) => expect(error).toBeUndefined(),
  });
  const asksOfRead = async (): Promise<number> => {
    readIndex.mockClear();
    await member.storage.range({ key: "k" });
    return readIndex.mock.calls.length;
  };
  await asksOfRead();
  expect(await asksOfRead()).toBe(0);
  void member.changeMembership({ voters: [member.status().memberId], learners: [2] });
  expect([await asksOfRead(), await asksOfRead()]).toEqual([1, 1]);
  readIndex.mockRestore();
  await member.close();
});

test("a write completes even if the disk has lost an earlier, higher run number (incarnation)", async () => {
  const world = createFakeWorld();
  const proposed: Uint8Array[] = [];
  let handler!: PeerHandler;
  const append = (index: number, data: Uint8Array): void => {
    const previous =
      index === 2 ? { previousIndex: 1, previousTerm: 1 } : { previousIndex: index - 1, previousTerm: 9 };
    const message = { type: "append", from: 2, to: 1, term: 9, ...previous, commit: index } as const;
    const entries = [{ index, term: 9, data }];
    handler.onMessage(2, encodePeerMessage({ type: "raft", message: { ...message, entries } }));
  };
  const peers: PeerTransport = {
    start: (given) => {
      handler = given;
    },
    setPeers: () => {},
    send: (_to, bytes) => {
      const said = decodePeerMessage(bytes);
      if (said?.type === "raft" && said.message.type === "propose") proposed.push(...said.message.data);
    },
    sendSnapshot: () => Promise.reject(new Error("none is asked for")),
    close: () => Promise.resolve(),
  };
  const failures: unknown[] = [];
  const member = await openMember({
    world,
    disk: new FaultyDisk({ random: seededRandom(1) }),
    directory: "data",
    peers,
    origin: { clusterId: "test", memberId: 1, initialMembers: { voters: [[1, 2, 3]], learners: [] } },
    onFatal: (error) => failures.push(error),
  });
  append(2, new Uint8Array(0));
  await world.settle();
  const put = { type: "put", key: "k", value: new Uint8Array(1) } as const;
  const written = member.storage.txn({ compare: [], success: [put], failure: [] });
  await world.settle();
  const first = proposed.at(-1)!;
  const { origin, data } = decodeProposalEnvelope(first);
  append(3, encodeProposalEnvelope({ ...origin!, run: origin!.run + 1_000 }, data));
  append(4, first);
  await world.settle();
  append(5, proposed.at(-1)!);
  await world.settle();
  expect(await written).toMatchObject({ revision: 3 });
  expect(failures).toEqual([]);
  await member.close();
});
