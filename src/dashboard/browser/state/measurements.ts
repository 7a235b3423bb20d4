/** CPU and memory usage from `metrics.k8s.io`, and its history from the kubelets. */
import { useMemo, useRef } from "preact/hooks";
import { keyOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { NodeMetrics, PodMetrics } from "#api/types/metrics.v1beta1.ts";
import {
  extendUsageHistory,
  type TimestampedUsage,
  usageFromMetrics,
  type UsageDataPoint,
  sumCpuAndMemory,
  sumUsageSeries,
} from "../../model/usage.ts";
import { requestList } from "./api.ts";
import { resourceListPath, type ListSelector, useAsyncResult } from "./lists.ts";
import { isViewingHistory } from "./navigation.ts";

export type UsageSamples = ReadonlyMap<string, TimestampedUsage>;

const none: UsageSamples = new Map();

/** Returns an empty map for the past, and for a user without permission. */
export function useUsageSamples(plural: "nodes" | "pods", selection?: ListSelector): UsageSamples {
  const resource = { group: "metrics.k8s.io", version: "v1beta1", kind: "", plural, namespaced: plural === "pods" };
  const path = resourceListPath(resource, selection);
  const load = async (signal: AbortSignal) =>
    usageFromMetrics((await requestList<NodeMetrics | PodMetrics>(path, signal)).items);
  return useAsyncResult(isViewingHistory.value ? undefined : path, load, 10_000).value ?? none;
}

export interface UsageScope {
  readonly nodes: readonly string[];
  /** `namespace/name` of pods on these nodes. If absent, the subject is the nodes themselves. */
  readonly pods?: readonly string[];
}

export function usageScopeOf(pods: readonly Pod[]): UsageScope {
  return { nodes: [...new Set(pods.flatMap(({ spec }) => spec?.nodeName ?? []))], pods: pods.map(keyOf) };
}

/** Each node returns the history of all its pods, so no history is loaded for more nodes than this. */
const nodesMax = 16;
const ownPointsMax = 360;

/** Returns total usage over time. Without permission for `nodes/proxy`, the series starts when the page is opened. */
export function useUsage({ nodes, pods }: UsageScope, measurements: UsageSamples): readonly UsageDataPoint[] {
  const load = async (signal: AbortSignal) => {
    const { readNodeHistory } = await import("./node-history.ts");
    return Promise.all(nodes.map((name) => readNodeHistory(name, signal).catch(() => undefined)));
  };
  const histories = useAsyncResult(nodes.length > nodesMax ? undefined : nodes.toSorted().join(), load, 300_000).value;
  const own = useRef<readonly UsageDataPoint[]>([]);
  return useMemo(() => {
    const present = (pods ?? nodes).flatMap((key) => measurements.get(key) ?? []);
    const { cores, bytes } = sumCpuAndMemory(present);
    const timeMs = present.reduce((last, each) => Math.max(last, each.timeMs), 0);
    if (timeMs > (own.current.at(-1)?.[0] ?? 0))
      own.current = [...own.current.slice(-ownPointsMax), [timeMs, cores, bytes]];
    const series = (histories ?? []).flatMap((each) =>
      !each ? [] : (pods?.map((key) => each.pods[key] ?? []) ?? [each.node]),
    );
    return extendUsageHistory(sumUsageSeries(series), own.current);
  }, [histories, measurements, (pods ?? nodes).join()]);
}
