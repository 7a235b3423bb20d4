export { annotationsOfIngress, annotationsOfRoute } from "./annotations/read.ts";
export { verdictMessage } from "./annotations/reader.ts";
export { nginxPrefix, routeAnnotations } from "./annotations/tables.ts";
export {
  type PlannedCondition,
  plannedCondition,
  gatewayControllerName,
  type GatewayInput,
  type GatewayObjects,
  isNegativePolarity,
  isProblemCondition,
  isReferencedByGateway,
  isServedGateway,
  referencesOfGateway,
  referencesOfPolicy,
  gatewayRoutesOf,
} from "./gateway/input.ts";
export { type HostUseInput, hostUsesOfRoutes } from "./gateway/host-uses.ts";
export type { GatewayPlan } from "./gateway/plan.ts";
export {
  addressRequestsOf,
  gatewayEndpointSlice,
  newGatewayService,
  findGatewayService,
  type GatewayServiceRequest,
} from "./gateway/gateway-service.ts";
export {
  hostConflictMessage,
  parentDomainsOf,
  type HostOwner,
  HostOwners,
  type HostUse,
  isAutoCreatedClaim,
  wildcardOf,
} from "./hosts.ts";
export { keyOfOwner } from "./ingress/plan.ts";
export { hostUsesOf, referencesOfIngress } from "./ingress/rules.ts";
export { MatchBudgetError } from "./pattern.ts";
export { IncrementalPlanner, planRouting, type RoutingPlan } from "./plan.ts";
export { probeHost } from "./probe-host.ts";
export {
  type DecodedData,
  decodedDataOf,
  nameOfReference,
  validateReferencedData,
  routeDataReferencesOf,
  schemeOfHash,
  basicAuthUsersOf,
} from "./references.ts";
export type * from "./route.ts";
export {
  challengeAnnotation,
  ingressClassNameOf,
  ingressControllerName,
  isServedIngress,
  type ProxySettings,
  readProxySettings,
  servedIngresses,
  proxySettingsOf,
  thumbprintAnnotation,
} from "./settings.ts";
export { type RoutingInformers, RoutingSource } from "./source.ts";
export { type RoutedRequest, RouteTable } from "./table.ts";
export { expandTemplate, type NginxTemplate, type NginxVariable } from "./template.ts";
export { memoizeByObject } from "./reuse.ts";
