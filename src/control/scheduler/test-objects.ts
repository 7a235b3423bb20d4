/** Nodes, pods and clusters for the scheduler's tests and benchmarks. */
import type { Node, NodeSpec, Pod, PodSpec } from "#api/types/core.v1.ts";
import { ClusterState } from "./state/cluster-state.ts";
import { ClusterIndex } from "./engine/index/cluster-index.ts";
import type { DeviceLister } from "./devices/claims.ts";
import { SchedulingEngine } from "./engine/engine.ts";
import { schedulerPlugins as standardPlugins } from "./plugins/index.ts";
import type { Listers, Snapshot } from "./plugins/plugin.ts";
import type { StorageLister } from "./storage/claims.ts";
import { defaultProfile } from "./configuration/default-profile.ts";
import type { SchedulerProfile } from "./configuration/profile.ts";

export interface TestNodeOptions {
  readonly labels?: Record<string, string>;
  readonly cpu?: string;
  readonly memory?: string;
  readonly pods?: string;
  readonly extended?: Record<string, string>;
  readonly spec?: NodeSpec;
  readonly images?: readonly string[];
}

export function testNode(name: string, input: TestNodeOptions = {}): Node {
  const { labels = {}, cpu = "4", memory = "8Gi", pods = "110", extended = {}, spec = {}, images = [] } = input;
  return {
    metadata: { name, uid: `node-${name}`, labels: { "kubernetes.io/hostname": name, ...labels } },
    spec,
    status: {
      allocatable: { cpu, memory, pods, ...extended },
      images: images.map((each) => ({ names: [each], sizeBytes: 500 * 2 ** 20 })),
    },
  };
}

export interface SchedulerTestPodOptions {
  readonly requests?: Record<string, string>;
  readonly labels?: Record<string, string>;
  readonly namespace?: string;
  readonly spec?: Partial<PodSpec>;
  readonly on?: string;
  readonly port?: number;
  readonly image?: string;
}

export function testPod(name: string, input: SchedulerTestPodOptions = {}): Pod {
  const { requests = {}, labels = {}, namespace = "default", spec = {}, on, port, image = "img:1" } = input;
  const ports = port ? [{ containerPort: port, hostPort: port }] : [];
  return {
    metadata: { name, namespace, uid: `pod-${name}`, labels },
    spec: {
      containers: [{ name: "c", image, resources: { requests }, ports }],
      ...(on ? { nodeName: on } : {}),
      ...spec,
    },
  };
}

export const noStorage: StorageLister = {
  claim: () => undefined,
  volume: () => undefined,
  freeVolumes: () => [],
  storageClass: () => undefined,
  csiNode: () => undefined,
  attachableMin: () => Number.POSITIVE_INFINITY,
  csiDriver: () => undefined,
  capacities: () => [],
};

export const noDevices: DeviceLister = {
  resourceClaim: () => undefined,
  deviceClass: () => undefined,
  poolsAt: () => [],
  usageOf: () => undefined,
  changesSince: () => ({ names: [], mark: 0 }),
};

export interface TestState {
  readonly cluster: ClusterState;
  readonly snapshot: Snapshot;
  readonly engine: SchedulingEngine;
  readonly index: ClusterIndex;
}

export interface TestStateOptions {
  readonly profile?: SchedulerProfile;
  readonly plugins?: Snapshot["plugins"];
  readonly listers?: Partial<Listers>;
}

export function testState(
  nodes: readonly Node[],
  pods: readonly Pod[] = [],
  { profile = defaultProfile, plugins = standardPlugins, listers = {} }: TestStateOptions = {},
): TestState {
  const cluster = new ClusterState();
  const index = new ClusterIndex();
  cluster.observe(index);
  const snapshot: Snapshot = {
    namespaceLabels: (name) => ({ team: name }),
    spreadSelector: () => undefined,
    budgets: () => [],
    storage: noStorage,
    devices: noDevices,
    ...listers,
    cluster,
    plugins,
    profile,
  };
  for (const each of nodes) cluster.putNode(each);
  for (const each of pods) cluster.putPod(each);
  return { cluster, snapshot, index, engine: new SchedulingEngine(snapshot, index) };
}
