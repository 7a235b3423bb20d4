/** Builds the status of Gateways and their routes from the plan. Pure. */
import { type KubeObject, setCondition } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import type { Condition } from "#api/types/meta.v1.ts";
import { equalJson } from "#lib/base/index.ts";
import type {
  BackendTlsPolicy,
  Gateway,
  GatewayClass,
  GatewayRoute,
  RouteParentStatus,
} from "../../api/kinds/gateway-api.ts";
import {
  type PlannedCondition,
  plannedCondition,
  gatewayControllerName,
  type GatewayPlan,
  isNegativePolarity,
  isProblemCondition,
} from "../../api/routing/index.ts";

export interface GatewayStatusContext {
  /** RFC 3339. */
  readonly now: string;
  /** The Gateway's dedicated addresses, or else the node addresses. */
  readonly addresses: readonly string[];
}

/** The Gateway API defines these names and their order. */
const features = [
  "BackendTLSPolicy",
  "BackendTLSPolicySANValidation",
  "GRPCRoute",
  "GRPCRouteNamedRouteRule",
  "Gateway",
  "GatewayBackendClientCertificate",
  "GatewayFrontendClientCertificateValidation",
  "GatewayFrontendClientCertificateValidationInsecureFallback",
  "GatewayPort8080",
  "HTTPRoute",
  "HTTPRoute303RedirectStatusCode",
  "HTTPRoute307RedirectStatusCode",
  "HTTPRoute308RedirectStatusCode",
  "HTTPRouteBackendProtocolH2C",
  "HTTPRouteBackendProtocolWebSocket",
  "HTTPRouteBackendRequestHeaderModification",
  "HTTPRouteBackendTimeout",
  "HTTPRouteCORS",
  "HTTPRouteDestinationPortMatching",
  "HTTPRouteHostRewrite",
  "HTTPRouteMethodMatching",
  "HTTPRouteNamedRouteRule",
  "HTTPRouteParentRefPort",
  "HTTPRoutePathRedirect",
  "HTTPRoutePathRewrite",
  "HTTPRoutePortRedirect",
  "HTTPRouteQueryParamMatching",
  "HTTPRouteRequestMirror",
  "HTTPRouteRequestMultipleMirrors",
  "HTTPRouteRequestPercentageMirror",
  "HTTPRouteRequestTimeout",
  "HTTPRouteResponseHeaderModification",
  "HTTPRouteSchemeRedirect",
  "ReferenceGrant",
  "TLSRoute",
].map((name) => ({ name }));

export function gatewayClassStatusOf(object: GatewayClass, now: string): GatewayClass {
  const conditions = merge(object.status?.conditions, [plannedCondition("Accepted", true, "Accepted")], object, now);
  return { ...object, status: { ...object.status, conditions, supportedFeatures: features } };
}

export function gatewayStatusOf(
  planned: GatewayPlan["gateways"][number],
  { now, addresses }: GatewayStatusContext,
): Gateway {
  const { gateway, plannedConditions, listeners } = planned;
  const { status, spec } = gateway;
  const wanted = (spec.addresses ?? []).flatMap(({ value }) => (value === undefined ? [] : [value]));
  const unknown = wanted.filter((value) => !addresses.includes(value));
  const programmed =
    unknown.length > 0
      ? plannedCondition("Programmed", false, "AddressNotUsable", `no node has the address ${unknown.join(", ")}`)
      : addresses.length === 0
        ? plannedCondition("Programmed", false, "AddressNotAssigned", "there are no available nodes")
        : plannedCondition("Programmed", true, "Programmed");
  const used = unknown.length > 0 ? [] : wanted.length > 0 ? wanted : addresses;
  return {
    ...gateway,
    status: {
      ...status,
      addresses: used.slice(0, addressesMax).map((value) => ({ type: "IPAddress", value })),
      conditions: merge(status?.conditions, [...plannedConditions, programmed], gateway, now),
      listeners: listeners.map(({ plannedConditions: found, ...each }) => {
        const before = status?.listeners?.find(({ name }) => name === each.name);
        return { ...each, conditions: merge(before?.conditions, found, gateway, now) };
      }),
    },
  };
}

