/** The latest requests that the proxies answered with an error. */
import type { FailedRequest } from "#features/ingress/api/failed-requests.ts";
import { type HistoryQuery, monitoringQueryPath, type UnavailableNode } from "./query.ts";

/** The query must name a namespace and its routes. The response is a `FailedRequestList`. */
export const failedRequestsPath = (query: HistoryQuery): string => monitoringQueryPath("failedrequests", query);

export interface FailedRequestList {
  /** Oldest first. */
  readonly requests: readonly FailedRequest[];
  readonly unavailable: readonly UnavailableNode[];
}
