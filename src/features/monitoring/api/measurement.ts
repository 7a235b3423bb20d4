/** The unit of the metrics history, as nodes store it and send it to the API server. */
import * as v from "valibot";
import type { Infer } from "#lib/base/schema/index.ts";

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/** The intervals that nodes store, and for how long. */
export const resolutions = {
  fine: { stepMs: minuteMs, retentionMs: 2 * dayMs },
  coarse: { stepMs: 10 * minuteMs, retentionMs: 8 * dayMs },
} as const;

const amount = v.pipe(v.number(), v.minValue(0), v.maxValue(Number.MAX_SAFE_INTEGER));

/** What one object did in one interval. */
export type Measurement = Infer<typeof measurementSchema>;

const measurementSchema = v.partial(
  v.object({
    cpuMs: amount,
    restarts: amount,
    requests: amount,
    errors: amount,
    /** Request counts by `latencyBucketOf`. */
    latency: v.record(v.pipe(v.string(), v.regex(/^(\d\d?|100)$/)), amount),
    memoryBytes: amount,
    storageBytes: amount,
  }),
);

/** The measurements of one namespace in one interval. */
export type MeasurementRow = Infer<typeof measurementRowSchema>;

export const measurementRowSchema = v.object({
  startMs: amount,
  /** Empty for the node itself. */
  namespaceUid: v.string(),
  /** Keyed by `Kind/name`. */
  objects: v.record(v.pipe(v.string(), v.regex(/^\w{1,63}\/[ -~]{1,253}$/)), measurementSchema),
});

/** Both ends of the range are multiples of `stepMs`, which is a multiple of a stored resolution. */
export interface MeasurementQuery {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stepMs: number;
  /** The default is all namespaces and the node itself. */
  readonly namespaceUid?: string | undefined;
  readonly objects?: readonly string[] | undefined;
}

export const intervalStartMs = (timeMs: number, stepMs: number): number => timeMs - (timeMs % stepMs);

/** Combines the measurements of different pods or objects in the same interval. */
export const addMeasurements = (a: Measurement | undefined, b: Measurement) => combine(a, b, (x, y) => x + y);

/** Combines consecutive measurements of one object. Bytes keep their peak. */
export const downsample = (a: Measurement | undefined, b: Measurement) => combine(a, b, Math.max);

function combine(a: Measurement = {}, b: Measurement, combineBytes: (a: number, b: number) => number): Measurement {
  const result = { ...a };
  for (const key of ["cpuMs", "restarts", "requests", "errors"] as const)
    if (b[key] !== undefined) result[key] = (a[key] ?? 0) + b[key];
  for (const key of ["memoryBytes", "storageBytes"] as const)
    if (b[key] !== undefined) result[key] = combineBytes(a[key] ?? 0, b[key]);
  if (b.latency === undefined) return result;
  const latency = { ...a.latency };
  for (const [bucket, count] of Object.entries(b.latency)) latency[bucket] = (latency[bucket] ?? 0) + count;
  return { ...result, latency };
}
