import { expect, test } from "bun:test";
import type { PodSpec } from "#api/types/core.v1.ts";
import { pinnedNodeOf, repinPodSpec } from "./repin.ts";

const hostname = "kubernetes.io/hostname";
const move = { from: "old", to: "new" };
const requiring = (list: string, key: string, operator: string, values?: string[]): Partial<PodSpec> => ({
  affinity: {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ [list]: [{ key, operator, values }] }] },
    },
  },
});

test.each<[string, (node: string) => Partial<PodSpec>]>([
  ["nodeName", (nodeName) => ({ nodeName })],
  ["a node selector", (node) => ({ nodeSelector: { [hostname]: node, disk: "old" } })],
  ["affinity to a name", (node) => requiring("matchFields", "metadata.name", "In", [node])],
  ["affinity to a hostname", (node) => requiring("matchExpressions", hostname, "In", [node])],
])("a pod pinned by %s is repinned only if it was pinned to the source node", (_, pin) => {
  const specOn = (node: string) => ({ containers: [], ...pin(node) });
  const original = specOn("old");
  expect(repinPodSpec(original, move)).toEqual(specOn("new"));
  expect(pinnedNodeOf(original)).toBe("old");
  expect(repinPodSpec(specOn("other"), move)).toBeUndefined();
});

test.each<[string, Partial<PodSpec>]>([
  ["no node affinity", { affinity: {} }],
  ["no required affinity", { affinity: { nodeAffinity: {} } }],
  ["another label", requiring("matchExpressions", "disk", "In", ["old"])],
  ["an excluded node", requiring("matchExpressions", hostname, "NotIn", ["old"])],
  ["a choice of nodes", requiring("matchExpressions", hostname, "In", ["old", "other"])],
  ["no values", requiring("matchExpressions", hostname, "In")],
])("a pod with %s is not pinned", (_, fields) => {
  const spec = { containers: [], ...fields };
  expect([repinPodSpec(spec, move), pinnedNodeOf(spec)]).toEqual([undefined, undefined]);
});
