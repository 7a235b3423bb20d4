/** Kills, disconnects and restarts three members that run as separate processes with TLS and real files. */
import { expect, test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import { createEtcdStorage } from "#store/etcd/index.ts";
import type { EtcdStorage } from "#store/etcd/index.ts";
import type { ReplicationStatus } from "#store/member/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { put, formatKeyValue, write } from "../../conformance/storage/harness.ts";
import { eventually } from "../../support/eventually.ts";
import { MemberCluster } from "../../members/member-cluster.ts";
import type { MemberProcess } from "../../members/member-cluster.ts";

const world = createSystemWorld({ level: "warn" });

async function clientOf(...members: readonly MemberProcess[]): Promise<EtcdStorage & AsyncDisposable> {
  const storage = await createEtcdStorage({ world, endpoints: members.map(({ endpoint }) => endpoint) });
  return Object.assign(storage, { [Symbol.asyncDispose]: () => storage.close() });
}

/** Retries a write until it succeeds. Writing the same value twice is harmless. */
async function persist(storage: Storage, key: string, value: string): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    try {
      await write(storage, put(key, value));
      return;
    } catch (error) {
      if (!(error instanceof StorageError) || attempt > 20) throw error;
    }
  }
}

async function lines(storage: Storage): Promise<string[]> {
  const { kvs } = await storage.range({ key: "k", rangeEnd: "l" });
  return kvs.map((kv) => formatKeyValue(kv).split(" ")[0]).sort();
}

test("every member accepts writes; a killed leader is replaced, and catches up after its restart", async () => {
  await using cluster = await MemberCluster.start({ count: 3 });
  const expected: string[] = [];
  for (const member of cluster.members) {
    await using client = await clientOf(member);
    for (let i = 0; i < 20; i++) {
      await write(client, put(`k${member.id}-${i}`, "1"));
      expected.push(`k${member.id}-${i}=1`);
    }
  }
  for (let round = 0; round < 3; round++) {
    const victim = await cluster.leader();
    const survivors = cluster.members.filter((member) => member !== victim);
    await using client = await clientOf(...survivors);
    // Writes in flight during the kill either succeed or are retried.
    const inProgress = Array.from({ length: 50 }, (_, i) => persist(client, `k${round}-during-${i}`, "2"));
    await victim.kill();
    await Promise.all(inProgress);
    for (let i = 0; i < 50; i++) expected.push(`k${round}-during-${i}=2`);
    const next = await cluster.leader();
    expect(next.id).not.toBe(victim.id);
    await victim.start();
    await using returned = await clientOf(victim);
    expect(await lines(returned)).toEqual([...expected].sort());
  }
  // All members have the same revision and contents.
  const states = await Promise.all(
    cluster.members.map(async (member) => {
      await using client = await clientOf(member);
      return { lines: await lines(client), revision: client.revision };
    }),
  );
  expect(new Set(states.map((state) => JSON.stringify(state))).size).toBe(1);
});

test("all members detect which member is unresponsive", async () => {
  await using cluster = await MemberCluster.start({ count: 3 });
  const leader = await cluster.leader();
  const [victim, other] = cluster.members.filter((member) => member !== leader);
  await victim!.kill();
  const isVictimActive = async (): Promise<boolean | undefined> => {
    const answer = (await other!.ask("followers")) as ReplicationStatus | string;
    // A follower rejects the request until it knows the leader.
    if (typeof answer === "string") throw new Error(answer);
    return answer.followers.find(({ member }) => member === victim!.id)?.isActive;
  };
  await eventually("the silence is known", async () => (await isVictimActive()) === false);
});

test("the leader keeps leadership while its main thread is blocked for longer than an election timeout", async () => {
  await using cluster = await MemberCluster.start({ count: 3 });
  const leader = await cluster.leader();
  const { term } = await leader.status();
  const others = cluster.members.filter((member) => member !== leader);
  await using client = await clientOf(...others);
  const blocked = leader.ask("block 4000");
  // The other members continue to write through it.
  for (let i = 0; i < 20; i++) await write(client, put(`k${i}`, "1"));
  await blocked;
  expect(await Promise.all(cluster.members.map(async (member) => (await member.status()).term))).toEqual([
    term,
    term,
    term,
  ]);
});

test("a member that was stopped for a long time receives a snapshot", async () => {
  await using cluster = await MemberCluster.start({ count: 3, snapshotLogBytes: 200_000 });
  const leader = await cluster.leader();
  const [away, other] = cluster.members.filter((member) => member !== leader) as [MemberProcess, MemberProcess];
  await away.kill();
  await using client = await clientOf(leader, other);
  const value = "x".repeat(10_000);
  for (let i = 0; i < 10; i++) {
    await Promise.all(Array.from({ length: 20 }, (_, j) => persist(client, `k${i * 20 + j}`, value)));
  }
  const { snapshotIndex } = await leader.status();
  expect(snapshotIndex).toBeGreaterThan(0);
  await away.start();
  await using returned = await clientOf(away);
  expect(await lines(returned)).toEqual(await lines(client));
  expect((await away.status()).snapshotIndex).toBeGreaterThan(0);
});

test("a full cluster restart loses no write and elects a leader", async () => {
  await using cluster = await MemberCluster.start({ count: 3 });
  {
    await using client = await clientOf(...cluster.members);
    await Promise.all(Array.from({ length: 100 }, (_, i) => write(client, put(`k${i}`, `${i}`))));
  }
  const before = (await cluster.leader()).id;
  const leader = cluster.members.find(({ id }) => id === before)!;
  await leader.stop();
  // It transferred its leadership before it stopped.
  expect((await cluster.leader()).id).not.toBe(before);
  await Promise.all(cluster.members.map((member) => member.stop()));
  await Promise.all(cluster.members.map((member) => member.start()));
  await using client = await clientOf(...cluster.members);
  expect(await lines(client)).toEqual(Array.from({ length: 100 }, (_, i) => `k${i}=${i}`).sort());
});
