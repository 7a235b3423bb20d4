import { describe, expect, test } from "bun:test";
import { createFakeWorld, type FakeWorld } from "#lib/base/fake-world.ts";
import {
  createMemoryStorage,
  txnAsLeader,
  StorageError,
  type LeaderKey,
  type MemoryStorage,
  type TxnRequest,
} from "#store/mvcc/index.ts";
import { leaderKeyName, type LeaderCallbacks, LeaseElection, RaftTermElection } from "./election.ts";

/** Records the callbacks. `leaderKey` is from the last election. */
class Recorder implements LeaderCallbacks {
  readonly calls: string[] = [];
  leaderKey: LeaderKey | undefined;

  onStartedLeading(leaderKey: LeaderKey): void {
    this.calls.push("started");
    this.leaderKey = leaderKey;
  }

  onStoppedLeading(): void {
    this.calls.push("stopped");
  }
}

const value = new TextEncoder().encode("x");
const write = (storage: MemoryStorage, leaderKey: LeaderKey) =>
  txnAsLeader(storage, { compare: [], success: [{ type: "put", key: "a", value }], failure: [] }, leaderKey);

async function refusal(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "written",
    (error: unknown) => (error instanceof StorageError ? error.type : String(error)),
  );
}

describe("leader election by Raft term", () => {
  function member(world: FakeWorld, storage: MemoryStorage, name: string) {
    const election = new RaftTermElection(world);
    const callbacks = new Recorder();
    return { election, callbacks, start: () => election.start(storage, name, callbacks) };
  }

  test("the Raft leader becomes the cluster leader, whether it campaigns before or after the Raft election", async () => {
    const world = createFakeWorld();
    const storage = createMemoryStorage(world);
    const early = member(world, storage, "early");
    const late = member(world, storage, "late");
    early.election.setTerm(1);
    early.start();
    await world.settle();
    late.start();
    early.election.setTerm(undefined);
    late.election.setTerm(2);
    await world.settle();
    expect([early.callbacks.calls, late.callbacks.calls]).toEqual([["started", "stopped"], ["started"]]);
  });

  test("a deposed leader's writes are rejected, even before it learns that it was replaced", async () => {
    const world = createFakeWorld();
    const storage = createMemoryStorage(world);
    const old = member(world, storage, "old");
    const next = member(world, storage, "next");
    old.start();
    old.election.setTerm(1);
    await world.settle();
    expect(await refusal(write(storage, old.callbacks.leaderKey!))).toBe("written");
    next.start();
    next.election.setTerm(2);
    await world.settle();
    expect(await refusal(write(storage, old.callbacks.leaderKey!))).toBe("NotLeader");
    expect(await refusal(write(storage, next.callbacks.leaderKey!))).toBe("written");
  });

  test("a leader of an earlier term does not replace one of a later term", async () => {
    const world = createFakeWorld();
    const storage = createMemoryStorage(world);
    const late = member(world, storage, "late");
    const present = member(world, storage, "present");
    present.start();
    present.election.setTerm(12);
    await world.settle();
    late.start();
    late.election.setTerm(9);
    await world.settle();
    expect(late.callbacks.calls).toEqual([]);
    expect(await refusal(write(storage, present.callbacks.leaderKey!))).toBe("written");
  });

  test("a transient store error is retried until the term ends", async () => {
    const world = createFakeWorld();
    const storage = createMemoryStorage(world);
    let refusals = 3;
    const failing = new Proxy(storage, {
      get: (target, name) =>
        name === "txn" && refusals-- > 0
          ? () => Promise.reject(new StorageError("NotLeader", "not yet"))
          : Reflect.get(target, name, target).bind(target),
    });
    const { election, callbacks } = member(world, storage, "a");
    election.start(failing, "a", callbacks);
    election.setTerm(1);
    await world.advance(1_000);
    expect(callbacks.calls).toEqual(["started"]);
    refusals = 1_000;
    election.setTerm(2);
    await world.advance(1_000);
    election.setTerm(undefined);
    refusals = 0;
    await world.advance(1_000);
    expect(callbacks.calls).toEqual(["started", "stopped"]);
    expect(world.pendingTimers).toBe(0);
  });
});

test("a retry detects that an earlier attempt with an unknown outcome succeeded", async () => {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  let isFirst = true;
  const silent = new Proxy(storage, {
    get: (target, name) => {
      const member = Reflect.get(target, name, target);
      if (name !== "txn" || !isFirst) return typeof member === "function" ? member.bind(target) : member;
      isFirst = false;
      return async (request: TxnRequest) => {
        await target.txn(request);
        throw new StorageError("OutcomeUnknown", "no answer");
      };
    },
  });
  const callbacks = new Recorder();
  const election = new RaftTermElection(world);
  election.start(silent, "a", callbacks);
  election.setTerm(3);
  await world.advance(1_000);
  expect(callbacks.calls).toEqual(["started"]);
  expect(await refusal(write(storage, callbacks.leaderKey!))).toBe("written");
});

describe("leader election by lease", () => {
  function server(world: FakeWorld, storage: MemoryStorage, name: string) {
    const callbacks = new Recorder();
    return { callbacks, election: new LeaseElection({ world, storage, name, callbacks }) };
  }

  test("one server leads; when it closes, the other takes over immediately", async () => {
    const world = createFakeWorld();
    const storage = createMemoryStorage(world);
    const a = server(world, storage, "a");
    await world.settle();
    const b = server(world, storage, "b");
    await world.advance(20_000);
    expect([a.callbacks.calls, b.callbacks.calls]).toEqual([["started"], []]);
    await a.election.close();
    await world.advance(100);
    expect([a.callbacks.calls, b.callbacks.calls]).toEqual([["started", "stopped"], ["started"]]);
    expect(await refusal(write(storage, a.callbacks.leaderKey!))).toBe("NotLeader");
    await b.election.close();
    storage.close();
  });

  test("a leader that cannot renew its lease stops before another server can be elected", async () => {
    const world = createFakeWorld();
    const storage = createMemoryStorage(world);
    let isCut = false;
    const cut = new Proxy(storage, {
      get: (target, name) => {
        const member = Reflect.get(target, name, target);
        if (typeof member !== "function") return member;
        return (...args: unknown[]) => (isCut ? new Promise(() => {}) : member.apply(target, args));
      },
    });
    const a = server(world, cut, "a");
    await world.settle();
    const b = server(world, storage, "b");
    await world.settle();
    isCut = true;
    let stoppedMs: number | undefined;
    for (let ms = 0; ms < 10_000 && b.callbacks.calls.length === 0; ms += 100) {
      await world.advance(100);
      if (a.callbacks.calls.length === 2) stoppedMs ??= ms;
    }
    expect([a.callbacks.calls, b.callbacks.calls]).toEqual([["started", "stopped"], ["started"]]);
    expect(stoppedMs).toBeLessThan(5_000);
    await b.election.close();
    storage.close();
  });

  test("a manually deleted leader key is rewritten", async () => {
    const world = createFakeWorld();
    const storage = createMemoryStorage(world);
    const a = server(world, storage, "a");
    await world.settle();
    const b = server(world, storage, "b");
    await world.settle();
    await storage.txn({ compare: [], success: [{ type: "delete", key: leaderKeyName }], failure: [] });
    await world.advance(3_000);
    expect(await refusal(write(storage, a.callbacks.leaderKey!))).toBe("NotLeader");
    expect(b.callbacks.calls).toEqual(["started"]);
    await Promise.all([a.election.close(), b.election.close()]);
    storage.close();
  });
});
