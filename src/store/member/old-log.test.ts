/** Members with peers keep their log in memory, and must release it even when there are few writes. */
import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { seededRandom } from "#test/conformance/storage/harness.ts";
import { FaultyDisk } from "./log/faulty-disk.ts";
import { openMember } from "./open-member.ts";
import type { PeerHandler, PeerTransport } from "./peers/peer-transport.ts";

test.each([
  ["half a minute", "entries", 30_000],
  ["two minutes", "a snapshot", 120_000],
])("a member that reconnects %s after a small snapshot catches up from %s", async (_, expected, awayMs) => {
  const world = createFakeWorld();
  const handlers = new Map<number, PeerHandler>();
  let away: number | undefined;
  let got = "entries";
  const peersOf = (id: number): PeerTransport => ({
    start: (handler) => void handlers.set(id, handler),
    setPeers() {},
    send(to, bytes) {
      const copy = bytes.slice();
      if (id !== away && to !== away) world.clock.after(1, () => handlers.get(to)?.onMessage(id, copy));
    },
    async sendSnapshot(to, chunks) {
      if (to === away) throw new Error("the member is away");
      got = "a snapshot";
      await handlers.get(to)!.onSnapshot(id, chunks);
    },
    close: async () => undefined,
  });
  const passing = async <T>(work: Promise<T>): Promise<T> => {
    while (Bun.peek.status(work) === "pending") await world.advance(20);
    return work;
  };
  const open = (memberId: number) =>
    openMember({
      world,
      disk: new FaultyDisk({ random: seededRandom(memberId) }),
      directory: "data",
      peers: peersOf(memberId),
      origin: { clusterId: "test", memberId, initialMembers: { voters: [[1, 2, 3]], learners: [] } },
      onFatal: (error) => expect(error).toBeUndefined(),
    });
  const members = await passing(Promise.all([1, 2, 3].map(open)));
  await world.advance(15_000);
  const leader = members.find((each) => each.status().role === "leader")!;
  const follower = members.find((each) => each !== leader)!;
  away = follower.status().memberId;

  const put = { type: "put", key: "k", value: new Uint8Array(1024 * 1024) } as const;
  for (let count = 0; count < 5; count++)
    await passing(leader.storage.txn({ compare: [], success: [put], failure: [] }));
  await passing(leader.storage.compact(leader.status().revision));
  const write = () =>
    passing(leader.storage.txn({ compare: [], success: [{ ...put, value: Uint8Array.of(1) }], failure: [] }));
  await write();
  await world.advance(awayMs);
  await write();
  expect(leader.status()).toMatchObject({ valueBytes: 1, logBytes: expect.closeTo(0, -4) });

  away = undefined;
  await world.advance(10_000);
  expect([got, follower.status().stateDigest]).toEqual([expected, leader.status().stateDigest]);
  await passing(Promise.all(members.map((each) => each.close())));
});
