/** CPU and memory: current usage, usage history and requests. */
import { aggregateRequests, keyOf, parseTime } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { NodeMetrics, PodMetrics } from "#api/types/metrics.v1beta1.ts";
import { memoizeByIdentity } from "./filter.ts";
import { quantityToNumber } from "./format.ts";

export interface CpuAndMemory {
  readonly cores: number;
  readonly bytes: number;
}

/** The format of the kubelet's `/stats/history`. */
export type UsageDataPoint = readonly [timeMs: number, cores: number, bytes: number];

export function sumCpuAndMemory(all: Iterable<CpuAndMemory | undefined>): CpuAndMemory {
  let cores = 0;
  let bytes = 0;
  for (const each of all) {
    cores = cores + (each?.cores ?? 0);
    bytes = bytes + (each?.bytes ?? 0);
  }
  return { cores, bytes };
}

export function cpuAndMemoryOf(list: Readonly<Record<string, string | number>> | undefined): CpuAndMemory {
  return { cores: quantityToNumber(list?.["cpu"]), bytes: quantityToNumber(list?.["memory"]) };
}

export const allocatableOf = (node: Node): CpuAndMemory => cpuAndMemoryOf(node.status?.allocatable);

export const requestsOf = memoizeByIdentity((pod: Pod): CpuAndMemory => {
  const requests = aggregateRequests(pod.spec);
  const amount = (name: string) => Number(requests.get(name)?.nanos ?? 0) / 1e9;
  return { cores: amount("cpu"), bytes: amount("memory") };
});

export interface TimestampedUsage extends CpuAndMemory {
  readonly timeMs: number;
}

/** Keyed by `namespace/name`, or by node name. */
export function usageFromMetrics(items: readonly (NodeMetrics | PodMetrics)[]): ReadonlyMap<string, TimestampedUsage> {
  return new Map(
    items.map((each) => {
      const parts = "containers" in each ? each.containers : [each];
      return [
        keyOf(each),
        { ...sumCpuAndMemory(parts.map(({ usage }) => cpuAndMemoryOf(usage))), timeMs: parseTime(each.timestamp) ?? 0 },
      ];
    }),
  );
}

const minuteMs = 60_000;

/**
 * Sums series that have one point per minute, each at a different second. To avoid dips, a point is carried forward for
 * up to 90 seconds, and a series' first point is carried back by up to a minute.
 */
export function sumUsageSeries(all: readonly (readonly UsageDataPoint[])[]): readonly UsageDataPoint[] {
  const series = all.filter((points) => points.length > 0);
  if (series.length <= 1) return series[0] ?? [];
  const firstMs = Math.min(...series.map((each) => each[0]![0]));
  const lastMs = Math.max(...series.map((each) => each.at(-1)![0]));
  const next = series.map(() => 0);
  const sums: UsageDataPoint[] = [];
  for (
    let timeMs = lastMs - Math.floor((lastMs - firstMs) / minuteMs) * minuteMs;
    timeMs <= lastMs;
    timeMs += minuteMs
  ) {
    const current = series.flatMap((points, at) => {
      while ((points[next[at]!]?.[0] ?? Infinity) <= timeMs) next[at]! += 1;
      const point = points[Math.max(0, next[at]! - 1)]!;
      return point[0] - timeMs < minuteMs && timeMs - point[0] <= 1.5 * minuteMs
        ? [{ cores: point[1], bytes: point[2] }]
        : [];
    });
    const { cores, bytes } = sumCpuAndMemory(current);
    if (current.length > 0) sums.push([timeMs, cores, bytes]);
  }
  return sums;
}

/** Returns the history followed by the points that the page collected itself. */
export function extendUsageHistory(
  history: readonly UsageDataPoint[],
  own: readonly UsageDataPoint[],
): readonly UsageDataPoint[] {
  const firstOwnMs = own[0]?.[0] ?? Infinity;
  return [...history.filter(([timeMs]) => timeMs < firstOwnMs), ...own];
}
