/** Compiles the `matches` of HTTPRoute and GRPCRoute rules. Pure. */
import { PatternError } from "#api/cel/index.ts";
import type { GatewayRoute, GrpcRouteRule, HttpRouteRule, NamedValueMatch } from "../../kinds/gateway-api.ts";
import { type RouteRegex, patternCompiler } from "../pattern.ts";
import type { PathMatch, Route, ValueMatch } from "../route.ts";
import type { RouteKindName } from "./input.ts";
import { UnsupportedRouteError } from "./unsupported.ts";

type Match = Pick<Route, "path" | "method" | "headers" | "query">;
type Compile = (text: string) => RouteRegex;

/** Cached per object, because planning runs often and most objects do not change between runs. */
const known = new WeakMap<GatewayRoute, readonly (readonly Match[])[] | UnsupportedRouteError>();

/** Returns the matches of each rule. Throws Unsupported. */
export function routeMatchesOf(kind: RouteKindName, object: GatewayRoute): readonly (readonly Match[])[] {
  const result = known.get(object) ?? tryMatchesOf(kind, object);
  known.set(object, result);
  if (result instanceof UnsupportedRouteError) throw result;
  return result;
}

function tryMatchesOf(kind: string, { spec: { rules = [] } }: GatewayRoute) {
  const compile = patternCompiler();
  try {
    return rules.map((rule) =>
      kind === "HTTPRoute" ? httpMatches(rule as HttpRouteRule, compile) : grpcMatches(rule as GrpcRouteRule, compile),
    );
  } catch (error) {
    if (error instanceof PatternError) return unsupported(error.message);
    if (error instanceof UnsupportedRouteError) return error;
    throw error;
  }
}

function httpMatches({ matches = [] }: HttpRouteRule, compile: Compile): readonly Match[] {
  return (matches.length === 0 ? [{}] : matches).map(({ path, headers, queryParams, method }) => ({
    path: pathOf(path?.type, path?.value, compile),
    method,
    headers: valuesOf(inLowerCase(headers), compile),
    query: valuesOf(queryParams, compile),
  }));
}

function pathOf(type = "PathPrefix", value = "/", compile: Compile): PathMatch {
  if (type === "RegularExpression") return { type: "pattern", value, pattern: compile(value) };
  if (type !== "PathPrefix" && type !== "Exact") throw unsupported(`paths of type ${type}`);
  return { type: type === "Exact" ? "exact" : "prefix", value };
}

function grpcMatches({ matches = [] }: GrpcRouteRule, compile: Compile): readonly Match[] {
  return (matches.length === 0 ? [{}] : matches).map(({ method: called = {}, headers }) => ({
    path: pathOfCall(called, compile),
    headers: valuesOf(inLowerCase(headers), compile),
  }));
}

/** A gRPC call has the path `/SERVICE/METHOD`. */
function pathOfCall(
  { type = "Exact", service, method }: Partial<Record<"type" | "service" | "method", string>>,
  compile: Compile,
): PathMatch {
  if (type === "RegularExpression") {
    const part = (text = "[^/]+"): string => {
      compile(text); // Each part must be valid on its own.
      return `/(?:${text.replace(/^\^|(?<!\\)\$$/g, "")})`;
    };
    return pathOf(type, part(service) + part(method), compile);
  }
  if (type !== "Exact") throw unsupported(`methods of type ${type}`);
  if (method === undefined) return { type: "prefix", value: `/${service ?? ""}` };
  return service === undefined
    ? { type: "suffix", value: `/${method}` }
    : { type: "exact", value: `/${service}/${method}` };
}

const inLowerCase = (matches: readonly NamedValueMatch[] = []): readonly NamedValueMatch[] =>
  matches.map((each) => ({ ...each, name: each.name.toLowerCase() }));

/** If a name appears more than once, the first match wins. */
function valuesOf(matches: readonly NamedValueMatch[] = [], compile: Compile): readonly ValueMatch[] | undefined {
  const found = new Map<string, ValueMatch>();
  for (const { type = "Exact", name, value } of matches) {
    if (type !== "Exact" && type !== "RegularExpression") throw unsupported(`values of type ${type}`);
    if (!found.has(name))
      found.set(name, type === "Exact" ? { name, value } : { name, value, pattern: compile(value) });
  }
  return found.size === 0 ? undefined : [...found.values()];
}

const unsupported = (what: string): UnsupportedRouteError => new UnsupportedRouteError("UnsupportedValue", what);
