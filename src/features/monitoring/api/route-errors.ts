import { monitoringPath } from "./query.ts";

/** The Node annotation in which a kubelet lists the routes that keep failing on its node, as JSON. */
export const routeErrorsAnnotation = "kubun.dev/route-errors";

/** The most routes that one node reports. */
export const routeErrorsMax = 50;

/** The response is a list of `RouteErrors`, merged from all nodes. Tenants cannot read the annotations themselves. */
export const routeErrorsPath = `${monitoringPath}/routeerrors`;

export interface RouteErrors {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** Unix time of the first errors. */
  readonly sinceMs: number;
  /** The approximate share of 5xx responses since then. */
  readonly percent: number;
}
