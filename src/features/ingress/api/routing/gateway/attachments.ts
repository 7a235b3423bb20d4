/** Attaches one route to the listeners of its Gateways, without regard to other routes. Pure. */
import { keyOf } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { GatewayRoute, ParentReference } from "../../kinds/gateway-api.ts";
import type { HostnameUsage } from "../hosts.ts";
import { areIdentical, RecordedLookups } from "../reuse.ts";
import { tooManyRoutesMessage } from "../route-counts.ts";
import type { Route } from "../route.ts";
import { type GatewayInput, type PlannedCondition, plannedCondition, type RouteKindName } from "./input.ts";
import { ThirdPartyPolicies } from "./third-party-policies.ts";
import {
  hostClaimantsOf,
  gatewayKeyOf,
  intersectHostnames,
  routeHostnameUsages,
  matchesParentRef,
} from "./host-uses.ts";
import { admitsNamespace, type ValidatedListener } from "./listeners.ts";
import { type CompiledRouteRules, compileRouteRules, failClosedRules, type CompiledRuleRoute } from "./rules.ts";
import { UnsupportedRouteError } from "./unsupported.ts";

export interface AttachedRoute {
  readonly kind: RouteKindName;
  readonly route: GatewayRoute;
  readonly uses: readonly HostnameUsage[];
  /** Only the parents that kubun serves. */
  readonly parents: readonly RouteAttachment[];
}

export interface RouteAttachment {
  readonly parentRef: ParentReference;
  /** The Gateway's `namespace/name`. */
  readonly gatewayKey: string;
  /** `Accepted` and `ResolvedRefs`. Conflicts with other routes can still overrule `Accepted`. */
  readonly plannedConditions: readonly PlannedCondition[];
  readonly isAccepted: boolean;
  /** A route that is not accepted may still have listeners, where it returns 503. */
  readonly listeners: readonly { readonly index: number; readonly hosts: readonly AttachedHost[] }[];
}

export interface AttachedHost {
  readonly host: string;
  /** See `hostClaimantsOf`. The routes belong to the first claimant. */
  readonly claimants: readonly [string, ...string[]];
  /** Routes with the same `matchKey` match the same requests. */
  readonly rules: readonly { readonly route: Route; readonly matchKey: string }[];
}

/** The listeners of each served Gateway, by the Gateway's `namespace/name`. */
type Listeners = ReadonlyMap<string, readonly ValidatedListener[]>;

interface Context {
  readonly input: GatewayInput;
  readonly listeners: Listeners;
  readonly foreignPolicies: ThirdPartyPolicies;
  /** The namespaces that have too many routes. */
  readonly oversized: readonly string[];
}

/** Remembers each route's attachments until the route, its Services or something that affects all routes changes. */
export class AttachmentCache {
  #inputs: readonly unknown[] = [];
  #entries = new WeakMap<
    GatewayRoute,
    { attached: AttachedRoute; services: RecordedLookups<string, Service | undefined> }
  >();

