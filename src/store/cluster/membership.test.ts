import { describe, expect, mock, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { sleep } from "#lib/base/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { createFaultyStorage } from "#test/integration/apiserver/faulty-storage.ts";
import { deleteRecord, electLeader, serverRecord, stubMember, workerRecord } from "#test/support/node-records.ts";
import { type LeaderMember, MembershipReconciler } from "./membership.ts";
import { nodeRecordKey, type NodeRecord, putNodeRecord, readNodeRecord, readNodeRecords } from "./records.ts";

const server = (name: string): NodeRecord => serverRecord(0, { name });

/** The test settles each `publish` call by hand. */
async function start() {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const calls: (PromiseWithResolvers<void> & { readonly names: string })[] = [];
  await putNodeRecord(storage, server("a"));
  await putNodeRecord(storage, workerRecord("worker"));
  await new MembershipReconciler({
    world,
    storage,
    leaderKey: { key: "leader", modRevision: 1 },
    member: undefined,
    maxVoters: 3,
    replaceAfterMs: 60_000,
    stateOfWorker: async () => ({ isReady: true, peers: [] }),
    publish(servers) {
      calls.push({ ...Promise.withResolvers(), names: servers.map(({ name }) => name).join() });
      return calls.at(-1)!.promise;
    },
  }).start();
  const published = async (): Promise<readonly string[]> => {
    await world.advance(10_000);
    return calls.map(({ names }) => names);
  };
  return { storage, calls, published };
}

test("publishing the server list is retried after a failure", async () => {
  const { calls, published } = await start();
  calls[0]!.reject(new Error("the disk is full"));
  expect(await published()).toEqual(["a", "a"]);
  calls[1]!.resolve();
  expect(await published()).toEqual(["a", "a"]);
});

test("server list updates are serialized, so an older list cannot overwrite a newer one", async () => {
  const { storage, calls, published } = await start();
  await putNodeRecord(storage, server("b"));
  expect(await published()).toEqual(["a"]);
  calls[0]!.resolve();
  expect(await published()).toEqual(["a", "a,b"]);
});

/** Member 1 leads the other `records`. Followers respond and keep up, unless they are in `silent` or `behind`. */
async function setUpLeader(records: readonly NodeRecord[], voters = [[1]]) {
  const world = createFakeWorld();
  const store = createFaultyStorage(createMemoryStorage(world));
  const { storage } = store;
  for (const record of [serverRecord(1), ...records]) await putNodeRecord(storage, record);
  const addresses = Object.fromEntries(voters.flat().map((id) => [id, serverRecord(id).peerAddress]));
  const { member, update } = stubMember({ configuration: { voters, learners: [], addresses } });
  const silent = new Set<number>();
  const behind = new Map<number, number>();
  const status = () => {
    const { configuration, committedIndex } = member.status();
    const ids = [...configuration.voters.flat(), ...configuration.learners].filter((id) => id !== 1);
    const followers = ids.map((id) => ({
      member: id,
      match: committedIndex - (behind.get(id) ?? 0),
      isActive: !silent.has(id),
    }));
    return { ...member.status(), followers };
  };
  const changeMembership = mock<LeaderMember["changeMembership"]>(async (target) =>
    update({ configuration: { ...target, voters: [target.voters] } }),
  );
  const stateOfWorker = mock(async (name: string) => ({ isReady: name !== "down", peers: ["m1", "m2", "m3"] }));
  const published: string[] = [];
  const reconciler = new MembershipReconciler({
    world,
    storage,
    leaderKey: await electLeader(storage),
    member: { status, changeMembership },
    maxVoters: 3,
    replaceAfterMs: 10_000,
    stateOfWorker,
    publish: async (servers) => void published.push(servers.map(({ name }) => name).join()),
  });
  /** Returns the configuration as `voters|learners`. */
  const membersAfter = async (ms: number) => {
    await world.advance(ms);
    const { configuration } = status();
    return `${configuration.voters.join()}|${configuration.learners.join()}`;
  };
  return { ...store, world, reconciler, silent, behind, changeMembership, stateOfWorker, published, membersAfter };
}

const servers = (...ids: number[]) => ids.map((id) => serverRecord(id));

describe("the Raft membership", () => {
  test("grows as servers join and catch up", async () => {
    const { reconciler, world, storage, behind, published, membersAfter } = await setUpLeader([
      workerRecord("w1"),
      serverRecord(0),
    ]);
    await reconciler.start();
    expect([await membersAfter(0), world.pendingTimers]).toEqual(["1|", 0]);
    behind.set(3, 1_000);
    for (const record of servers(3, 2)) await putNodeRecord(storage, record);
    expect(await membersAfter(5_000)).toBe("1|3,2");
    behind.set(3, 999);
    expect(await membersAfter(500)).toBe("1,2,3|");
    expect([published.at(-1), world.pendingTimers]).toEqual(["m1,m2,m3", 1]);
    expect(world.logs.at(-1)).toMatchObject({
      message: "changing Raft membership",
      fields: { why: "promoting members 2, 3 to voter" },
    });
  });

  test("applies the roles requested in node records", async () => {
    const records = [
      serverRecord(2, { requestedRole: "worker" }),
      serverRecord(3),
      serverRecord(4, { requestedRole: "voter" }),
    ];
    const { reconciler, membersAfter } = await setUpLeader(records, [[1, 2, 3]]);
    await reconciler.start();
    expect(await membersAfter(2_000)).toBe("1,3,4|2");
  });

  test("replaces an unresponsive voter, long after removing it from the server list", async () => {
    const { reconciler, world, silent, published, membersAfter } = await setUpLeader(servers(2, 3, 4), [[1, 2, 3]]);
    silent.add(3);
    await world.advance(60_000);
    await reconciler.start();
    await world.advance(2_999);
    expect(published).toEqual(["m1,m2,m3,m4"]);
    await world.advance(1);
    expect(published.at(-1)).toBe("m1,m2,m4");
    expect([await membersAfter(6_999), await membersAfter(1)]).toEqual(["1,2,3|4", "1,2,4|3"]);
  });

  test("drops a member one second after its node record is deleted, unless the record is recreated", async () => {
    const { reconciler, storage, membersAfter } = await setUpLeader(servers(2, 3, 4), [[1, 2, 3]]);
    await reconciler.start();
    for (const name of ["m3", "m4"]) await deleteRecord(storage, nodeRecordKey(name));
    await putNodeRecord(storage, serverRecord(3));
    expect([await membersAfter(999), await membersAfter(1), await membersAfter(5_000)]).toEqual([
      "1,2,3|4",
      "1,2,3|",
      "1,2,3|",
    ]);
  });

  test("is not changed during joint consensus", async () => {
    const { reconciler, world, changeMembership } = await setUpLeader(servers(2, 3, 4), [[1], [1, 2, 3]]);
    await reconciler.start();
    await world.advance(5_000);
    expect(changeMembership).not.toHaveBeenCalled();
  });

  test("changes one step at a time, and a failed step is retried", async () => {
    const { reconciler, world, changeMembership, membersAfter } = await setUpLeader(servers(2));
    const error = new Error("not caught up");
    changeMembership.mockImplementationOnce(() => sleep(world.clock, 2_000).then(() => Promise.reject(error)));
    await reconciler.start();
    expect([await membersAfter(1_999), await membersAfter(1_000)]).toEqual(["1|", "1|2"]);
    expect(world.logs[1]).toMatchObject({ message: "failed to change Raft membership", fields: { error } });
  });

  test("keeps its members while node records cannot be watched or read, and then catches up", async () => {
    const { reconciler, world, storage, watches, faults, published, membersAfter } = await setUpLeader(
      servers(2, 3, 4),
      [[1, 2, 3]],
    );
    await reconciler.start();
    await world.advance(100);
    const error = new Error("timeout");
    faults.range = () => Promise.reject(error);
    watches[0]!.fail();
    expect([await membersAfter(2_000), published]).toEqual(["1,2,3|4", ["m1,m2,m3,m4"]]);
    expect(world.logs.at(-1)).toMatchObject({ message: "failed to read node records", fields: { error } });
    delete faults.range;
    await deleteRecord(storage, nodeRecordKey("m4"));
    expect(await membersAfter(2_000)).toBe("1,2,3|");
  });

  test("is not modified after the reconciler has stopped", async () => {
    const { reconciler, world, storage, watches, membersAfter } = await setUpLeader(servers(2));
    await reconciler.start();
    await deleteRecord(storage, nodeRecordKey("m2"));
    await world.advance(100);
    await reconciler.stop();
    await reconciler.start();
    expect(await membersAfter(5_000)).toBe("1|2");
    watches[0]!.fail();
    expect([watches.length, world.pendingTimers]).toEqual([1, 0]);
  });
});

describe("worker promotion", () => {
  const eligible = (name: string) => workerRecord(name, { isEligible: true, peerAddress: `${name}:2380` });

  test("replaces a dead server with exactly one ready worker", async () => {
    const workers = ["down", "w1", "w2"].map(eligible);
    const { reconciler, world, storage, silent } = await setUpLeader([...servers(2, 3, 4), ...workers], [[1, 2, 3]]);
    const workersAfter = (ms: number) =>
      world.advance(ms).then(async () => (await readNodeRecords(storage)).filter(({ role }) => role === "worker"));
    silent.add(4);
    await reconciler.start();
    expect(await workersAfter(9_999)).toEqual(workers);
    for (const ms of [1, 5_000]) expect(await workersAfter(ms)).toEqual(["down", "w2"].map(eligible));
    expect((await readNodeRecord(storage, "w1"))?.memberId).toBeGreaterThan(0);
    expect(world.logs[1]).toMatchObject({
      message: "promoting a worker because too few servers are alive",
      fields: { node: "w1" },
    });
  });

  test("polls workers that cannot reach the servers, with a per-worker delay", async () => {
    const { reconciler, world, stateOfWorker } = await setUpLeader(["a", "b", "c", "d", "e"].map(eligible));
    stateOfWorker.mockResolvedValue({ isReady: true, peers: [] });
    await reconciler.start();
    await world.advance(999);
    expect(stateOfWorker).toHaveBeenCalledTimes(5);
    await world.advance(1);
    expect(stateOfWorker).toHaveBeenCalledTimes(10);
  });

  test("does not re-add a worker that has left in the meantime", async () => {
    const { reconciler, world, storage, stateOfWorker, membersAfter } = await setUpLeader([eligible("w1")]);
    stateOfWorker.mockImplementationOnce(() =>
      sleep(world.clock, 2_000).then(() => ({ isReady: true, peers: ["m1"] })),
    );
    await reconciler.start();
    await world.advance(1_500);
    await deleteRecord(storage, nodeRecordKey("w1"));
    expect([await membersAfter(5_000), await readNodeRecords(storage), world.logs]).toEqual(["1|", servers(1), []]);
  });

  test("picks no second worker while the watch lags", async () => {
    const records = [...servers(2, 3), eligible("w1"), eligible("w2")];
    const { reconciler, world, storage, faults, stateOfWorker } = await setUpLeader(records, [[1, 2, 3]]);
    const watch = storage.watch.bind(storage);
    faults.watch = (request, sink) => watch(request, { ...sink, onEvents: () => undefined });
    await reconciler.start();
    await world.settle();
    // w1 is not ready while it restarts as a server.
    stateOfWorker.mockImplementation(async (name) => ({ isReady: name !== "w1", peers: ["m1", "m2", "m3"] }));
    await world.advance(5_000);
    expect((await readNodeRecords(storage)).filter(({ role }) => role === "worker")).toEqual([eligible("w2")]);
  });

  test("fails on a deposed leader", async () => {
    const { reconciler, world, storage } = await setUpLeader([eligible("w1")]);
    await electLeader(storage);
    await reconciler.start();
    await world.settle();
    expect(await readNodeRecord(storage, "w1")).toEqual(eligible("w1"));
    expect(world.logs).toMatchObject([
      { message: "failed to promote a worker to server", fields: { error: expect.any(Error) } },
    ]);
  });
});
