/** Defines the measurements and their sizes. Pure. */

export const fullSizes = {
  rounds: 3,
  idleSeconds: 30,
  serialPods: 20,
  parallelPods: 32,
  replicas: 100,
  serialRequests: 200,
  parallelRequests: 1_000,
  watchers: 100,
  watchedWrites: 1_000,
  fakeNodes: 100,
  scheduledPods: 500,
  listedPods: 10_000,
};

export type BenchmarkSizes = typeof fullSizes;

export const quickSizes: BenchmarkSizes = {
  rounds: 1,
  idleSeconds: 3,
  serialPods: 3,
  parallelPods: 8,
  replicas: 5,
  serialRequests: 10,
  parallelRequests: 64,
  watchers: 5,
  watchedWrites: 50,
  fakeNodes: 3,
  scheduledPods: 20,
  listedPods: 100,
};

export const podConcurrency = 8;
export const requestConcurrency = 32;

export interface BenchmarkMetric {
  readonly title: string;
  /** Lower is better, except for rates. */
  readonly unit: "s" | "ms" | "MB" | "% of a core" | "/s";
  readonly isInChart?: boolean;
}

export function benchmarkMetricsOf(sizes: BenchmarkSizes) {
  const count = (value: number) => value.toLocaleString("en");
  const replicas = count(sizes.replicas);
  const listed = count(sizes.listedPods);
  const chart = { isInChart: true };
  return {
    ready: { title: "start → API ready", unit: "s", ...chart },
    firstPod: { title: "start → first pod Running", unit: "s", ...chart },
    idleMemory: { title: "idle memory", unit: "MB", ...chart },
    idleCpu: { title: "idle CPU", unit: "% of a core", ...chart },
    serialPodP50: { title: "pod create → Running, p50", unit: "ms", ...chart },
    serialPodWorst: { title: "pod create → Running, worst", unit: "ms" },
    parallelPodP50: { title: `pod create → Running, ${podConcurrency} at a time, p50`, unit: "ms", ...chart },
    parallelPodWorst: { title: `pod create → Running, ${podConcurrency} at a time, worst`, unit: "ms" },
    deployment: { title: `Deployment of ${replicas} pods → available`, unit: "s", ...chart },
    podsMemory: { title: `memory with ${replicas} pods`, unit: "MB", ...chart },
    rollout: { title: `rollout of ${replicas} pods`, unit: "s", ...chart },
    recoveredApi: { title: "kill -9 of the control plane → API writes", unit: "s" },
    recoveredPod: { title: "kill -9 of the control plane → new pod available", unit: "s", ...chart },
    ...requestRows("ConfigMap"),
    ...requestRows("Pod"),
    watch: { title: `events to ${count(sizes.watchers)} watchers`, unit: "/s", ...chart },
    scheduling: { title: `pods bound to ${count(sizes.fakeNodes)} nodes (kubeadm limits the rate)`, unit: "/s" },
    listJson: { title: `list of ${listed} pods, JSON`, unit: "ms", ...chart },
    listProtobuf: { title: `list of ${listed} pods, protobuf`, unit: "ms", ...chart },
  } as const satisfies Record<string, BenchmarkMetric>;
}

export const benchmarkedVerbs = ["create", "get", "patch", "delete"] as const;
export type BenchmarkedKind = "ConfigMap" | "Pod";
type RequestRow<K extends BenchmarkedKind> = `${K} ${(typeof benchmarkedVerbs)[number]} ${"latency" | "rate"}`;

function requestRows<K extends BenchmarkedKind>(kind: K): Record<RequestRow<K>, BenchmarkMetric> {
  const rows = benchmarkedVerbs.flatMap((verb): [string, BenchmarkMetric][] => [
    [`${kind} ${verb} latency`, { title: `${kind} ${verb}, p50`, unit: "ms" }],
    [
      `${kind} ${verb} rate`,
      { title: `${kind} ${verb}, ${requestConcurrency} at a time`, unit: "/s", isInChart: kind === "Pod" },
    ],
  ]);
  return Object.fromEntries(rows) as Record<RequestRow<K>, BenchmarkMetric>;
}

export type BenchmarkMetricName = keyof ReturnType<typeof benchmarkMetricsOf>;

export type BenchmarkValues = Partial<Record<BenchmarkMetricName, number>>;

/** Each group of rows is measured on a freshly started system. */
export const benchmarkGroups = ["node", "requests", "lists"] as const;
export type BenchmarkGroup = (typeof benchmarkGroups)[number];

export interface ColdAndWarmResults {
  readonly cold: BenchmarkValues;
  readonly warm?: BenchmarkValues;
}
