import { expect, test } from "bun:test";
import type { Node, NodeSelector, Pod, PodSpec, Toleration } from "#api/types/core.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { withEffectiveTolerations } from "./pinned-pods.ts";

const hostname = "kubernetes.io/hostname";
const node: Node = { metadata: liveMeta({ name: "n1", labels: { [hostname]: "host-1" } }) };
const unreachable = (tolerationSeconds: number): Toleration => ({
  key: "node.kubernetes.io/unreachable",
  operator: "Exists",
  effect: "NoExecute",
  tolerationSeconds,
});
const among = (key: string, ...values: string[]) => ({ key, operator: "In" as const, values });
const anyOf = (...requirements: ReturnType<typeof among>[]): NodeSelector => ({
  nodeSelectorTerms: requirements.map((each) => ({ matchExpressions: [each] })),
});
const requiring = (selector: NodeSelector) => ({
  affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: selector } },
});
const claiming = (claimName: string) => ({ volumes: [{ name: "v", persistentVolumeClaim: { claimName } }] });
const affinities: Readonly<Record<string, NodeSelector>> = {
  local: anyOf(among(hostname, "host-1")),
  lvm: anyOf(among("lvm.example/node", "n1")),
  zonal: anyOf(among("topology.kubernetes.io/zone", "a")),
};

function secondsOf(spec: Partial<PodSpec>, annotations: Record<string, string> = {}, on = node) {
  const pod: Pod = {
    metadata: namespacedMeta({
      namespace: "default",
      annotations: { "kubun.dev/default-tolerations": "node.kubernetes.io/unreachable=5", ...annotations },
    }),
    spec: { containers: [], tolerations: [unreachable(5)], ...spec },
  };
  const effective = withEffectiveTolerations(pod, on, (_, claimName) => affinities[claimName]);
  return effective.spec.tolerations!.map(({ tolerationSeconds }) => tolerationSeconds ?? "for ever");
}

test.each<readonly [string, Partial<PodSpec>]>([
  ["a local volume", claiming("local")],
  ["a volume of a driver with a label of its own", claiming("lvm")],
  ["a node selector with the host name", { nodeSelector: { [hostname]: "host-1" } }],
  ["an affinity to the host name", requiring(anyOf(among(hostname, "host-1")))],
  ["an affinity to the name", requiring({ nodeSelectorTerms: [{ matchFields: [among("metadata.name", "n1")] }] })],
])("a pod with %s is pinned to its node", (_, spec) => {
  expect(secondsOf(spec)).toEqual(["for ever"]);
});

test.each<readonly [string, Partial<PodSpec>]>([
  ["no constraint", {}],
  ["a volume of a zone", claiming("zonal")],
  ["a volume without affinity", claiming("nfs")],
  ["another node selector", { nodeSelector: { disk: "ssd" } }],
  ["two host names", requiring(anyOf(among(hostname, "host-1", "host-2")))],
  ["a second term", requiring(anyOf(among(hostname, "host-1"), among("disk", "ssd")))],
])("a pod with %s can move to another node", (_, spec) => {
  expect(secondsOf(spec)).toEqual([5]);
});

test("only the default tolerations added by admission are extended", () => {
  const annotated = (value: string) => ({ "kubun.dev/default-tolerations": value });
  const added = annotated("node.kubernetes.io/unreachable=20");
  expect(secondsOf(claiming("local"), annotated(""))).toEqual([5]);
  expect(secondsOf({ ...claiming("local"), tolerations: [unreachable(20), unreachable(60)] }, added)).toEqual([
    "for ever",
    60,
  ]);
});

test("pod fencing and the out-of-service taint still apply to a node-pinned pod", () => {
  expect(secondsOf(claiming("local"), { "kubun.dev/fence-after": "10s" })).toEqual([5]);
  const taints = [{ key: "node.kubernetes.io/out-of-service", effect: "NoSchedule" as const }];
  expect(secondsOf(claiming("local"), {}, { ...node, spec: { taints } })).toEqual([5]);
});
