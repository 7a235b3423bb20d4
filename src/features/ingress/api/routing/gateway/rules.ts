/** Converts HTTPRoute and GRPCRoute rules into proxy routes. Pure. */
import { keyOf } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import { parseDuration } from "#lib/base/index.ts";
import type {
  BackendReference,
  GatewayRoute,
  GrpcRouteRule,
  HeaderModifier,
  HttpRouteFilter,
  HttpRouteRule,
  PathModifier,
} from "../../kinds/gateway-api.ts";
import { annotationsOfRoute, needsHttpInspection } from "../annotations/read.ts";
import { annotationSupportMessage } from "../annotations/reader.ts";
import { literalPrefixOf } from "../pattern.ts";
import type { Cors, HeaderChange, PathRewrite, Route, RouteFilters, ValueMatch, WeightedBackend } from "../route.ts";
import {
  type PlannedCondition,
  plannedCondition,
  type GatewayInput,
  isReferenceGranted,
  type RouteKindName,
} from "./input.ts";
import { routeMatchesOf } from "./matches.ts";
import { UnsupportedRouteError } from "./unsupported.ts";

/** A route without the fields that the listener determines. */
export type CompiledRuleRoute = Omit<Route, "host" | "namespace" | "needsTls">;

export interface CompiledRouteRules {
  readonly routes: readonly CompiledRuleRoute[];
  /** The `ResolvedRefs` condition for the backend references. */
  readonly resolved: PlannedCondition;
  /** Why the rules cannot be applied, if so. The routes then return 503. */
  readonly refusal: PlannedCondition | undefined;
}

export function compileRouteRules(kind: RouteKindName, object: GatewayRoute, input: GatewayInput): CompiledRouteRules {
  const { namespace = "", name = "" } = object.metadata;
  const owner = `${kind} ${namespace}/${name}`;
  const problems: PlannedCondition[] = [];
  const report = (reason: string, message: string): void =>
    void problems.push(plannedCondition("ResolvedRefs", false, reason, message));
  const resolve = (reference: BackendReference): WeightedBackend =>
    backendOf(reference, { kind, namespace, input, report });
  const resolved = () => problems[0] ?? plannedCondition("ResolvedRefs", true, "ResolvedRefs");
  const rules = (object.spec.rules ?? []) as readonly (HttpRouteRule & GrpcRouteRule)[];
  const isPassthrough = kind === "TLSRoute";
  try {
    const annotated = filtersOfAnnotations(object, isPassthrough);
    const matches = routeMatchesOf(kind, object);
    const routes = rules.flatMap((rule, index): readonly CompiledRuleRoute[] => {
      const { backendRefs = [], timeouts } = rule;
      const backends = backendRefs.map((each) => ({ ...resolve(each), ...headerFiltersOf(each) }));
      const responseMs = timeoutOf(timeouts?.request, timeouts?.backendRequest);
      const filters = { ...annotated, ...filtersOf(rule.filters, resolve), timeouts: { responseMs } };
      const change = filters.rewrite?.path ?? filters.redirect?.path;
      if (change?.type === "prefix" && matches[index]!.some(({ path }) => path.type !== "prefix")) {
        throw new UnsupportedRouteError("IncompatibleFilters", "ReplacePrefixMatch on a path that is not a PathPrefix");
      }
      return matches[index]!.map((match) => ({ ...match, owner, backends, filters, isPassthrough }));
    });
    return { routes, resolved: resolved(), refusal: undefined };
  } catch (error) {
    if (!(error instanceof UnsupportedRouteError)) throw error;
    return { ...failClosedRules(kind, object, error), resolved: resolved() };
  }
}

/** Returns routes that answer 503 in place of the route's rules. */
export function failClosedRules(
  kind: RouteKindName,
  object: GatewayRoute,
  why: UnsupportedRouteError,
): Omit<CompiledRouteRules, "resolved"> {
  const common = {
    owner: `${kind} ${keyOf(object)}`,
    backends: [],
    isPassthrough: kind === "TLSRoute",
    isRefused: true,
  };
  return {
    routes: matchesOfRefused(kind, object).map((match) => ({ ...match, ...common })),
    refusal: plannedCondition("Accepted", false, why.reason, `not supported: ${why.message}`),
  };
}

/** Throws Unsupported. */
function filtersOfAnnotations(object: GatewayRoute, isPassthrough: boolean): RouteFilters {
  const { filters, verdicts } = annotationsOfRoute(object);
  const refused = verdicts.find(({ outcome }) => outcome === "refused");
  if (refused) throw new UnsupportedRouteError("UnsupportedValue", annotationSupportMessage(refused));
  if (isPassthrough && needsHttpInspection(filters)) {
    throw new UnsupportedRouteError("UnsupportedValue", "annotations that need to inspect the requests of a TLSRoute");
  }
  return filters;
}

/**
 * Returns matches that cover at least the requests that the route was meant for, even if its expressions are invalid.
 */
function matchesOfRefused(kind: RouteKindName, object: GatewayRoute): readonly Pick<Route, "path">[] {
  try {
    return routeMatchesOf(kind, object).flat();
  } catch (error) {
    if (!(error instanceof UnsupportedRouteError)) throw error;
    const paths = (object.spec.rules as readonly HttpRouteRule[]).flatMap(({ matches = [{}] }) =>
      matches.map(({ path }) => path),
    );
    return paths.map(({ type, value = "/" } = {}) => ({
      path: { type: "start", value: type === "RegularExpression" ? literalPrefixOf(value) : value },
    }));
  }
}

