import { expect, test } from "bun:test";
import { type ClusterImage, formatImageReport, formatTime, imageKey, imageReportAnnotation } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { preferredReplicaNodes, replicaNodesOf } from "./plan.ts";

const nowMs = Date.parse("2026-06-01T12:00:00Z");
const spec = { digest: `sha256:${"a".repeat(64)}`, architecture: "amd64", nodeName: "s1", nodeRole: "server" };
const image = { metadata: {}, spec } as ClusterImage;

interface Input {
  readonly holds?: boolean;
  readonly fails?: boolean;
  readonly downSeconds?: number;
  readonly isFull?: boolean;
  readonly architecture?: string;
  readonly annotations?: Record<string, string>;
}

function node(
  name: string,
  { holds, fails, downSeconds, isFull, architecture = "amd64", annotations }: Input = {},
): Node {
  const key = imageKey(image);
  const report = formatImageReport({
    stored: new Set(holds ? [key] : []),
    failures: new Map(fails ? [[key, "no"]] : []),
    copyingSince: undefined,
  });
  const labels = name.startsWith("s") ? { "node-role.kubernetes.io/control-plane": "" } : {};
  const lastTransitionTime = formatTime(nowMs - 1000 * (downSeconds ?? 0));
  const conditions = [
    { type: "Ready", status: downSeconds ? "Unknown" : "True", lastTransitionTime },
    { type: "DiskPressure", status: isFull ? "True" : "False" },
  ];
  const metadata = { name, labels, annotations: annotations ?? { [imageReportAnnotation]: report } };
  return { metadata, status: { conditions, nodeInfo: { architecture } } } as Node;
}

test.each<[string, Input, string[]]>([
  ["is empty", {}, ["s1", "s2"]],
  ["reboots", { holds: true, downSeconds: 60 }, ["s1", "s2"]],
  ["has been dead for a while", { holds: true, downSeconds: 180 }, ["s1", "w1"]],
  ["is down before it has a copy", { downSeconds: 1 }, ["s1", "w1"]],
  ["has failed to copy", { fails: true }, ["s1", "s2", "w1"]],
  ["is short of space", { isFull: true }, ["s1", "w1"]],
  ["is short of space, but has a copy", { holds: true, isFull: true }, ["s1", "s2"]],
  ["has another CPU architecture", { architecture: "arm64" }, ["s1", "w1"]],
  ["has another runtime", { annotations: {} }, ["s1", "w1"]],
  ["reports invalid data", { annotations: { [imageReportAnnotation]: '{"stored":7}' } }, ["s1", "w1"]],
])("selects the nodes that store an image if the second server %s", (_, input, replicaNodes) => {
  expect(replicaNodesOf(image, [node("w1"), node("s2", input), node("s1", { holds: true })], nowMs)).toEqual(
    replicaNodes,
  );
});

test("a worker's image is stored on workers, and only a few nodes try to fetch a lost image", () => {
  const ofWorker = { ...image, spec: { ...image.spec, nodeName: "w1", nodeRole: "worker" as const } };
  expect(replicaNodesOf(ofWorker, [node("s1"), node("w2"), node("w1")], nowMs)).toEqual(["w1", "w2"]);
  const failing = Array.from({ length: 50 }, (_, index) => node(`w${index}`, { fails: true }));
  expect(replicaNodesOf(image, failing, nowMs)).toHaveLength(4);
});

test("two ready nodes always retain their image replicas when many nodes have one", () => {
  const ready = ["w1", "w2", "w3", "w4"].map((name) => node(name, { holds: true }));
  const nodes = [node("s1", { holds: true, downSeconds: 5 }), ...ready];
  const counts = ready.map(({ metadata }) => preferredReplicaNodes(image, nodes, metadata.name).length);
  expect(counts.sort()).toEqual([0, 1, 2, 3]);
});
