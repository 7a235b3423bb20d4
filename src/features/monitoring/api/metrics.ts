/** The metrics history of nodes, workloads, volumes and routes. */
import { type HistoryQuery, monitoringQueryPath, type UnavailableNode } from "./query.ts";

export interface MetricsQuery extends HistoryQuery {
  /** Roughly the most values that each series may have. The default and maximum is 360. */
  readonly points?: number | undefined;
  /** Adds the selected objects up into one series, whose `object` is `total`. */
  readonly sum?: boolean | undefined;
}

/** The response is a `MetricsHistory`. */
export const metricsHistoryPath = (query: MetricsQuery): string => monitoringQueryPath("metrics", query);

export interface MetricsHistory {
  /** Value `i` of each series covers the interval that begins at `startMs + i * stepMs`. */
  readonly startMs: number;
  readonly stepMs: number;
  readonly series: readonly MetricSeries[];
  readonly unavailable: readonly UnavailableNode[];
}

export interface MetricSeries {
  readonly namespace?: string | undefined;
  /** `Kind/name` of a Node, a workload, a PersistentVolumeClaim, an Ingress or a Gateway API route. */
  readonly object: string;
  /** Null means that nothing was measured in the interval. */
  readonly values: Partial<Record<MetricName, readonly (number | null)[]>>;
}

/** Rates and cores are the interval's mean, bytes are its peak, and restarts are a count. Errors are 5xx responses. */
export type MetricName =
  | "cpuCores"
  | "memoryBytes"
  | "restarts"
  | "storageBytes"
  | "requestsPerSecond"
  | "errorsPerSecond"
  | "latencyP50Seconds"
  | "latencyP95Seconds";
