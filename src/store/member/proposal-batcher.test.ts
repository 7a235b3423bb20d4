import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { put, seededRandom } from "#test/conformance/storage/harness.ts";
import { FaultyDisk } from "./log/faulty-disk.ts";
import { openMember } from "./open-member.ts";
import type { PeerHandler } from "./peers/peer-transport.ts";

test.each(["leader", "follower"])("deferrable writes through a %s reach each member in one sync", async (role) => {
  const world = createFakeWorld();
  const ids = [1, 2, 3];
  const handlers = new Map<number, PeerHandler>();
  const disks = ids.map((id) => new FaultyDisk({ random: seededRandom(id) }));
  const opening = ids.map((memberId, index) =>
    openMember({
      world,
      disk: disks[index]!,
      directory: "data",
      origin: { clusterId: "test", memberId, initialMembers: { voters: [ids], learners: [] } },
      onFatal: () => expect.unreachable(),
      peers: {
        start: (handler) => void handlers.set(memberId, handler),
        setPeers() {},
        send(to, bytes) {
          const copy = bytes.slice();
          world.clock.after(1, () => handlers.get(to)?.onMessage(memberId, copy));
        },
        sendSnapshot: () => expect.unreachable(),
        async close() {},
      },
    }),
  );
  await world.advance(15_000);
  const members = await Promise.all(opening);
  const { storage } = members.find((each) => each.status().role === role)!;
  const before = disks.map(({ operations }) => operations);
  const writes = [];
  for (const key of ["a", "b", "c"]) {
    writes.push(storage.txn({ compare: [], success: [put(key, "x")], failure: [], isDeferrable: true }));
    await world.advance(100);
  }
  expect((await Promise.all(writes)).map(({ revision }) => revision)).toEqual([2, 3, 4]);
  // One write and one sync.
  expect(disks.map(({ operations }, index) => operations - before[index]!)).toEqual([2, 2, 2]);
  const reads = members.map((member) => member.storage.range({ key: "a", rangeEnd: "z" }));
  await world.advance(100);
  for (const { kvs } of await Promise.all(reads)) expect(kvs.map(({ key }) => key)).toEqual(["a", "b", "c"]);
});
