/** Pools, nodes and pods for the tests and the benchmark of the node autoscaler. */
import { formatTime } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { SchedulingSimulator } from "#control/scheduler/index.ts";
import { noDevices, noStorage } from "#control/scheduler/test-objects.ts";
import type { Machine, NodePool, NodePoolSpec } from "#features/autoscaler/api/index.ts";
import type { ScalingInput } from "#features/autoscaler/controllers/input.ts";
import { liveMeta } from "#test/support/live-objects.ts";

export const startMs = Date.parse("2027-01-01T00:00:00Z");

export function pool(name: string, spec: Partial<NodePoolSpec> = {}, machines: readonly Machine[] = []): NodePool {
  return {
    metadata: liveMeta({ name, generation: 1 }),
    spec: {
      minNodes: 0,
      maxNodes: 10,
      capacity: { cpu: 4, memory: "16Gi" },
      price: 1,
      startTimeoutSeconds: 600,
      scaleDown: { idleSeconds: 300, cooldownSeconds: 300, utilizationThresholdPercent: 70 },
      provider: { command: { name: "cloud" } },
      ...spec,
    },
    status: { observedGeneration: 1, machines },
  };
}

export const machine = (name: string, state: Machine["state"] = "Running", ageSeconds = 0): Machine => ({
  name,
  state,
  lastTransitionTime: formatTime(startMs - ageSeconds * 1000),
});

export const node = (name: string, cpu: string | number = 4): Node => ({
  metadata: { name, uid: name, labels: { "kubernetes.io/hostname": name } },
  spec: {},
  status: {
    allocatable: { cpu: String(cpu), memory: "16Gi", pods: "110" },
    conditions: [{ type: "Ready", status: "True" }],
  },
});

/** Returns a pod of the ReplicaSet `owner`. Without `nodeName`, it is marked unschedulable. */
export function pod(name: string, cpu: string, spec: Partial<Pod["spec"]> = {}, owner = "web"): Pod {
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: owner, uid: owner, controller: true }];
  const refused = { type: "PodScheduled", status: "False", reason: "Unschedulable" };
  return {
    metadata: { name, namespace: "default", uid: name, labels: { app: owner }, ownerReferences },
    spec: { containers: [{ name: "c", resources: { requests: { cpu } } }], ...spec },
    status: { conditions: spec.nodeName ? [] : [refused] },
  };
}

const listers = {
  namespaceLabels: () => ({}),
  spreadSelector: () => undefined,
  budgets: () => [],
  storage: noStorage,
  devices: noDevices,
};

export const whatIfOf = (nodes: Iterable<Node>, pods: Iterable<Pod>): SchedulingSimulator =>
  new SchedulingSimulator({ listers, nodes, pods });

let suffix = 0;

export function scalingInputOf(
  given: Partial<Omit<ScalingInput, "nodes">> & { readonly nodes?: readonly Node[]; readonly pods?: readonly Pod[] },
): ScalingInput {
  const { nodes = [], pods = [], ...others } = given;
  return {
    pools: [],
    daemonSets: [],
    budgetsOf: () => [],
    nodesWithVolumes: new Set<string>(),
    nodesWithSnapshots: new Set<string>(),
    nodesWithBackups: new Set<string>(),
    nodesWithStandbyCopies: new Set<string>(),
    loadedImages: [],
    outcomes: new Map(),
    nodes: new Map(nodes.map((each) => [each.metadata.name, each])),
    pending: pods.filter(({ spec }) => !spec?.nodeName),
    whatIf: whatIfOf(nodes, pods),
    newSuffix: () => String(suffix++),
    nowMs: startMs,
    ...others,
  };
}
