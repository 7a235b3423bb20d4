export { annotationsOfIngress, annotationsOfRoute } from "./annotations/read.ts";
export { verdictMessage } from "./annotations/reader.ts";
export { nginxPrefix, routeAnnotations } from "./annotations/tables.ts";
export {
  type PlannedCondition,
  plannedCondition,
  gatewayController,
  type GatewayFacts,
  type GatewayObjects,
  isPresentOnlyIfTrue,
  isProblem,
  isReferenceOf,
  isServedGateway,
  referencesOfGateway,
  referencesOfPolicy,
  routesOf,
} from "./gateway/facts.ts";
export { type HostUseFacts, hostUsesOfRoutes } from "./gateway/host-uses.ts";
export type { GatewayPlan } from "./gateway/plan.ts";
export {
  addressRequestsOf,
  ownEndpoints,
  ownService,
  ownServiceOf,
  type ServiceRequest,
} from "./gateway/own-address.ts";
export {
  conflictMessage,
  domainsOf,
  type HostOwner,
  HostOwners,
  type HostUse,
  isAutomatic,
  wildcardOf,
} from "./hosts.ts";
export { keyOfOwner } from "./ingress/plan.ts";
export { hostUsesOf, referencesOfIngress } from "./ingress/rules.ts";
export { TooMuchWorkError } from "./pattern.ts";
export { IncrementalPlanner, planRouting, type RoutingPlan } from "./plan.ts";
export { probeHost } from "./probe-host.ts";
export {
  type Data,
  dataOf,
  nameOfReference,
  problemOfData,
  referencesOf,
  schemeOfHash,
  usersOf,
} from "./references.ts";
export type * from "./route.ts";
export {
  challengeAnnotation,
  classNameOf,
  ingressController,
  isServed,
  type ProxySettings,
  readSettings,
  servedIngresses,
  settingsOf,
  thumbprintAnnotation,
} from "./settings.ts";
export { type RoutingInformers, RoutingSource } from "./source.ts";
export { type RoutedRequest, RouteTable } from "./table.ts";
export { expandTemplate, type Template, type Variable } from "./template.ts";
export { memoizeByObject } from "./reuse.ts";
