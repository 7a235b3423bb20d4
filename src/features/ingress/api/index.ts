/** The Gateway API kinds and kubun's own ingress kinds. `routing/` derives the route table from them. */
import type { Manifest } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { hostClaimDefinition } from "./kinds/host-claim.ts";
import { routeReportDefinition } from "./kinds/route-report.ts";

export { localhostClientsAnnotation } from "./localhost-clients.ts";
export * from "./gateway-informers.ts";
export * from "./kinds/gateway-api.ts";
export * from "./kinds/host-claim.ts";
export * from "./kinds/route-report.ts";

export const ingressKinds: readonly Manifest<CustomResourceDefinition>[] = [hostClaimDefinition, routeReportDefinition];
