import { expect, test } from "bun:test";
import {
  volumeNodeAffinityFor,
  type ClusterImage,
  imageKey,
  imageReportAnnotation,
  localVolumeDriver,
  type VolumeSnapshotContent,
} from "#api/index.ts";
import { serverPathsAnnotation } from "#api/kubun/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { serverRecord, workerRecord } from "#test/support/node-records.ts";
import { type LeaveInput, planLeave } from "./leave-plan.ts";

const image = {
  spec: { reference: "web:1", architecture: "amd64", digest: `sha256:${"a".repeat(64)}`, nodeName: "gone" },
} as ClusterImage;

function node(name: string, { ready = "True", hasImage = false, architecture = "amd64", servers = [""] } = {}): Node {
  const paths = servers.map((server) => ({
    server,
    address: "192.0.2.1",
    port: 6443,
    observedAddress: "192.0.2.9",
    direct: true,
    canPeer: true,
  }));
  const annotations = {
    [imageReportAnnotation]: JSON.stringify({ stored: hasImage ? [imageKey(image)] : [], failures: {} }),
    [serverPathsAnnotation]: JSON.stringify(paths),
  };
  const status = { conditions: [{ type: "Ready", status: ready }], nodeInfo: { architecture } } as Node["status"];
  return { metadata: liveMeta({ name, annotations }), status };
}

const volume = (nodeName: string, driver: string): PersistentVolume => ({
  metadata: liveMeta({ name: "pv" }),
  spec: {
    csi: { driver, volumeHandle: "1" },
    nodeAffinity: volumeNodeAffinityFor(nodeName),
    claimRef: { namespace: "shop", name: "db" },
  },
});

const snapshot = (snapshotHandle: string) =>
  ({
    spec: {
      driver: localVolumeDriver,
      source: { snapshotHandle },
      volumeSnapshotRef: { namespace: "shop", name: "monday" },
    },
  }) as VolumeSnapshotContent;

const pinnedPod = (kind?: string): Pod => ({
  metadata: namespacedMeta({
    namespace: "shop",
    name: "proxy",
    ownerReferences: kind ? [{ apiVersion: "v1", kind, name: "a", uid: "1", controller: true }] : [],
  }),
  spec: { containers: [], nodeSelector: { "kubernetes.io/hostname": "m1" } },
});

const plan = (input: Partial<LeaveInput>) =>
  planLeave({
    nodeName: "m1",
    records: [serverRecord(1), serverRecord(2), workerRecord("w1")],
    nodes: [node("m1"), node("m2")],
    pods: [],
    volumes: [],
    movableVolumes: [],
    snapshots: [],
    images: [],
    ...input,
  });

const withImage = (other: Node) => ({ images: [image], nodes: [node("m1", { hasImage: true }), other] });

test.each<[string, Partial<LeaveInput>, string, boolean?]>([
  ["another driver's volume", { volumes: [volume("m1", "lvm")] }, "volume shop/db"],
  ["a snapshot", { snapshots: [snapshot("m1/a")] }, "VolumeSnapshot shop/monday"],
  ["a pinned workload", { pods: [pinnedPod("ReplicaSet")] }, "pod shop/proxy"],
  ["an image that is being copied", withImage(node("m2")), "image web:1", true],
  ["an image that was just loaded", { images: [{ ...image, spec: { ...image.spec, nodeName: "m1" } }] }, "web:1", true],
  ["an image that no other node can store", withImage(node("m2", { architecture: "arm64" })), "image web:1"],
  ["an image whose other copy is on a dead node", withImage(node("m2", { hasImage: true, ready: "Unknown" })), "web:1"],
  ["a worker that knows no other server yet", { nodes: [node("w1", { servers: ["m1", "gone"] })] }, "worker w1", true],
  ["a dead worker that knows no other server", { nodes: [node("w1", { servers: ["m1"], ready: "Unknown" })] }, "w1"],
])("%s blocks a node from leaving", (_title, input, named, isTransient = false) => {
  expect(plan(input).blockers.map((each) => [each.what, each.isTransient ?? false])).toEqual([
    [expect.stringContaining(named), isTransient],
  ]);
});

test.each<[string, Partial<LeaveInput>]>([
  ["data on other nodes", { volumes: [volume("m2", "lvm")], snapshots: [snapshot("m2/a")], images: [image] }],
  ["a volume that kubun moves", { volumes: [volume("m1", localVolumeDriver)] }],
  ["a DaemonSet", { pods: [pinnedPod("DaemonSet")] }],
  ["an image with another copy", withImage(node("m2", { hasImage: true }))],
  ["a worker that knows another server", { nodes: [node("w1", { servers: ["m1", "m2"] })] }],
  ["a server that knows no other server", { nodes: [node("m2", { servers: ["m1"] })] }],
])("%s does not block a node from leaving", (_title, input) => {
  expect(plan(input).blockers).toEqual([]);
});

test("the plan names the volumes that move and the pods that are lost", () => {
  expect(plan({ movableVolumes: [volume("m1", localVolumeDriver)], pods: [pinnedPod()] })).toEqual({
    volumes: ["shop/db"],
    canMoveVolumes: true,
    unmanagedPods: ["shop/proxy"],
    blockers: [],
  });
});

test("volumes cannot move to a dead or cordoned node", () => {
  const nodes = [node("m1"), node("m2", { ready: "False" }), { ...node("w1"), spec: { unschedulable: true } }];
  expect(plan({ nodes }).canMoveVolumes).toBe(false);
});

test("a plan warns if the node is one of exactly three servers", () => {
  const ends = (count: number, nodeName: string) =>
    plan({ nodeName, records: [1, 2, 3, 4].slice(0, count).map((id) => serverRecord(id)) }).endsHighAvailability;
  expect([ends(2, "m1"), ends(3, "m1"), ends(4, "m1"), ends(3, "w1")]).toEqual([undefined, true, undefined, undefined]);
});
