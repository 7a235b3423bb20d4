/** Selects the figures for the summary table at the top of bench/RESULTS.md. */
import type { BenchmarkMetricName } from "../../bench/upstream/rows.ts";
import type { ResultPath } from "./result-tables.ts";

export interface SummaryRow {
  readonly title: string;
  /** Name of the benchmark whose recording contains the figures. */
  readonly benchmark: string;
  /** Appended to the number, including any space. */
  readonly unit: string;
  readonly metric: ResultPath;
  /** The same measurement for the system that kubun is compared with. */
  readonly other?: { readonly name: string; readonly metric: ResultPath };
}

function versusUpstream(title: string, name: BenchmarkMetricName, unit: string): SummaryRow {
  const median = (system: string): ResultPath => ["cold", { name }, "values", system, "median"];
  const other = { name: "Kubernetes", metric: median("upstream") };
  return { title, benchmark: "upstream", unit, metric: median("kubun"), other };
}

function inUse(title: string, field: string, unit: string): SummaryRow {
  const of = (system: string): ResultPath => ["systems", { system }, field];
  return {
    title,
    benchmark: "in-use",
    unit,
    metric: of("kubun"),
    other: { name: "Kubernetes", metric: of("upstream") },
  };
}

function versusSwarm(title: string, metric: string, unit: string): SummaryRow {
  const of = (system: string): ResultPath => ["rows", { metric }, system];
  return {
    title,
    benchmark: "orchestrators",
    unit,
    metric: of("kubun"),
    other: { name: "Docker Swarm", metric: of("swarm") },
  };
}

const inUseRows = [
  inUse("Memory with 50 pods and operators", "memoryMegabytes", " MB"),
  inUse("CPU with 50 pods and operators, share of one core", "cpuPercent", " %"),
  inUse("Disk writes per day with 50 pods and operators", "megabytesPerDay", " MB"),
];

const swarmRows = [
  versusSwarm("Memory with 1 container", "memory with 1 container, MB", " MB"),
  versusSwarm("Memory with 50 containers", "memory with 50 containers, MB", " MB"),
  versusSwarm("Scaling to 50 containers", "scale to 50 containers, s", " s"),
];

const scheduling: SummaryRow = {
  title: "Scheduling throughput on 5,000 nodes",
  benchmark: "agent-scheduler",
  unit: " pods/s",
  metric: [{ workload: "SchedulingBasic" }, "podsPerSecond"],
};

const reconciling: SummaryRow = {
  title: "Reconcile latency, from scaling a Deployment until its simulated pod is ready",
  benchmark: "agent-reconcile",
  unit: " ms",
  metric: ["change1SettledP50Ms"],
};

export const summaryRows: readonly SummaryRow[] = [
  ...inUseRows,
  versusUpstream("Idle memory of a single-node cluster", "idleMemory", " MB"),
  versusUpstream("Idle CPU shortly after startup, share of one core", "idleCpu", " %"),
  {
    title: "Disk writes per day of an idle single-node cluster",
    benchmark: "idle",
    unit: " MB",
    metric: [{ node: "alone" }, "megabytesADay"],
  },
  versusUpstream("Cold start until the API is ready", "ready", " s"),
  versusUpstream("Cold start until the first pod runs", "firstPod", " s"),
  versusUpstream("Pod startup, median", "serialPodP50", " ms"),
  versusUpstream("Rolling update of 100 pods", "rollout", " s"),
  versusUpstream("API writes (ConfigMap creates), 32 at a time", "ConfigMap create rate", "/s"),
  scheduling,
  reconciling,
  ...swarmRows,
  {
    title: "Store failover after the leader is killed, median",
    benchmark: "store",
    unit: " ms",
    metric: ["kubun", "killedLeaderP50Ms"],
    other: { name: "etcd", metric: ["etcd", "killedLeaderP50Ms"] },
  },
  {
    title: "Compose `up` until healthy, the `shop` test project",
    benchmark: "compose",
    unit: " ms",
    metric: ["rows", { project: "shop" }, "kubunMs"],
    other: { name: "Docker Compose", metric: ["rows", { project: "shop" }, "dockerMs"] },
  },
  {
    title: "Ingress requests on keep-alive connections",
    benchmark: "ingress",
    unit: "/s",
    metric: ["rows", { proxy: "kubun", workload: "HTTP/1.1 keep-alive" }, "rate"],
    other: { name: "nginx", metric: ["rows", { proxy: "nginx", workload: "HTTP/1.1 keep-alive" }, "rate"] },
  },
  {
    title: "First backup of an idle 2 GB volume",
    benchmark: "backup",
    unit: " ms",
    metric: ["firstMs"],
    other: { name: "restic", metric: ["resticFirstMs"] },
  },
];

/** The table in README.md. */
export const readmeRows: readonly SummaryRow[] = [
  versusUpstream("Idle memory of a single-node cluster", "idleMemory", " MB"),
  versusUpstream("Cold start to the first running pod", "firstPod", " s"),
  versusUpstream("Rolling update of 100 pods", "rollout", " s"),
  versusUpstream("API writes per second, 32 clients", "ConfigMap create rate", ""),
  scheduling,
  { ...reconciling, title: "Reconcile latency, scaling to a ready pod" },
];
