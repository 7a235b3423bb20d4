/** Matches requests to routes. Pure. */
import { parentDomainsOf, type HostOwners, wildcardOf } from "./hosts.ts";
import type { MatchCost } from "./pattern.ts";
import type { PathMatch, Route, ValueMatch } from "./route.ts";

export interface RoutedRequest {
  readonly method: string;
  /** Lowercase, without a port. */
  readonly host: string;
  /** Percent-decoded, without the query. */
  readonly path: string;
  /** The path and query as sent by the client. */
  readonly target: string;
  /** Header names are lowercase. */
  readonly headers: readonly (readonly [string, string, ...unknown[]])[];
}

export class RouteTable {
  /** Routes by host, in order of precedence. */
  readonly #hosts = new Map<string, Route[]>();

  readonly #owners: HostOwners | undefined;

  /** If routes match equally well, the first wins. Without `owners`, any wildcard may serve any host. */
  constructor(routes: readonly Route[], owners?: HostOwners) {
    this.#owners = owners;
    for (const route of routes) {
      const others = this.#hosts.get(route.host);
      if (others) others.push(route);
      else this.#hosts.set(route.host, [route]);
    }
    for (const each of this.#hosts.values()) each.sort(byPrecedence);
  }

  /** Throws MatchBudgetError. */
  find(request: RoutedRequest): Route | undefined {
    const work = { done: 0 };
    const { host } = request;
    for (const route of this.#hosts.get(host) ?? none) if (matches(route, request, work)) return route;
    for (const routes of this.#others(host))
      for (const route of routes) if (matches(route, request, work)) return route;
    return undefined;
  }

  /**
   * Returns the routes for the most specific name that matches the host. These routes determine how a TLS handshake is
   * handled.
   */
  routesOf(host: string): readonly Route[] {
    return (
      (host === "" ? undefined : this.#hosts.get(host)) ?? this.#others(host).find(({ length }) => length > 0) ?? none
    );
  }

  /** Returns true if a route other than a catch-all matches the host. */
  knows(host: string): boolean {
    return this.routesOf(host).some((route) => route.host !== "");
  }

  /** Returns the wildcard and catch-all routes that may serve the host, most specific first. */
  #others(host: string): readonly (readonly Route[])[] {
    const owners = this.#owners;
    const ownerName = owners?.ownerOf(host)?.host;
    return [wildcardOf(host), ...parentDomainsOf(host).map((domain) => `**${domain}`), ""].map((name) => {
      const routes = this.#hosts.get(name) ?? none;
      // The routes for the name that the owner claimed were already checked when the route table was planned.
      if (ownerName === undefined || name.replace("**", "*") === ownerName) return routes;
      return routes.filter(({ namespace }) => owners!.mayServe(host, namespace));
    });
  }
}

const none: readonly Route[] = [];

/**
 * Sorts by Gateway API precedence: path type, path length, method match, number of header matches, number of query
 * matches.
 */
function byPrecedence(a: Route, b: Route): number {
  return (
    rankOf(a.path) - rankOf(b.path) ||
    b.path.value.length - a.path.value.length ||
    Number(b.method !== undefined) - Number(a.method !== undefined) ||
    (b.headers?.length ?? 0) - (a.headers?.length ?? 0) ||
    (b.query?.length ?? 0) - (a.query?.length ?? 0)
  );
}

/**
 * The Gateway API leaves the rank of regular expressions undefined. A gRPC service match outranks a method-only match.
 */
function rankOf({ type, value }: PathMatch): number {
  return ranks[type] === ranks.prefix && value === "/" ? 4 : ranks[type];
}

const ranks = { exact: 0, pattern: 1, prefix: 2, start: 2, startPattern: 2, suffix: 3 };

function matches({ path, method, headers, query }: Route, request: RoutedRequest, work: MatchCost): boolean {
  return (
    (method === undefined || method === request.method) &&
    matchesPath(path, request.path, work) &&
    (headers === undefined || headers.every((each) => matchesValue(each, valueOf(request.headers, each.name), work))) &&
    (query === undefined || matchesQuery(query, request.target, work))
  );
}

function matchesValue({ value, pattern }: ValueMatch, found: string | undefined, work: MatchCost): boolean {
  return found !== undefined && (pattern === undefined ? found === value : pattern.matches(found, work));
}

function matchesPath(match: PathMatch, given: string, work: MatchCost): boolean {
  const { type, value } = match;
  if (type === "pattern" || type === "startPattern") return match.pattern.matches(given, work);
  const path = "ignoresCase" in match ? given.toLowerCase() : given;
  if (type === "start") return path.startsWith(value);
  if (type === "exact") return path === value;
  if (type === "suffix") return path.endsWith(value);
  const prefix = value.endsWith("/") ? value.slice(0, -1) : value;
  return path.startsWith(prefix) && (path.length === prefix.length || path.charCodeAt(prefix.length) === slash);
}

const slash = 47;

/** A repeated header is treated as a comma-separated list (RFC 9110 §5.3). */
function valueOf(headers: RoutedRequest["headers"], wanted: string): string | undefined {
  const values = headers.flatMap(([name, value]) => (name === wanted ? [value] : []));
  return values.length === 0 ? undefined : values.join(",");
}

/** If a parameter is repeated, its first value is used. */
function matchesQuery(wanted: readonly ValueMatch[], target: string, work: MatchCost): boolean {
  const start = target.indexOf("?");
  const parameters = new URLSearchParams(start < 0 ? "" : target.slice(start));
  return wanted.every((each) => matchesValue(each, parameters.get(each.name) ?? undefined, work));
}
