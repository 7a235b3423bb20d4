/**
 * ServiceTraffic: what controllers ask of the proxies for one Service, and what the proxies have counted. It has the name of
 * its Service, and exists only while an autoscaler or a guarded Deployment needs it.
 */
import type { KubeObject } from "../meta/object.ts";
import { count, defineOwnKind, object, text } from "./own-kind.ts";

export interface ServiceTraffic extends KubeObject {
  readonly spec: ServiceTrafficSpec;
  /** `reports` is keyed by `<node>/<proxy>`. TrafficReportAuthors keeps a worker to its own entries. */
  readonly status?: { readonly reports?: Readonly<Record<string, TrafficReport>> };
}

export interface ServiceTrafficSpec {
  /** Requests wait while the Service has no endpoints, because an autoscaler will start a pod. */
  readonly holdRequests?: boolean;
  /** `newPods` describes the pods of a version that is on trial. */
  readonly newPods?: {
    readonly addresses: readonly string[];
    /** `percent` is their share of the HTTP requests. By default they get the same share as any other pods. */
    readonly percent?: number;
  };
}

/** `TrafficCounts` holds what a proxy has counted since its last report. */
export interface TrafficCounts {
  /** `requests` counts HTTP requests, or new connections to the addresses of the Service. */
  readonly requests: number;
  /**
   * `responses` counts the HTTP requests that pods have answered or failed, and `errors` those of them with a status
   * from 500 on.
   */
  readonly responses: number;
  readonly errors: number;
  /** `newResponses` and `newErrors` are the part of these two that `newPods` have served. */
  readonly newResponses: number;
  readonly newErrors: number;
}

/** It exists while requests run or wait, and while connections carry packets. */
export interface TrafficReport extends TrafficCounts {
  /** The time has microseconds, so that no two reports are equal. Readers measure the age with their own clock. */
  readonly time: string;
  readonly periodMs: number;
}

/** A proxy reports at this interval while there is traffic. */
export const trafficReportMs = 2_000;

export const noTraffic: TrafficCounts = { requests: 0, responses: 0, errors: 0, newResponses: 0, newErrors: 0 };

export const sumOfTraffic = (a: TrafficCounts, b: Partial<TrafficCounts>): TrafficCounts => ({
  requests: a.requests + (b.requests ?? 0),
  responses: a.responses + (b.responses ?? 0),
  errors: a.errors + (b.errors ?? 0),
  newResponses: a.newResponses + (b.newResponses ?? 0),
  newErrors: a.newErrors + (b.newErrors ?? 0),
});

const report = object(
  {
    time: { ...text, maxLength: 40 },
    periodMs: { ...count, minimum: 1 },
    requests: count,
    responses: count,
    errors: count,
    newResponses: count,
    newErrors: count,
  },
  ["time", "periodMs", "requests", "responses", "errors", "newResponses", "newErrors"],
);

export const { reference: serviceTraffic, definition: serviceTrafficDefinition } = defineOwnKind<ServiceTraffic>({
  kind: "ServiceTraffic",
  plural: "servicetraffic",
  namespaced: true,
  description: "The requests to one Service, for autoscalers and roll-outs. The cluster creates and deletes it.",
  columns: [
    { name: "Holds", type: "boolean", jsonPath: ".spec.holdRequests" },
    { name: "Canary", type: "integer", jsonPath: ".spec.newPods.percent" },
  ],
  spec: object({
    holdRequests: { type: "boolean" },
    newPods: object({ addresses: { type: "array", items: text }, percent: { ...count, maximum: 100 } }, ["addresses"]),
  }),
  status: object({ reports: { type: "object", additionalProperties: report } }),
});