/** The Gateway API's limit. */
const addressesMax = 16;

/** Keeps the entries that other controllers wrote. */
export function routeStatusOf(planned: GatewayPlan["routes"][number], now: string): GatewayRoute {
  const { route, parents } = planned;
  const before = route.status?.parents ?? [];
  const own = parents.map(({ parentRef, plannedConditions }): RouteParentStatus => {
    const old = before.find((each) => isOwn(each) && equalJson(each.parentRef, parentRef));
    return {
      parentRef,
      controllerName: gatewayControllerName,
      conditions: merge(old?.conditions, plannedConditions, route, now),
    };
  });
  const all = [...before.filter((each) => !isOwn(each)), ...own];
  return all.length === 0 && route.status === undefined ? route : { ...route, status: { parents: all } };
}

/** The Gateway API limits ancestors to the same number as Gateway addresses. */
export function policyStatusOf(
  { policy, plannedConditions, ancestors }: GatewayPlan["policies"][number],
  now: string,
): BackendTlsPolicy {
  const before = policy.status?.ancestors ?? [];
  const own = ancestors.map(({ metadata: { namespace = "", name = "" } }) => {
    const ancestorRef = { group: gatewayGroup, kind: "Gateway", namespace, name };
    const old = before.find((each) => isOwn(each) && equalJson(each.ancestorRef, ancestorRef));
    return {
      ancestorRef,
      controllerName: gatewayControllerName,
      conditions: merge(old?.conditions, plannedConditions, policy, now),
    };
  });
  const all = [...before.filter((each) => !isOwn(each)), ...own].slice(0, addressesMax);
  return all.length === 0 && policy.status === undefined ? policy : { ...policy, status: { ancestors: all } };
}

const isOwn = ({ controllerName }: Pick<RouteParentStatus, "controllerName">): boolean =>
  controllerName === gatewayControllerName;

/** Returns the problems in the status of `next` that were not in `before`. */
export function newConditionProblems<T extends Gateway | GatewayRoute | BackendTlsPolicy>(
  before: T,
  next: T,
): readonly Problem[] {
  const known = conditionProblemsOf(before);
  // Every listener behind a load balancer starts as Pending, which is not worth reporting. If the Gateway's Service is
  // rejected, a separate Event reports the rejection.
  return [...conditionProblemsOf(next)].flatMap(([key, problem]) =>
    known.has(key) || problem.reason === "Pending" ? [] : [problem],
  );
}

type Problem = Pick<Condition, "reason" | "message">;

/** Skips conditions without a message, which are only consequences of other conditions. */
export function conditionProblemsOf({
  status = {},
}: Gateway | GatewayRoute | BackendTlsPolicy): ReadonlyMap<string, Problem> {
  const { conditions = [], listeners = [] } = status as NonNullable<Gateway["status"]>;
  const { parents = [], ancestors = [] } = status as Partial<
    NonNullable<GatewayRoute["status"] & BackendTlsPolicy["status"]>
  >;
  const of = (found: readonly Condition[], prefix = "") =>
    found
      .filter((each) => each.message && isProblemCondition(each))
      .map(({ reason, message }) => [prefix + message, { reason, message: prefix + message }] as const);
  return new Map([
    ...of(conditions),
    ...listeners.flatMap((each) => of(each.conditions, `listener ${each.name}: `)),
    ...[...parents, ...ancestors].filter(isOwn).flatMap((each) => of(each.conditions)),
  ]);
}

function merge(
  before: readonly Condition[] = [],
  plannedConditions: readonly PlannedCondition[],
  { metadata: { generation: observedGeneration } }: KubeObject,
  now: string,
): readonly Condition[] {
  let conditions: readonly Condition[] = before.filter(
    ({ type }) => !isNegativePolarity(type) || plannedConditions.some((each) => each.type === type),
  );
  for (const each of plannedConditions) {
    conditions = setCondition(conditions, { ...each, observedGeneration, lastTransitionTime: now }, now);
  }
  return conditions;
}
