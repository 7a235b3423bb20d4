export { annotationsOfIngress, annotationsOfRoute } from "./annotations/read.ts";
export { annotationSupportMessage } from "./annotations/reader.ts";
export { nginxPrefix, routeAnnotations, traefikPrefix } from "./annotations/tables.ts";
export { caDomainsOf, caDomainsRemedy, isInDomains, privateDomains } from "./ca-domains.ts";
export {
  type PlannedCondition,
  plannedCondition,
  gatewayControllerName,
  type GatewayInput,
  type GatewayObjects,
  isNegativePolarity,
  isProblemCondition,
  isReferencedByGateway,
  isManagedGateway,
  gatewayDataReferencesOf,
  policyDataReferencesOf,
  gatewayRoutesOf,
} from "./gateway/input.ts";
export { type HostnameUsageInput, allRouteHostnameUsages } from "./gateway/host-uses.ts";
export type { GatewayPlan } from "./gateway/plan.ts";
export {
  addressRequestsOf,
  gatewayNodePortsOf,
  newGatewayService,
  findGatewayService,
  type GatewayServiceRequest,
} from "./gateway/gateway-service.ts";
export {
  hostConflictMessage,
  parentDomainsOf,
  type HostOwner,
  HostOwners,
  type HostnameUsage,
  isAutoCreatedClaim,
  wildcardOf,
} from "./hosts.ts";
export { portProtocolOf } from "./gateway/listeners.ts";
export { routeOwnerKey } from "./ingress/plan.ts";
export { ingressHostnameUsages, ingressDataReferencesOf } from "./ingress/rules.ts";
export { MatchBudgetError } from "./pattern.ts";
export { IncrementalPlanner, planRouting, type RoutingPlan } from "./plan.ts";
export { probeHost } from "./probe-host.ts";
export {
  type DecodedData,
  decodedDataOf,
  formatDataReference,
  validateReferencedData,
  routeDataReferencesOf,
  passwordHashSchemeOf,
  basicAuthUsersOf,
  requestHeadersOf,
} from "./references.ts";
export type * from "./route.ts";
export {
  challengeAnnotation,
  ingressClassNameOf,
  ingressControllerName,
  isManagedIngress,
  type ProxySettings,
  readProxySettings,
  managedIngresses,
  noGlobalAuthMessage,
  proxySettingsOf,
  thumbprintAnnotation,
} from "./settings.ts";
export { type RoutingInformers, RoutingSource } from "./source.ts";
export { type RoutedRequest, RouteTable } from "./table.ts";
export { countRoutes, type RoutingObjects, routesPerNamespaceMax } from "./route-counts.ts";
export { expandTemplate, type NginxTemplate, type NginxVariable } from "./template.ts";
export { memoizeByObject } from "./reuse.ts";
export { portHoldersOf, portTakenMessage } from "./port-holders.ts";
