/**
 * Reduces prioritized routes to the paths of an Ingress, where an exact match wins, and then the longest prefix.
 *
 * All requests that an Ingress assigns to one path match the same routes: those whose prefix starts that path. So each
 * path gets the backend and the protection of the route that wins in the original proxy.
 */
import { equalJson } from "#lib/base/index.ts";
import type { StringMapping } from "../model.ts";
import { type LabelRoute, loginAnnotation, nginxPrefix, type UnsupportedRoute } from "./proxy-labels.ts";

export interface IngressPath extends LabelRoute {
  /** Redirects plain HTTP to HTTPS. */
  readonly needsTls: boolean;
}

export interface RouteTable {
  readonly paths: readonly IngressPath[];
  /** The routes whose hosts are not served, each with the cause. */
  readonly withheld: readonly { readonly route: LabelRoute; readonly cause: UnsupportedRoute }[];
}

/**
 * A host that an unsupported route may match is not served at all. Otherwise the host's other routes would receive the
 * requests that the unsupported route is meant to protect.
 */
export function routeTableOf(routes: readonly LabelRoute[], unsupported: readonly UnsupportedRoute[]): RouteTable {
  const hosts = Array.from(
    Map.groupBy(routes, ({ host }) => host),
    ([host, own]) => ({ host, own, outcomes: pathsOf(own, unsupported) }),
  );
  const causes = [...unsupported, ...hosts.flatMap(({ outcomes }) => outcomes.filter((each) => "reason" in each))];
  const paths: IngressPath[] = [];
  const withheld: RouteTable["withheld"][number][] = [];
  for (const { host, own, outcomes } of hosts) {
    const cause = causes.find((each) => each.hosts.some((name) => covers(host, name)) || mayOutrank(each, own));
    if (cause) withheld.push(...own.map((route) => ({ route, cause })));
    else paths.push(...(outcomes as readonly IngressPath[]));
  }
  return { paths, withheld };
}

/** A wildcard receives the requests for any subdomain that is not served. */
const covers = (host: string, name: string): boolean => host === name || host === name.replace(/^[^.]*/, "*");

function mayMatch({ others, proxy, service }: UnsupportedRoute, route: LabelRoute): boolean {
  if (others === undefined || (route.proxy !== proxy && route.backend.service !== service)) return false;
  return route.host.startsWith("*") || others.words.every((word) => route.host.includes(word));
}

function mayOutrank(cause: UnsupportedRoute, routes: readonly LabelRoute[]): boolean {
  const { others } = cause;
  return !others?.onlyRedirects && routes.some((route) => mayMatch(cause, route) && others!.priority >= route.priority);
}

/** `routes` are all routes of one host. */
function pathsOf(
  routes: readonly LabelRoute[],
  unsupported: readonly UnsupportedRoute[],
): readonly (IngressPath | UnsupportedRoute)[] {
  const hasHttps = routes.some(({ scheme }) => scheme === "https");
  const forwards = ({ redirects, scheme }: LabelRoute) =>
    !redirects || scheme === "https" || (scheme === "any" && !hasHttps);
  const isRedirected = unsupported.some((each) => each.others?.onlyRedirects && mayMatch(each, routes[0]!));
  const distinct = Map.groupBy(routes, ({ path, isExact = false }) => `${isExact} ${path}`);
  return [...distinct.values()].flatMap((twins): readonly (IngressPath | UnsupportedRoute)[] => {
    const { proxy, service, label, host, path, isExact } = twins[0];
    const matching = routes.filter((each) =>
      each.isExact ? isExact && each.path === path : path.startsWith(each.path),
    );
    if (!matching.some(forwards)) return [];
    // An Ingress path serves both schemes, so it gets the protection of whichever route wins for either scheme.
    const winnersByScheme = [["https", "any"], ["https"], ["http", "any"]].map((schemes) =>
      highestOf(matching.filter(({ scheme }) => schemes.includes(scheme))),
    );
    const winners = winnersByScheme.flat();
    const [chosen, ...tied] =
      winnersByScheme.map((each) => each.filter(forwards)).find(({ length }) => length > 0) ?? [];
    const protections = mergeAnnotations(winners.map((each) => each.protections));
    const [users, ...otherUsers] = distinctOf(winners.flatMap((each) => each.users ?? []));
    const [forwardAuth, ...otherAuths] = distinctOf(winners.flatMap((each) => each.forwardAuth ?? []));
    const [headers, ...otherHeaders] = distinctOf(winners.filter(forwards).flatMap((each) => each.headers ?? []));
    const isAmbiguous =
      tied.some((each) => !equalJson(handlingOf(each), handlingOf(chosen!))) ||
      protections === undefined ||
      (forwardAuth !== undefined && loginAnnotation in protections) ||
      otherUsers.length + otherAuths.length + otherHeaders.length > 0;
    if (chosen === undefined || isAmbiguous)
      return [{ proxy, service, label, hosts: [host], reason: `several different routes match ${host}${path}` }];
    const needsTls = isRedirected || matching.some(({ redirects, scheme }) => redirects || scheme === "https");
    return [{ ...chosen, path, isExact, protections, users, forwardAuth, headers, needsTls }];
  });
}

const distinctOf = <T>(values: readonly T[]): Iterable<T> =>
  new Map(values.map((each) => [JSON.stringify(each), each])).values();

/** Returns undefined if they give an annotation different values. */
export function mergeAnnotations(all: readonly (StringMapping | undefined)[]): StringMapping | undefined {
  const entries = all.flatMap((each) => Object.entries(each ?? {}));
  const merged = Object.fromEntries(entries);
  return entries.every(([name, value]) => merged[name] === value) ? merged : undefined;
}

/** Routes that tie may differ in other options, such as compression. */
const handlingOf = ({ backend, options = {}, strippedPrefixes = [], addedPrefix = "" }: LabelRoute) => [
  [backend.service, backend.port, addedPrefix, ...strippedPrefixes],
  options[`${nginxPrefix}backend-protocol`] ?? "HTTP",
];

function highestOf(routes: readonly LabelRoute[]): readonly LabelRoute[] {
  const highest = Math.max(...routes.map(({ priority }) => priority));
  return routes.filter(({ priority }) => priority === highest);
}
