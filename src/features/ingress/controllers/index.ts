import { gatewayController } from "./gateway/controller.ts";
import { hostClaimController } from "./host-claims/controller.ts";
import { hostCertificatesController } from "./ingress/certificates-controller.ts";
import { ingressController } from "./ingress/controller.ts";
import { routeReportController } from "./route-reports/controller.ts";

export type { RoutingOptions } from "./options.ts";
export { watchProxyPorts } from "./routing.ts";

export const ingressControllers = [
  gatewayController,
  hostCertificatesController,
  hostClaimController,
  ingressController,
  routeReportController,
];
