/**
 * Duplicates the resource references in `../api`, because importing the originals would add their schemas to the
 * dashboard's initial bundle.
 */
import type { Resource } from "#dashboard/model/index.ts";
import type { HostClaim, RouteReport } from "../api/index.ts";

const own = { group: "kubun.dev", version: "v1alpha1" };

export const hostClaimResource: Resource<HostClaim> = {
  ...own,
  kind: "HostClaim",
  plural: "hostclaims",
  namespaced: false,
};
export const routeReportResource: Resource<RouteReport> = {
  ...own,
  kind: "RouteReport",
  plural: "routereports",
  namespaced: true,
};
