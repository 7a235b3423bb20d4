import { expect, test } from "bun:test";
import { liveMeta } from "#test/support/live-objects.ts";
import type { VolumeReplicationStatus } from "../api/index.ts";
import { leaveBlockersOf } from "./leave-blockers.ts";

const copyTime = "2026-06-10T12:00:00Z";

test.each<[VolumeReplicationStatus, number]>([
  [{ phase: "Current", standby: "m2" }, 0],
  [{ phase: "Waiting", standby: "m2", copyTime }, 1],
  [{ phase: "Behind", standby: "m2", copyTime }, 1],
  [{ phase: "Seeding", standby: "m3", formerStandby: "m2" }, 1],
  [{ phase: "Waiting", standby: "m3", copyTime }, 0],
])("with %j, m2 has %i reasons not to leave", (status, count) => {
  const replication = { metadata: liveMeta({ name: "shop.m1" }), spec: { namespace: "shop", nodeName: "m1" }, status };
  expect(leaveBlockersOf("m2", [replication])).toHaveLength(count);
});
