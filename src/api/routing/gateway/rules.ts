/** Rules of HTTPRoutes and GRPCRoutes as routes of the proxy. Pure. */
import { parseDuration } from "#lib/base/index.ts";
import {
  type BackendReference,
  gatewayGroup,
  type GatewayRoute,
  type GrpcRouteRule,
  type HeaderModifier,
  type HttpRouteFilter,
  type HttpRouteRule,
  type PathModifier,
} from "#api/bundled/index.ts";
import { bodyLimitOf } from "../body-limit.ts";
import type { HeaderChange, PathChange, Route, RouteFilters, ValueMatch, WeightedBackend } from "../route.ts";
import { type Finding, finding, type GatewayFacts, isGranted } from "./facts.ts";
import { matchesOf } from "./matches.ts";
import { Unsupported } from "./unsupported.ts";

/** A RuleRoute is a route without the fields that the listener decides. */
export type RuleRoute = Omit<Route, "host" | "needsTls">;

export interface JudgedRules {
  readonly routes: readonly RuleRoute[];
  /** The finding is about the references to Services. */
  readonly resolved: Finding;
  /** `refusal` says why none of the rules can be used. */
  readonly refusal: Finding | undefined;
}

export type RouteKindName = "HTTPRoute" | "GRPCRoute";

export function judgeRules(kind: RouteKindName, object: GatewayRoute, facts: GatewayFacts): JudgedRules {
  const { namespace = "", name = "" } = object.metadata;
  const problems: Finding[] = [];
  const report = (reason: string, message: string): void =>
    void problems.push(finding("ResolvedRefs", false, reason, message));
  const resolve = (reference: BackendReference): WeightedBackend =>
    backendOf(reference, { kind, namespace, facts, report });
  const rules = (object.spec.rules ?? []) as readonly (HttpRouteRule & GrpcRouteRule)[];
  try {
    const bodyBytesMax = bodyLimitOf(object.metadata.annotations, (message) => {
      throw new Unsupported("UnsupportedValue", message);
    });
    const matches = matchesOf(kind, object);
    const routes = rules.flatMap((rule, index): readonly RuleRoute[] => {
      const { backendRefs = [], timeouts } = rule;
      const common = {
        owner: `${kind} ${namespace}/${name}`,
        backends: backendRefs.map((each) => ({ ...resolve(each), ...headerFiltersOf(each) })),
        filters: filtersOf(rule.filters, resolve),
        timeoutMs: timeoutOf(timeouts?.request, timeouts?.backendRequest),
        bodyBytesMax,
      };
      const change = common.filters?.rewrite?.path ?? common.filters?.redirect?.path;
      if (change?.type === "prefix" && matches[index]!.some(({ path }) => path.type !== "prefix")) {
        throw new Unsupported("IncompatibleFilters", "ReplacePrefixMatch for a path that is no PathPrefix");
      }
      return matches[index]!.map((match) => ({ ...match, ...common }));
    });
    return { routes, resolved: problems[0] ?? finding("ResolvedRefs", true, "ResolvedRefs"), refusal: undefined };
  } catch (error) {
    if (!(error instanceof Unsupported)) throw error;
    const refusal = finding("Accepted", false, error.reason, `not supported: ${error.message}`);
    return { routes: [], resolved: problems[0] ?? finding("ResolvedRefs", true, "ResolvedRefs"), refusal };
  }
}

/** Returns the header filters of a single backend. */
function headerFiltersOf({
  filters = [],
}: BackendReference): Pick<WeightedBackend, "requestHeaders" | "responseHeaders"> {
  if (filters.length === 0) return {};
  const other = filters.find(({ type }) => !headerFilters.includes(type));
  if (other) throw new Unsupported("UnsupportedValue", `the filter ${other.type} of a single backend`);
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
  if (unknown) throw new Unsupported("UnsupportedValue", `the filter ${unknown.type}`);
  const to = find("RequestRedirect")?.requestRedirect;
  const changed = find("URLRewrite")?.urlRewrite;
  if (to && changed) throw new Unsupported("IncompatibleFilters", "a redirect together with a rewrite");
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
    rewrite: changed && { host: changed.hostname, path: pathChange(changed.path) },
    mirrors: filters.flatMap(({ requestMirror: mirror }) => {
      if (mirror === undefined) return [];
      const { numerator, denominator = 100 } = mirror.fraction ?? { numerator: mirror.percent ?? 100 };
      return [{ ...resolve(mirror.backendRef), fraction: numerator / denominator }];
    }),
  };
}

const headerFilters: readonly string[] = ["RequestHeaderModifier", "ResponseHeaderModifier"];
const filterTypes: ReadonlySet<string> = new Set([...headerFilters, "RequestRedirect", "URLRewrite", "RequestMirror"]);

function headersOf(modifier: HeaderModifier | undefined): HeaderChange | undefined {
  if (modifier === undefined) return undefined;
  const lower = (each: ValueMatch): ValueMatch => ({ name: each.name.toLowerCase(), value: each.value });
  return {
    set: modifier.set?.map(lower),
    add: modifier.add?.map(lower),
    remove: modifier.remove?.map((name) => name.toLowerCase()),
  };
}

function pathChange(modifier: PathModifier | undefined): PathChange | undefined {
  if (modifier === undefined) return undefined;
  const isFull = modifier.type === "ReplaceFullPath";
  const value = (isFull ? modifier.replaceFullPath : modifier.replacePrefixMatch) ?? "/";
  // The schema allows any text. With a line break, a route could add headers and requests.
  if (!/^(\/[!-~]*)?$/.test(value)) throw new Unsupported("UnsupportedValue", `the path ${JSON.stringify(value)}`);
  return { type: isFull ? "full" : "prefix", value };
}

/** Returns the shorter timeout. Zero means that the route has no limit. */
function timeoutOf(...texts: readonly (string | undefined)[]): number | undefined {
  const given = texts.map((text) => parseDuration(text ?? "") ?? 0).filter((ms) => ms > 0);
  return given.length === 0 ? undefined : Math.min(...given);
}

interface BackendContext {
  readonly kind: RouteKindName;
  readonly namespace: string;
  readonly facts: GatewayFacts;
  readonly report: (reason: string, message: string) => void;
}

/** A backend that cannot be used keeps its share of the requests, which fail. */
function backendOf(reference: BackendReference, { kind, namespace, facts, report }: BackendContext): WeightedBackend {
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
  if (!isGranted(facts.grants, { group: gatewayGroup, kind, namespace }, to)) {
    return refuse("RefNotPermitted", `no ReferenceGrant permits the use of Service ${key}`);
  }
  const service = facts.services.get(key);
  if (service === undefined) return refuse("BackendNotFound", `there is no Service ${key}`);
  const isKnown = service.spec?.ports?.some((each) => each.port === port) ?? false;
  return isKnown ? backend : refuse("BackendNotFound", `the Service ${key} has no port ${port}`);
}
