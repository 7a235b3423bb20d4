import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { NodeHeartbeats } from "./node-heartbeats.ts";

test.each([
  ["a node that aligns its writes renews its Lease on the half minute", true, [7, 30, 0]],
  ["any other node renews its Lease at its own phase", false, [7, 37, 7]],
])("%s", async (_, isAligned, expectedSeconds) => {
  const world = createFakeWorld();
  await world.advance(67_000 - (world.clock.now() % 60_000));
  const seconds: number[] = [];
  const client = {
    raw: async () => new Response(null, { status: 204 }),
    get: async () => ({ metadata: { name: "m1" } }),
    async update(_resource: unknown, lease: Lease) {
      seconds.push(new Date(lease.spec!.renewTime!).getUTCSeconds());
      return lease;
    },
  } as unknown as Client;
  const instance = { id: "a", address: "192.0.2.1", isOnlyServer: false };
  const heartbeats = new NodeHeartbeats({ world, client, instance, graceSeconds: 10, alignsWrites: () => isAligned });
  for (let count = 0; count <= 60; count++) {
    await heartbeats.send({ metadata: liveMeta({ name: "m1" }) });
    await world.advance(1000);
  }
  expect(seconds).toEqual(expectedSeconds);
});
