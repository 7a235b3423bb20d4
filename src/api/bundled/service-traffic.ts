/**
 * ServiceTraffic: controllers' instructions to the proxies for one Service, and the proxies' traffic counts. It is
 * named after its Service, and exists only while an autoscaler or a guarded Deployment needs it.
 */
import type { NamespacedObject } from "../meta/object.ts";
import { countProperty, defineBundledKind, objectProperty, stringProperty } from "./bundled-kind.ts";

export interface ServiceTraffic extends NamespacedObject {
  readonly spec: ServiceTrafficSpec;
  /** `reports` is keyed by `<node>/<proxy>`. TrafficReportAuthors restricts a worker to its own entries. */
  readonly status?: { readonly reports?: Readonly<Record<string, TrafficReport>> };
}

export interface ServiceTrafficSpec {
  /** Hold requests while the Service has no endpoints, because an autoscaler will start a pod. */
  readonly holdRequests?: boolean;
  /** The pods of a version under canary analysis. */
  readonly canary?: {
    readonly addresses: readonly string[];
    /** Their share of HTTP requests. By default they are weighted like any other pod. */
    readonly percent?: number;
  };
}

/** A proxy's counts since its last report. */
export interface TrafficCounts {
  /** HTTP requests, or new connections to the Service's addresses. */
  readonly requests: number;
  /** HTTP requests that pods completed or failed. `errors` counts those with status 500 or higher. */
  readonly responses: number;
  readonly errors: number;
  /** The subsets of `responses` and `errors` that `canary` served. */
  readonly canaryResponses: number;
  readonly canaryErrors: number;
}

/** Exists only while requests are in flight or held, or connections are active. */
export interface TrafficReport extends TrafficCounts {
  /**
   * Has microsecond precision, so that no two reports are equal. Readers measure a report's age with their own clock.
   */
  readonly time: string;
  readonly periodMs: number;
}

/** A proxy reports at this interval while there is traffic. */
export const trafficReportIntervalMs = 2_000;

export const zeroTrafficCounts: TrafficCounts = {
  requests: 0,
  responses: 0,
  errors: 0,
  canaryResponses: 0,
  canaryErrors: 0,
};

export const sumTrafficCounts = (a: TrafficCounts, b: Partial<TrafficCounts>): TrafficCounts => ({
  requests: a.requests + (b.requests ?? 0),
  responses: a.responses + (b.responses ?? 0),
  errors: a.errors + (b.errors ?? 0),
  canaryResponses: a.canaryResponses + (b.canaryResponses ?? 0),
  canaryErrors: a.canaryErrors + (b.canaryErrors ?? 0),
});

const report = objectProperty(
  {
    time: { ...stringProperty, maxLength: 40 },
    periodMs: { ...countProperty, minimum: 1 },
    requests: countProperty,
    responses: countProperty,
    errors: countProperty,
    canaryResponses: countProperty,
    canaryErrors: countProperty,
  },
  ["time", "periodMs", "requests", "responses", "errors", "canaryResponses", "canaryErrors"],
);

export const { reference: serviceTraffic, definition: serviceTrafficDefinition } = defineBundledKind<ServiceTraffic>({
  kind: "ServiceTraffic",
  plural: "servicetraffic",
  namespaced: true,
  description: "Traffic to one Service, for autoscalers and rollouts. The cluster creates and deletes this object.",
  columns: [
    { name: "Holds", type: "boolean", jsonPath: ".spec.holdRequests" },
    { name: "Canary", type: "integer", jsonPath: ".spec.canary.percent" },
  ],
  spec: objectProperty({
    holdRequests: { type: "boolean" },
    canary: objectProperty(
      { addresses: { type: "array", items: stringProperty }, percent: { ...countProperty, maximum: 100 } },
      ["addresses"],
    ),
  }),
  status: objectProperty({ reports: { type: "object", additionalProperties: report } }),
});
