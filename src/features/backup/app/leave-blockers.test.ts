import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { asCreated, liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { type Backup, type BackupSchedule, type BackupStatus, newBackupRule } from "../api/index.ts";
import { type BackupLeaveInput, leaveBlockersOf } from "./leave-blockers.ts";

const copy = (location: string) => ({ location, snapshotId: "1" });
const backupAt = (locations: readonly string[], status: Partial<BackupStatus> = {}) => ({
  backups: [
    {
      metadata: { name: "monday" },
      spec: {},
      status: { phase: "Completed", state: locations.map(copy), ...status },
    } as Backup,
  ],
});
const scheduleAt = (location: string) => ({
  schedules: [{ metadata: { name: "daily" }, spec: { target: { location } } } as BackupSchedule],
});
const writer = (kind: string): Pod => ({
  metadata: namespacedMeta({ ownerReferences: [{ apiVersion: "v1", kind, name: "a", uid: "1", controller: true }] }),
  spec: {
    nodeName: "m1",
    volumes: [{ name: "data", hostPath: { path: "/srv/db" } }],
    containers: [{ name: "db", volumeMounts: [{ name: "data", mountPath: "/data" }] }],
  },
});
const included = (source: string) => ({ rules: [asCreated(newBackupRule({ source, action: "Include" }))] });

test.each<[string, Partial<BackupLeaveInput>, string[]]>([
  ["the only copy of a backup", backupAt(["node:m1:/mnt/disk"]), ["backup monday"]],
  ["a backup with another copy", backupAt(["node:m1", "node:m2"]), []],
  [
    "a backup whose other copy is lost",
    backupAt(["node:m1", "node:m2"], { lostCopies: [copy("node:m2")] }),
    ["monday"],
  ],
  ["a backup whose other host has just left", backupAt(["node:m1", "node:m3"]), ["monday"]],
  ["a backup in S3", backupAt(["s3:bucket"]), []],
  ["a running backup", backupAt([], { phase: "Running" }), ["A backup is running"]],
  ["a schedule that writes to the node", scheduleAt("node:m1:/mnt/disk"), ["schedule daily"]],
  ["a schedule that writes to any node", scheduleAt("nodes"), []],
  ["a host path that a workload writes to", { pods: [writer("StatefulSet")] }, ["/srv/db"]],
  ["a DaemonSet's host path", { pods: [writer("DaemonSet")] }, []],
  ["a backed-up host path without a pod", included("m1:/srv/db"), ["/srv/db"]],
  ["another node's host path", included("m2:/srv/db"), []],
])("determines what blocks a node from leaving, given %s", (_title, input, named) => {
  const nodes = ["m1", "m2"].map((name) => ({ metadata: liveMeta({ name }) }));
  const blockers = leaveBlockersOf({
    nodeName: "m1",
    nodes,
    pods: [],
    volumes: [],
    backups: [],
    schedules: [],
    rules: [],
    ...input,
  });
  expect(blockers.map(({ what }) => what)).toEqual(named.map((text) => expect.stringContaining(text)));
});
