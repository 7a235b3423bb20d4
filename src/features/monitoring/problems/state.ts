import type { CoreClusterState, ProblemSourcesOf } from "#api/problems/index.ts";
import { type RouteErrors, routeErrorsPath } from "../api/route-errors.ts";

export interface MonitoringState extends CoreClusterState {
  readonly routeErrors?: readonly RouteErrors[];
}

export const monitoringProblemSources: ProblemSourcesOf<MonitoringState> = {
  routeErrors: { path: routeErrorsPath, isList: false, isPerNamespace: true },
};
