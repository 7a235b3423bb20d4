/** Formats the results of `agent bench` as text for users who want to size a machine. Pure. */
import { lookupTable } from "#lib/base/index.ts";
import type { MillionPodsResults } from "./million.ts";
import type { SchedulerBenchResults } from "./scheduler/run.ts";

export interface ReportRow {
  readonly what: string;
  readonly value: number;
  /** Rows with the same unit can be charted together. */
  readonly unit: string;
}

export interface BenchReport {
  readonly rows: readonly ReportRow[];
  /** Sentences that explain the terms in the rows. */
  readonly legend: readonly string[];
  /** One-sentence summary of the machine's capacity. */
  readonly verdict: string;
}

type Results = Readonly<Record<string, unknown>>;

const count = (value: unknown): string => Math.round(Number(value)).toLocaleString("en");
/** Rounds to three significant digits, like the rows. */
const about = (value: unknown): string => Number(value).toLocaleString("en", { maximumSignificantDigits: 3 });
const percentiles = "Half of the samples were faster than the median, and 99% were faster than the slowest percent.";
const cpuTime = "CPU time covers the whole control plane, including its clients and simulated nodes.";
const statistics = lookupTable<string>({ P50: "median", P99: "slowest percent" });

/**
 * Describes a result whose name matches `pattern`. The first match wins, and unmatched results appear only in the JSON.
 */
type Phrase = readonly [pattern: RegExp, what: (...parts: readonly string[]) => string, unit: string];

function rowsOf(results: Results, phrases: readonly Phrase[]): readonly ReportRow[] {
  return Object.entries(results).flatMap(([name, value]) => {
    const [pattern, what, unit] = phrases.find(([each]) => each.test(name)) ?? [];
    if (pattern === undefined || typeof value !== "number") return [];
    return { what: what!(...pattern.exec(name)!.slice(1)), value, unit: unit! };
  });
}

export function storeBenchReport(results: Results): BenchReport {
  const writers = (number: string) => (number === "1" ? "one client" : `${count(number)} clients`);
  return {
    rows: rowsOf(results, [
      [/^fdatasyncP50Ms$/, () => "disk sync latency, median", "ms"],
      [/^put(\d+)WritersPerSecond$/, (number) => `writes with ${writers(number)}`, "per second"],
      [/^put(\d+)Writers(P\d+)Ms$/, (number, of) => `write latency with ${writers(number)}, ${statistics[of]}`, "ms"],
      [/^reopenMs$/, () => `startup with ${count(results["reopenKeys"])} keys`, "ms"],
    ]),
    legend: ["Each write is 256 bytes, and is synced to disk before it is acknowledged.", percentiles],
    verdict: `This disk sustains ${about(results["put1WritersPerSecond"])} writes per second for one client, and ${about(results["put1000WritersPerSecond"])} for many.`,
  };
}

export function apiBenchReport(results: Results): BenchReport {
  const requests: Readonly<Record<string, string>> = {
    get: "reading a pod",
    create: "creating a ConfigMap",
    patch: "changing a pod",
    list: `listing ${count(results["objects"])} pods`,
    list500: "listing 500 pods",
  };
  return {
    rows: rowsOf(results, [
      [/^(\w+)PerSecond$/, (name) => requests[name]!, "per second"],
      [/^(\w+?)(P\d+)Ms$/, (name, of) => `${requests[name]}, ${statistics[of]}`, "ms"],
    ]),
    legend: [
      `Lists run one at a time, and other requests ${count(results["concurrency"])} at a time, without a network.`,
      percentiles,
    ],
    verdict: `This machine serves ${about(results["getPerSecond"])} pod reads or ${about(results["patchPerSecond"])} pod updates per second.`,
  };
}

export function reconcileBenchReport(results: Results): BenchReport {
  const deployments = (number: string) => (number === "1" ? "one Deployment" : `${count(number)} Deployments at once`);
  const replicas = count(results["replicas"]);
  const idlePercent = Number(results["idleCpuMicrosecondsPerMinute"]) / 600_000;
  return {
    rows: rowsOf({ ...results, ...(idlePercent >= 0 && { idlePercent }) }, [
      [/^change(\d+)Settled(P\d+)Ms$/, (number, of) => `scaling ${deployments(number)}, ${statistics[of]}`, "ms"],
      [/^rollout(\d+)Ms$/, (number) => `rolling out ${deployments(number)}`, "ms"],
      [/^largeReadyMs$/, () => `starting ${replicas} replicas`, "ms"],
      [/^nodeLossReplacedMs$/, () => "replacing the pods of a lost node", "ms"],
      [/^newLeaderFirstReconcileMs$/, () => "first reconcile by a new leader", "ms"],
      [/^idlePercent$/, () => `CPU time for ${count(results["nodes"])} idle nodes`, "% of a core"],
    ]),
    legend: [
      "Each measurement ends when the new pods are ready. Simulated pods start immediately unless --start-ms is set.",
      percentiles,
      cpuTime,
    ],
    verdict: `The controllers on this machine start ${replicas} pods in ${about(Number(results["largeReadyMs"]) / 1000)} seconds.`,
  };
}

export function schedulerBenchReport(all: readonly SchedulerBenchResults[]): BenchReport {
  const rows = all.flatMap((each) => [
    ...rowsOf({ ...each }, [
      [
        /^podsPerSecond$/,
        () => `${each.workload}: ${count(each.pods)} pods on ${count(each.nodes)} nodes`,
        "pods per second",
      ],
      [/^upstreamFloorPodsPerSecond$/, () => "  upstream floor", "pods per second"],
      [/^createToBound(P\d+)Ms$/, (of) => `  from creation to binding, ${statistics[of]}`, "ms"],
      [/^cpuMicrosecondsPerPod$/, () => "  CPU time", "µs per pod"],
      [/^peakRssMegabytes$/, () => "  peak memory", "MB"],
    ]),
  ]);
  const slowest = all.reduce((least, each) => (each.podsPerSecond < least.podsPerSecond ? each : least));
  return {
    rows,
    legend: [
      "The floor is the lowest rate that the Kubernetes scheduler benchmarks accept, on upstream's machines.",
      percentiles,
      cpuTime,
    ],
    verdict: `This machine schedules at least ${about(slowest.podsPerSecond)} pods per second in a cluster of ${count(slowest.nodes)} nodes.`,
  };
}

export function millionPodsReport(results: MillionPodsResults): BenchReport {
  const { pods, nodes, seconds, peakRssMegabytes, podsPerSecondByTenth } = results;
  const rows = rowsOf({ ...results }, [
    [/^seconds$/, () => `starting ${count(pods)} pods`, "s"],
    [/^cpuMicrosecondsPerPod$/, () => "CPU time", "µs per pod"],
    [/^peakRssMegabytes$/, () => "peak memory", "MB"],
    [/^furtherPodBound(P\d+)Ms$/, (of) => `scheduling one more pod, ${statistics[of]}`, "ms"],
  ]);
  const tenths = podsPerSecondByTenth.map((value, index) => ({
    what: `up to ${10 * (index + 1)} % of the pods`,
    value,
    unit: "pods per second",
  }));
  return {
    rows: [...rows, ...tenths],
    legend: ["The nodes are simulated, and no container runs.", percentiles, cpuTime],
    verdict: `This machine runs a control plane for ${count(pods)} pods on ${count(nodes)} nodes in ${(peakRssMegabytes / 1024).toFixed(1)} GB of memory, and starts the pods in ${count(seconds)} seconds.`,
  };
}
