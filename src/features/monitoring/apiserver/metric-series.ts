/** Chooses the intervals of a metrics query, and turns measurements into the values that users see. */
import { latencyBucketSeconds } from "#features/ingress/api/route-traffic.ts";
import type { MetricName, MetricSeries, MetricsQuery } from "../api/index.ts";
import { dayMs, intervalStartMs, type Measurement, minuteMs, resolutions } from "../api/measurement.ts";

export interface MetricsRange {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stepMs: number;
  /** The end of the last minute that nodes have measured. The last interval may extend beyond it. */
  readonly measuredUntilMs: number;
}

export const pointsMax = 360;
const stepsMs = [1, 2, 5, 10, 20, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * minuteMs);
/** How long after the end of a minute all nodes have measured it. */
const samplingDelayMs = 2_000;

/** Limits the range to the retained history, and chooses the shortest step that needs at most about `points` values. */
export function metricsRangeOf(
  { sinceMs = 0, untilMs = Infinity, points = pointsMax }: MetricsQuery,
  nowMs: number,
): MetricsRange {
  const { fine, coarse } = resolutions;
  const measuredUntilMs = intervalStartMs(nowMs - samplingDelayMs, minuteMs);
  const clamp = (timeMs: number) => Math.min(Math.max(timeMs, nowMs - coarse.retentionMs), measuredUntilMs);
  const fromMs = clamp(sinceMs);
  const toMs = clamp(untilMs);
  const stepMsMin = Math.max((toMs - fromMs) / points, nowMs - fromMs > fine.retentionMs ? coarse.stepMs : fine.stepMs);
  const stepMs = stepsMs.find((each) => each >= stepMsMin) ?? dayMs;
  return {
    sinceMs: intervalStartMs(fromMs, stepMs),
    untilMs: Math.ceil(toMs / stepMs) * stepMs,
    stepMs,
    measuredUntilMs,
  };
}

/** `measurements` is keyed by the start of the interval. Metrics that were never measured are omitted. */
export function metricValuesOf(
  measurements: ReadonlyMap<number, Measurement>,
  { sinceMs, untilMs, stepMs, measuredUntilMs }: MetricsRange,
): MetricSeries["values"] {
  const values: Partial<Record<string, (number | null)[]>> = {};
  for (const [startMs, measurement] of measurements) {
    const durationMs = Math.min(stepMs, measuredUntilMs - startMs);
    for (const [name, value] of Object.entries(metricsOf(measurement, durationMs))) {
      if (value === undefined) continue;
      values[name] ??= Array<number | null>((untilMs - sinceMs) / stepMs).fill(null);
      values[name][(startMs - sinceMs) / stepMs] = Number.isInteger(value) ? value : Number(value.toPrecision(4));
    }
  }
  return values;
}

function metricsOf(
  { cpuMs, memoryBytes, restarts, storageBytes, requests, errors, latency = {} }: Measurement,
  durationMs: number,
): Record<MetricName, number | undefined> {
  return {
    cpuCores: cpuMs && cpuMs / durationMs,
    memoryBytes,
    restarts: restarts ?? (memoryBytes === undefined ? undefined : 0),
    storageBytes,
    requestsPerSecond: requests && (1000 * requests) / durationMs,
    errorsPerSecond: errors && (1000 * errors) / durationMs,
    latencyP50Seconds: quantileSeconds(latency, 0.5),
    latencyP95Seconds: quantileSeconds(latency, 0.95),
  };
}

function quantileSeconds(latency: NonNullable<Measurement["latency"]>, quantile: number): number | undefined {
  // Integer keys are enumerated in ascending order.
  const buckets = Object.entries(latency);
  let rank = quantile * buckets.reduce((sum, [, count]) => sum + count, 0);
  const found = buckets.find(([, count]) => (rank -= count) <= 0);
  return found && latencyBucketSeconds(Number(found[0]));
}
