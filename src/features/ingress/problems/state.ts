/** The objects that the ingress problem rules read, and their API paths. */
import { type CoreClusterState, namespacedProblemSource, type ProblemSourcesOf } from "#api/problems/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import type { RouteReport } from "../api/index.ts";

export interface IngressState extends CoreClusterState {
  readonly routeReports?: readonly RouteReport[];
  /** All Ingress Events, including Normal ones, which clear an earlier certificate failure. */
  readonly ingressEvents?: readonly Event[];
}

export const ingressProblemSources: ProblemSourcesOf<IngressState> = {
  routeReports: namespacedProblemSource("/apis/kubun.dev/v1alpha1/routereports"),
  ingressEvents: namespacedProblemSource("/api/v1/events?fieldSelector=involvedObject.kind%3DIngress"),
};