  attachAll(
    routes: readonly Pick<AttachedRoute, "kind" | "route">[],
    { input, listeners, oversized }: Omit<Context, "foreignPolicies">,
  ): readonly AttachedRoute[] {
    const policies = [...input.foreignPolicies.list()];
    const inputs = [describe(listeners), ...oversized, ...policies, ...input.grants.list(), ...input.namespaces.list()];
    if (!areIdentical(inputs, this.#inputs)) this.#entries = new WeakMap();
    this.#inputs = inputs;
    const foreignPolicies = new ThirdPartyPolicies(policies);
    const findService = (key: string) => input.services.get(key);
    return routes.map(({ kind, route }) => {
      const known = this.#entries.get(route);
      if (known?.services.holdFor(findService)) return known.attached;
      const services = new RecordedLookups<string, Service | undefined>();
      const recording = { ...input, services: { get: services.record(findService) } };
      const attached = attachRoute(kind, route, { input: recording, listeners, foreignPolicies, oversized });
      this.#entries.set(route, { attached, services });
      return attached;
    });
  }
}

/** Returns all that attachments depend on. A Gateway itself changes with its status, whenever a route is added. */
const describe = (listeners: Listeners): string =>
  JSON.stringify(
    Array.from(listeners, ([key, all]) => [
      key,
      all.map((each) => [each.gateway.metadata.labels, each.listener, each.isAccepted, each.clientCertificates]),
    ]),
  );

function attachRoute(kind: RouteKindName, route: GatewayRoute, context: Context): AttachedRoute {
  const subject = { kind, route, rules: compileRouteRules(kind, route, context.input) };
  const parents = (route.spec.parentRefs ?? []).flatMap((parentRef) => attach(subject, parentRef, context) ?? []);
  const uses = context.oversized.includes(route.metadata.namespace) ? [] : routeHostnameUsages(route, context.input);
  return { kind, route, parents, uses };
}

interface Subject extends Pick<AttachedRoute, "kind" | "route"> {
  readonly rules: CompiledRouteRules;
}

/** Returns undefined if kubun does not serve the parent. */
function attach(subject: Subject, parentRef: ParentReference, context: Context): RouteAttachment | undefined {
  const { kind, route, rules } = subject;
  const gatewayKey = gatewayKeyOf(route, parentRef) ?? "";
  const all = context.listeners.get(gatewayKey);
  if (all === undefined) return undefined;
  const result = (accepted: PlannedCondition, listeners: RouteAttachment["listeners"]): RouteAttachment => ({
    parentRef,
    gatewayKey,
    plannedConditions: [accepted, rules.resolved],
    isAccepted: accepted.status === "True",
    listeners,
  });
  const refuse = (reason: string, message: string) => result(plannedCondition("Accepted", false, reason, message), []);
  if (context.oversized.includes(route.metadata.namespace)) return refuse("TooManyRoutes", tooManyRoutesMessage);
  const named = all.filter(({ listener }) => matchesParentRef(listener, parentRef));
  if (named.length === 0) return refuse("NoMatchingParent", "the Gateway has no such listener");
  const allowed = named.filter((each) => each.isAccepted && isAllowed(each, kind, route, context.input));
  if (allowed.length === 0) return refuse("NotAllowedByListeners", "the Gateway does not allow this route");
  const hostsAt = ({ listener }: ValidatedListener) =>
    intersectHostnames(listener.hostname, route.spec.hostnames ?? []);
  const fitting = allowed.filter((each) => hostsAt(each).length > 0);
  if (fitting.length === 0) return refuse("NoMatchingListenerHostname", "no listener matches any of the hostnames");
  const served = fitting.map((at) => ({ at, rules: unlessProtected(at, subject, context.foreignPolicies) }));
  return result(
    served.find(({ rules }) => rules.refusal)?.rules.refusal ?? plannedCondition("Accepted", true, "Accepted"),
    served.map(({ at, rules }) => ({
      index: all.indexOf(at),
      hosts: hostsAt(at).map((host) => attachHost(at, host, route, rules.routes)),
    })),
  );
}

const isAllowed = (at: ValidatedListener, kind: string, { metadata }: GatewayRoute, input: GatewayInput): boolean =>
  at.kinds.some((each) => each.kind === kind) && admitsNamespace(at, metadata.namespace ?? "", input.namespaces);

function unlessProtected(
  { gateway, listener }: ValidatedListener,
  { kind, route, rules }: Subject,
  policies: ThirdPartyPolicies,
): CompiledRouteRules {
  const policy =
    policies.find({ kind, object: route }) ??
    policies.find({ kind: "Gateway", object: gateway, sectionName: listener.name });
  if (policy === undefined) return rules;
  const why = `the ${policy}, so the route returns 503; replace the policy with kubun's access control annotations, or use a Gateway of the policy's product`;
  return { ...rules, ...failClosedRules(kind, route, new UnsupportedRouteError("UnsupportedValue", why)) };
}

function attachHost(
  at: ValidatedListener,
  host: string,
  object: GatewayRoute,
  rules: readonly CompiledRuleRoute[],
): AttachedHost {
  const { gateway, listener, clientCertificates } = at;
  const claimants = hostClaimantsOf(host, at, object);
  // In the Gateway API, a wildcard covers any number of labels.
  const common = { host: host.startsWith("*") ? `*${host}` : host, namespace: claimants[0], needsTls: false };
  return {
    host,
    claimants,
    rules: rules.map((rule) => ({
      route: { ...rule, ...common, filters: { ...rule.filters, clientCertificates } },
      matchKey: JSON.stringify([keyOf(gateway), listener.port, host, rule.path, rule.method, rule.headers, rule.query]),
    })),
  };
}
