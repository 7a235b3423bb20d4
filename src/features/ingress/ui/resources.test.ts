import { expect, test } from "bun:test";
import { hostClaims, routeReports } from "../api/index.ts";
import { hostClaimResource, routeReportResource } from "./resources.ts";

test("the dashboard's HostClaim and RouteReport resource references match the API's", () => {
  expect([hostClaimResource, routeReportResource]).toEqual([hostClaims, routeReports]);
});
