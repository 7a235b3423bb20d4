/** Types and shared building blocks for scheduler benchmark workloads. */
import type { Draft } from "#api/index.ts";
import type {
  Container,
  NodeSelectorTerm,
  PersistentVolumeSpec,
  Pod,
  PodSpec,
  ServiceSpec,
} from "#api/types/core.v1.ts";
import type { HollowNode } from "#lab/hollow/index.ts";

export interface WorkloadSize {
  readonly nodes: number;
  /** Number of pods created before the measurement. */
  readonly initPods: number;
  /** Number of measured pods. */
  readonly pods: number;
}

export type PodTemplate = (index: number) => { readonly metadata?: Draft<Pod>["metadata"]; readonly spec: PodSpec };

/** Pods that share a template. */
export interface PodBatch {
  /** Pods are named `<name>-<index>`. */
  readonly name: string;
  readonly template: PodTemplate;
  readonly namespace: string;
  /** If set, the pods are spread over this many namespaces, named `<namespace>-<index>`. */
  readonly namespaces?: number;
  /** If set, each pod gets a PVC bound to a volume with this spec. */
  readonly volume?: (index: number) => PersistentVolumeSpec;
  /** Each pod has a ResourceClaim from a template. */
  readonly claimsDevice?: true;
  /** The group has `initPods / share` pods. Defaults to 1. */
  readonly share?: number;
  /** The pods cannot be bound, or the benchmark does not wait for them. */
  readonly staysPending?: boolean;
  /** After the creation of all pods, this many are deleted each second. */
  readonly deletedPerSecond?: number;
}

/** A CSI driver's attach limit per node. */
export interface CsiAttachLimit {
  readonly driver: string;
  readonly count: number;
  /** The in-tree volume plugin that this driver replaces. */
  readonly replaces?: string;
}

export interface Churn {
  readonly everyMs: number;
  readonly template: PodTemplate;
  /**
   * For each measured pod, an extra pod, a node without resources and a Service are created, and the previous three are
   * deleted.
   */
  readonly isRecreated?: true;
}

export interface SchedulerWorkload {
  readonly name: string;
  readonly size: WorkloadSize;
  readonly floorPodsPerSecond?: number;
  readonly node?: (index: number) => Partial<HollowNode>;
  readonly attachable?: CsiAttachLimit;
  readonly devicesPerNode?: number;
  readonly namespaceLabels?: Readonly<Record<string, string>>;
  /** A Service to create in the measured pods' namespace. */
  readonly service?: ServiceSpec;
  readonly before?: readonly PodBatch[];
  readonly measured: PodBatch;
  /** Objects created and deleted during the measurement. */
  readonly churn?: Churn;
}

export const container = (resources?: Container["resources"]): Container => ({
  name: "pause",
  image: "registry.k8s.io/pause:3.10",
  ...(resources ? { ports: [{ containerPort: 80 }], resources } : {}),
});

export function podRequestingCpu(
  cpu: string,
  spec: Partial<PodSpec> = {},
  labels?: Record<string, string>,
): PodTemplate {
  const amounts = { cpu, memory: "500Mi" };
  const made = {
    ...(labels ? { metadata: { labels } } : {}),
    spec: { containers: [container({ requests: amounts, limits: amounts })], ...spec },
  };
  return () => made;
}

export const defaultBenchPod = podRequestingCpu("100m");
export const lowPriorityPod = podRequestingCpu("900m", { terminationGracePeriodSeconds: 0 });
export const highPriorityPod = podRequestingCpu("3", { priorityClassName: "high" });

export const zoneTopologyKey = "topology.kubernetes.io/zone";
export const hostnameTopologyKey = "kubernetes.io/hostname";

export const inZone = (...zones: readonly string[]) => {
  return (index: number) => ({ labels: { [zoneTopologyKey]: zones[index % zones.length]! } });
};

const oneNode = "scheduler-perf-node";

/**
 * The first node is large enough for all pods, and has the same name as in upstream's benchmark. The scheduler must
 * skip the other nodes.
 */
export const largeFirstNode = (index: number): Partial<HollowNode> =>
  index === 0 ? { name: oneNode, resources: { cpu: "4", memory: "32Gi", pods: "90000" } } : {};

export const largeNodeSelectorTerm: NodeSelectorTerm = {
  matchFields: [{ key: "metadata.name", operator: "In", values: [oneNode] }],
};

/** The initial pods and the measured pods each have a namespace. */
export const initPodsNamespace = "sched-0";
export const measuredPodsNamespace = "sched-1";

export const initPodBatch = (template: PodTemplate, more: Partial<PodBatch> = {}): PodBatch => ({
  name: "before",
  template,
  namespace: initPodsNamespace,
  ...more,
});
export const measuredPodBatch = (template: PodTemplate, more: Partial<PodBatch> = {}): PodBatch => ({
  name: "measured",
  template,
  namespace: measuredPodsNamespace,
  ...more,
});
export const initAndMeasuredBatches = (template: PodTemplate, more: Partial<PodBatch> = {}) => ({
  before: [initPodBatch(template, more)],
  measured: measuredPodBatch(template, more),
});

export const workloadSize = (nodes: number, initPods: number, pods: number): WorkloadSize => ({
  nodes,
  initPods,
  pods,
});
