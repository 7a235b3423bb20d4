export { secretsOf } from "./certificates.ts";
export {
  challengeAnnotation,
  ingressController,
  keyOfOwner,
  ownClassName,
  servedIngresses,
  thumbprintAnnotation,
} from "./ingress.ts";
export {
  type Finding,
  finding,
  gatewayController,
  type GatewayObjects,
  isCertificateOf,
  isProblem,
  isServedGateway,
} from "./gateway/facts.ts";
export type { GatewayPlan } from "./gateway/plan.ts";
export { ownEndpoints, ownService, ownServiceOf } from "./gateway/own-address.ts";
export { addedClaims, claimsOf, displacedClaim, type HostObjects } from "./host-takeover.ts";
export { TooMuchWorkError } from "./pattern.ts";
export type { RoutingPlan } from "./plan.ts";
export type * from "./route.ts";
export { type RoutingInformers, RoutingSource } from "./source.ts";
export { type RoutedRequest, RouteTable, wildcardOf } from "./table.ts";
export { probeHost } from "./probe-host.ts";
