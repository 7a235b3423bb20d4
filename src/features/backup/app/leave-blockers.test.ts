import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { backupOf, liveNode, livePod, liveVolume } from "#test/support/backup-objects.ts";
import { asCreated, liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { type Backup, type BackupSchedule, type BackupStatus, newBackupRule } from "../api/index.ts";
import { type BackupLeaveInput, findLeaveBlockers, leaveBlockersOf } from "./leave-blockers.ts";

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
  ["a backup with another copy", backupAt(["node:m1", "node:m2"]), ["Backups lose a copy"]],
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

test("names a remedy for each blocker, and ignores what is failed, lost or reported elsewhere", async () => {
  const stored: Record<string, readonly object[]> = {
    backups: [
      backupOf(1, { state: [copy("node:m1"), copy("s3:bucket")], objects: [copy("node:gone")] }),
      backupOf(2, { state: [copy("node:m2")], objects: [copy("node:m1")] }),
      backupOf(3, { phase: "Failed", state: [copy("node:m1")] }),
      backupOf(4, { phase: "Running" }),
    ],
    backupschedules: scheduleAt("node:m1:/disk").schedules,
    backuprules: [],
  };
  const client = { list: async ({ plural }: { plural: string }) => ({ items: stored[plural] }) };
  const hostPath = (name: string, spec = {}) =>
    liveVolume(name, { spec: { csi: undefined, hostPath: { path: `/${name}` }, ...spec } });
  const input = {
    nodeName: "m1",
    nodes: [liveNode("m1"), liveNode("m2")],
    volumes: [hostPath("pinned"), hostPath("unpinned", { nodeAffinity: undefined })],
    pods: [writer("DaemonSet"), livePod("bare", ["/srv/db", "nfs/a", "pinned", "unpinned"])],
  };
  expect(await findLeaveBlockers(client as never, input as never)).toMatchSnapshot();
});