/** Returns the header filters of a backendRef. */
function headerFiltersOf({
  filters = [],
}: BackendReference): Pick<WeightedBackend, "requestHeaders" | "responseHeaders"> {
  if (filters.length === 0) return {};
  const other = filters.find(({ type }) => !headerFilters.includes(type));
  if (other) throw new UnsupportedRouteError("UnsupportedValue", `the filter ${other.type} on a backendRef`);
  return {
    requestHeaders: headersOf(filters.find((each) => each.requestHeaderModifier)?.requestHeaderModifier),
    responseHeaders: headersOf(filters.find((each) => each.responseHeaderModifier)?.responseHeaderModifier),
  };
}

type Resolve = (reference: BackendReference) => WeightedBackend;

function filtersOf(filters: readonly HttpRouteFilter[] = [], resolve: Resolve): RouteFilters | undefined {
  if (filters.length === 0) return undefined;
  const find = (type: string): HttpRouteFilter | undefined => filters.find((each) => each.type === type);
  const unknown = filters.find(({ type }) => !filterTypes.has(type));
  if (unknown) throw new UnsupportedRouteError("UnsupportedValue", `the filter ${unknown.type}`);
  const to = find("RequestRedirect")?.requestRedirect;
  const changed = find("URLRewrite")?.urlRewrite;
  if (to && changed) throw new UnsupportedRouteError("IncompatibleFilters", "a redirect together with a rewrite");
  return {
    requestHeaders: headersOf(find("RequestHeaderModifier")?.requestHeaderModifier),
    responseHeaders: headersOf(find("ResponseHeaderModifier")?.responseHeaderModifier),
    redirect: to && {
      status: to.statusCode ?? 302,
      scheme: to.scheme,
      host: to.hostname,
      port: to.port,
      path: pathChange(to.path),
    },
    cors: corsOf(find("CORS")?.cors),
    rewrite: changed && { host: changed.hostname, path: pathChange(changed.path) },
    mirrors: filters.flatMap(({ requestMirror: mirror }) => {
      if (mirror === undefined) return [];
      const { numerator, denominator = 100 } = mirror.fraction ?? { numerator: mirror.percent ?? 100 };
      return [{ ...resolve(mirror.backendRef), fraction: numerator / denominator }];
    }),
  };
}

const headerFilters: readonly string[] = ["RequestHeaderModifier", "ResponseHeaderModifier"];
const filterTypes: ReadonlySet<string> = new Set([
  ...headerFilters,
  "RequestRedirect",
  "URLRewrite",
  "RequestMirror",
  "CORS",
]);

function corsOf(given: HttpRouteFilter["cors"]): Cors | undefined {
  return (
    given && {
      dialect: "gateway",
      origins: (given.allowOrigins ?? []).map((each) => each.toLowerCase()),
      methods: given.allowMethods?.join(", ") ?? "",
      headers: given.allowHeaders?.join(", ") ?? "",
      exposedHeaders: given.exposeHeaders?.join(", ") ?? "",
      allowsCredentials: given.allowCredentials ?? false,
      maxAgeSeconds: given.maxAge ?? 5,
    }
  );
}

function headersOf(modifier: HeaderModifier | undefined): HeaderChange | undefined {
  if (modifier === undefined) return undefined;
  const lower = (each: ValueMatch): ValueMatch => ({ name: each.name.toLowerCase(), value: each.value });
  return {
    set: modifier.set?.map(lower),
    add: modifier.add?.map(lower),
    remove: modifier.remove?.map((name) => name.toLowerCase()),
  };
}

function pathChange(modifier: PathModifier | undefined): PathRewrite | undefined {
  if (modifier === undefined) return undefined;
  const isFull = modifier.type === "ReplaceFullPath";
  const value = (isFull ? modifier.replaceFullPath : modifier.replacePrefixMatch) ?? "/";
  // The schema allows any string. A line break would let a route inject headers and requests.
  if (!/^(\/[!-~]*)?$/.test(value))
    throw new UnsupportedRouteError("UnsupportedValue", `the path ${JSON.stringify(value)}`);
  return { type: isFull ? "full" : "prefix", value };
}

/** Returns the shortest timeout. A value of zero disables a timeout. */
function timeoutOf(...texts: readonly (string | undefined)[]): number | undefined {
  const given = texts.map((text) => parseDuration(text ?? "") ?? 0).filter((ms) => ms > 0);
  return given.length === 0 ? undefined : Math.min(...given);
}

interface BackendContext {
  readonly kind: RouteKindName;
  readonly namespace: string;
  readonly input: GatewayInput;
  readonly report: (reason: string, message: string) => void;
}

/** An invalid backend keeps its share of the requests, and those requests fail. */
function backendOf(reference: BackendReference, { kind, namespace, input, report }: BackendContext): WeightedBackend {
  const { group = "", kind: toKind = "Service", name, port = 0, weight = 1 } = reference;
  const to = { group, kind: toKind, name, namespace: reference.namespace ?? namespace };
  const backend = {
    namespace: to.namespace,
    service: name,
    port,
    weight,
    ...(kind === "GRPCRoute" ? { isHttp2: true } : {}),
  };
  const refuse = (reason: string, message: string): WeightedBackend => {
    report(reason, message);
    return { ...backend, isInvalid: true };
  };
  const key = `${to.namespace}/${name}`;
  if (group !== "" || toKind !== "Service") return refuse("InvalidKind", `${toKind} ${name} is not a Service`);
  if (!isReferenceGranted(input.grants, { group: gatewayGroup, kind, namespace }, to)) {
    return refuse("RefNotPermitted", `no ReferenceGrant permits the use of Service ${key}`);
  }
  const service = input.services.get(key);
  if (service === undefined) return refuse("BackendNotFound", `there is no Service ${key}`);
  const isKnown = service.spec?.ports?.some((each) => each.port === port) ?? false;
  return isKnown ? backend : refuse("BackendNotFound", `the Service ${key} has no port ${port}`);
}
