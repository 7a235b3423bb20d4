/** The objects that the ingress problem rules read, and their API paths. */
import { type CoreState, namespacedSource, type SourcesOf } from "#api/problems/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import type { RouteReport } from "../api/index.ts";

export interface IngressState extends CoreState {
  readonly routeReports?: readonly RouteReport[];
  /** All Ingress Events, including Normal ones, which clear an earlier certificate failure. */
  readonly ingressEvents?: readonly Event[];
}

export const ingressSources: SourcesOf<IngressState> = {
  routeReports: namespacedSource("/apis/kubun.dev/v1alpha1/routereports"),
  ingressEvents: namespacedSource("/api/v1/events?fieldSelector=involvedObject.kind%3DIngress"),
};
