import { expect, test } from "bun:test";
import type { LeaveBlocker } from "#cluster/membership/index.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { VolumeReplicationStatus } from "../api/index.ts";
import { leaveBlockersOf } from "./leave-blockers.ts";

const copyTime = "2026-06-10T12:00:00Z";

test.each<[VolumeReplicationStatus, LeaveBlocker["type"][]]>([
  [{ phase: "Current", standby: "m2" }, ["redundancy"]],
  [{ phase: "Waiting", standby: "m2", copyTime }, ["backup"]],
  [{ phase: "Behind", standby: "m2", copyTime }, ["backup"]],
  [{ phase: "Seeding", standby: "m3", formerStandby: "m2" }, ["backup"]],
  [{ phase: "Waiting", standby: "m3", copyTime }, []],
])("with %j, m2 has the leave blockers %j", (status, types) => {
  const replication = { metadata: liveMeta({ name: "shop.m1" }), spec: { namespace: "shop", nodeName: "m1" }, status };
  expect(leaveBlockersOf("m2", [replication]).map(({ type }) => type)).toEqual(types);
});
