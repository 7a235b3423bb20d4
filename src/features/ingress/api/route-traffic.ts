import * as v from "valibot";
import type { Infer } from "#lib/base/schema/index.ts";

/** Each bucket is 19% wider than the last, as in schema 2 of Prometheus' native histograms. */
const bucketsPerDoubling = 4;

/** The buckets range from 0.1 ms to about an hour. */
export const latencyBucketOf = (durationMs: number): number =>
  Math.min(100, Math.round(Math.log2(Math.max(1, durationMs * 10)) * bucketsPerDoubling));

/** Returns the duration in the middle of a bucket. */
export const latencyBucketSeconds = (bucket: number): number => 2 ** (bucket / bucketsPerDoubling) / 10_000;

/** The requests that one node's proxy has completed for an Ingress or a route since its previous report. */
export type RouteTraffic = Infer<typeof routeTrafficSchema>;

export const routeTrafficSchema = v.object({
  kind: v.string(),
  namespace: v.string(),
  name: v.string(),
  requests: v.number(),
  /** Responses with a 5xx status. */
  errors: v.number(),
  /** Counts by `latencyBucketOf`. */
  latency: v.record(v.string(), v.number()),
});
