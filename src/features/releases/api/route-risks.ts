/** Compares the protection of each host and path before and after a deployment. Pure. */
import type { Draft, KubeObject } from "#api/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { cidrContains, hostCidr, isIp, parseCidr } from "#lib/base/index.ts";
import type { Risk } from "./risks.ts";

interface Route {
  readonly host: string;
  readonly path: string;
  readonly isExact: boolean;
  readonly service: string | undefined;
  readonly ingress: KubeObject;
}

const settingOf = ({ metadata }: KubeObject, ...keys: string[]): string | undefined =>
  keys.map((key) => metadata.annotations?.[`nginx.ingress.kubernetes.io/${key}`]).find(Boolean);

const protections = {
  password: ["auth-type"],
  "external authentication": ["auth-url"],
  "client certificates": ["auth-tls-secret"],
  "allow list": ["allowlist-source-range", "whitelist-source-range"],
  "deny list": ["denylist-source-range"],
};

export const isProtectedRoute = (object: KubeObject): boolean =>
  object.kind === "Ingress" && settingOf(object, ...Object.values(protections).flat()) !== undefined;

/** @param removed Ingresses that are gone, oldest first. They count where no live route serves the same requests. */
export function routeRisksOf(
  before: readonly KubeObject[],
  after: readonly KubeObject[],
  removed: readonly KubeObject[],
): readonly Risk[] {
  const live = routesOf(before);
  const former = routesOf(removed.toReversed());
  const next = routesOf(after);
  const requests = new Map([...live, ...former, ...next].map((route) => [route.host + route.path, route]));
  return [...requests].flatMap(([name, request]): Risk[] => {
    const route = findRoute(next, request);
    if (route === undefined) return [];
    // A service that moves to another host name takes its protection along.
    const old = findRoute(live, request) ?? findRoute(former, request);
    const isOfService = (each: Route) => each.service === route.service;
    const moved = live.some(isOfService) ? live.filter(isOfService) : former.filter(isOfService).slice(0, 1);
    const losses = (old ? [old] : moved).map((each) => lostProtectionsOf(each.ingress, route.ingress));
    return losses.length > 0 && losses.every(({ length }) => length > 0)
      ? [{ type: "route", name, items: losses[0]! }]
      : [];
  });
}

const routesOf = (objects: readonly KubeObject[]): readonly Route[] =>
  objects.flatMap((ingress) =>
    (ingress.kind === "Ingress" ? ((ingress as Draft<Ingress>).spec?.rules ?? []) : []).flatMap(({ host = "", http }) =>
      (http?.paths ?? []).map(({ path = "/", pathType, backend }) => ({
        host,
        path,
        ingress,
        isExact: pathType === "Exact",
        service: backend.service?.name,
      })),
    ),
  );

/** As in the proxy, the most specific host wins, and then the longest path. */
function findRoute(routes: readonly Route[], { host, path }: Route): Route | undefined {
  const hosts = [host, host.replace(/^[^.]+/, "*"), ""];
  const best = hosts.find((each) => routes.some((route) => route.host === each));
  return routes
    .filter((route) => route.host === best && (route.isExact ? route.path === path : path.startsWith(route.path)))
    .sort((a, b) => b.path.length - a.path.length)[0];
}

function lostProtectionsOf(old: KubeObject, next: KubeObject): readonly string[] {
  return Object.entries(protections).flatMap(([name, keys]) => {
    const from = settingOf(old, ...keys);
    const to = settingOf(next, ...keys);
    const isLost = from !== undefined && (to === undefined || (name === "allow list" && !covers(from, to)));
    return isLost ? name : [];
  });
}

function covers(ranges: string, others: string): boolean {
  const parse = (text: string) =>
    text.split(/[\s,]+/).flatMap((each) => parseCidr(isIp(each) ? hostCidr(each) : each) ?? []);
  return parse(others).every((other) =>
    parse(ranges).some((range) => range.prefixLength <= other.prefixLength && cidrContains(range, other)),
  );
}
