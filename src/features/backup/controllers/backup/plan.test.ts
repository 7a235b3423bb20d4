import { expect, test } from "bun:test";
import { localVolumeAnnotations, serverLabel } from "#api/index.ts";
import { nodePoolLabel } from "#api/kubun/index.ts";
import { backupOf, copiesOn, liveNode, livePod, liveVolume, ruleOf } from "#test/support/backup-objects.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { Restore } from "../../api/index.ts";
import {
  type BackupInput,
  groupBackupSources,
  mayRecreateTarget,
  planBackup,
  repositoryHistoryOf,
  volumeToBackUp,
} from "./plan.ts";

const target = { location: "nodes", secretName: "backup" };
const plan = (input: Partial<BackupInput>) =>
  planBackup({
    target,
    leader: "m1",
    nodes: [liveNode("m1"), liveNode("m2")],
    volumes: [],
    claims: [],
    pods: [],
    rules: [],
    earlier: [],
    restores: [],
    ...input,
  });
const including = (...sources: string[]) => ({ rules: sources.map((source) => ruleOf("Include", source)) });
const db = (spec: object = {}) => ({ volumes: [liveVolume("db", { spec })], ...including("default/db") });
const restoreOf = (path: string, status?: Restore["status"]): Restore => ({
  metadata: liveMeta(),
  spec: { backupName: "b1", hostPath: { source: "", path } },
  status,
});
const pending = { status: { phase: "Pending" } };
const moving = {
  metadata: { annotations: { [localVolumeAnnotations.used]: "once", [localVolumeAnnotations.moving]: "move" } },
};

test.each<[string, Partial<BackupInput>]>([
  ["a block device", db({ csi: undefined, volumeMode: "Block" })],
  ["an unmounted share", { ...including("nfs://nas/a"), pods: [livePod("a", ["nfs/a"], pending)] }],
  ["a path on an unknown node", db({ csi: undefined, nodeAffinity: undefined, hostPath: { path: "/srv" } })],
  [
    "a path that is being restored",
    { ...including("m1:/my data"), restores: [restoreOf("/opt"), restoreOf("/my data")] },
  ],
  ["the volume of a removed node", { ...db(), nodes: [liveNode("m2")] }],
  ["the volume of a node that is down", { ...db(), nodes: [liveNode("m1", { status: {} }), liveNode("m2")] }],
  ["the volume of the only node", { ...db(), nodes: [liveNode("m1")] }],
  [
    "a group with a moving volume",
    { volumes: [liveVolume("db"), liveVolume("log", moving)], pods: [livePod("a", ["db", "log"])] },
  ],
])("explains why it cannot save %s", (_, input) => {
  expect(plan(input).nodes).toEqual([]);
  expect(plan(input).errors.join("\n")).toMatchSnapshot();
});

test("restores that are finished or elsewhere hold nothing back", () => {
  const images = { metadata: liveMeta(), spec: { backupName: "b1", images: true } };
  const restores = [
    images,
    restoreOf("/opt"),
    restoreOf("/srv", { phase: "Failed" }),
    restoreOf("/srv", { phase: "Restoring", node: "m2" }),
  ];
  expect(plan({ ...db(), ...including("m1:/srv"), restores }).errors).toEqual([]);
});

test("ranks repository hosts", () => {
  const cordoned = { spec: { unschedulable: true } };
  const labeled = (label: string) => ({ metadata: { labels: { [label]: "" } } });
  const nodes = [
    liveNode("n-cordoned", cordoned),
    liveNode("n-pool", labeled(nodePoolLabel)),
    ...["a", "z", "m1", "x", "y", "older"].map((name) => liveNode(name)),
    liveNode("b-server", labeled(serverLabel)),
    liveNode("used", cordoned),
  ];
  const earlier = [backupOf(1, { state: copiesOn("s", "older") }), backupOf(2, { state: copiesOn("s", "used") })];
  const {
    cluster,
    nodes: [own],
  } = plan({ ...db(), nodes, earlier, target: { ...target, copies: 20 } });
  expect(cluster.map(({ location }) => location.replace("node:", "")).join(" ")).toBe(
    "used older b-server x y z a n-pool n-cordoned",
  );
  expect(own?.repositories[0]).toEqual({ location: "node:b-server", name: "m1" });
});

test("groups sources through shared pods, keeps files and mounts apart, and puts hooks last", () => {
  const hooks = { metadata: { annotations: { note: "", "pre.hook.backup.velero.io/command": "sync" } } };
  const pods = [
    livePod("pending", ["nfs/a"], pending),
    livePod("plain", ["hooked"]),
    livePod("hooked", ["hooked"], hooks),
    livePod("a", ["db", "/a,b"], { metadata: { annotations: { note: "" } } }),
    livePod("b", ["/a,b", "log", "/file", "nfs/other", "nfs/a", "csi"]),
  ];
  const volumes = [
    liveVolume("hooked"),
    liveVolume("db"),
    liveVolume("log"),
    liveVolume("csi", { spec: { csi: undefined } }),
  ];
  const { sources } = plan({ volumes, pods, ...including("m1:/a,b", "m1:/file", "nfs://nas/a", "default/csi") })
    .nodes[0]!;
  const groups = groupBackupSources(sources, ({ path }) => path === "/file");
  expect(
    groups.map((group) =>
      group.sources.map((source) => JSON.stringify(volumeToBackUp(source, source.path === "/file"))),
    ),
  ).toMatchSnapshot();
});

test("recreates repositories only where no disk can be unmounted", () => {
  expect(["nodes", "s3:a", "node:s3:/disk", "sftp:a:/b", "rest:a"].filter(mayRecreateTarget)).toEqual([
    "nodes",
    "s3:a",
  ]);
});

test("the last pinned key counts, while a backup has data in the repository", () => {
  const name = { location: "node:m2", name: "_cluster" };
  const pinning = (sequence: number, keyDigest?: string) =>
    backupOf(sequence, {
      repositories: [
        { ...name, keyDigest },
        { ...name, name: "m1", keyDigest: "other" },
      ],
    });
  const pins = [pinning(3, "new"), pinning(2, "old"), pinning(4)];
  expect(repositoryHistoryOf(name, pins)).toEqual({ snapshotIds: [], keyDigest: undefined });
  expect(repositoryHistoryOf(name, [...pins, backupOf(1, { state: copiesOn("s", "m3", "m2") })])).toEqual({
    snapshotIds: ["s"],
    keyDigest: "new",
  });
});
