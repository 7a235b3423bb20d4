import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import { notFound } from "#api/index.ts";
import { nodeLeaseNamespace } from "#api/kubun/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { testInformer } from "../shared/test-objects.ts";
import { HeartbeatTracker } from "./heartbeats.ts";

const node: Node = { metadata: liveMeta({ name: "n" }) };
const leaseAt = (renewTime: string, name = "n"): Lease => ({
  metadata: namespacedMeta({ name, namespace: nodeLeaseNamespace }),
  spec: { renewTime, leaseDurationSeconds: 4 },
});

test("the heartbeat age is the time since the Lease last changed, and can be confirmed with the API server", async () => {
  const world = createFakeWorld();
  const leases = testInformer<Lease>();
  let onServer: Lease | undefined;
  const get = () =>
    onServer ? Promise.resolve(onServer) : Promise.reject(notFound({ group: "", resource: "l" }, "n"));
  const client = { get } as unknown as Client;
  const heartbeats = new HeartbeatTracker({ client, clock: world.clock, leases });

  expect(heartbeats.silenceOf(node)).toEqual({ silentForMs: 0, graceMs: 50_000, hasHeartbeat: false });
  expect(await heartbeats.isStillSilent(node)).toBe(true);
  leases.set((onServer = leaseAt("1")));
  expect(heartbeats.silenceOf(node)).toEqual({ silentForMs: 0, graceMs: 4000, hasHeartbeat: true });
  await world.advance(3000);
  expect(heartbeats.silenceOf(node)).toEqual({ silentForMs: 3000, graceMs: 4000, hasHeartbeat: true });
  onServer = leaseAt("2");
  expect(await heartbeats.isStillSilent(node)).toBe(false);
});

test("a new leader waits for an unresponsive node while other nodes reconnect, but for at most five minutes", async () => {
  const world = createFakeWorld();
  const leases = testInformer<Lease>();
  const heartbeats = new HeartbeatTracker({ client: {} as Client, clock: world.clock, leases });
  const renew = (name: string, renewTime: string): void => {
    leases.set(leaseAt(renewTime, name));
    heartbeats.silenceOf({ metadata: liveMeta({ name }) });
  };
  for (const name of ["n", "early", "late"]) renew(name, "1");

  await world.advance(3_000);
  renew("early", "2");
  await world.advance(3_000);
  renew("early", "3");
  expect(heartbeats.silenceOf(node).silentForMs).toBe(3_000);
  await world.advance(400_000);
  renew("late", "2");
  expect(heartbeats.silenceOf(node).silentForMs).toBe(106_000);
});
