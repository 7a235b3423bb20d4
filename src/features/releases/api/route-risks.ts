/** Compares the protection of each host and path before and after a deployment. Pure. */
import type { Draft, KubeObject } from "#api/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { cidrContains, equalJson, hostCidr, isIp, parseCidr } from "#lib/base/index.ts";
import { ReleaseError } from "./context.ts";
import { findObject } from "./manifests.ts";
import type { Risk } from "./risks.ts";

interface Route {
  readonly host: string;
  readonly path: string;
  readonly isExact: boolean;
  readonly service: string | undefined;
  readonly ingress: KubeObject;
}

const settingOf = ({ metadata }: KubeObject, ...keys: string[]): string | undefined =>
  keys
    .map((key) => metadata.annotations?.[`nginx.ingress.kubernetes.io/${key}`])
    .find((value) => value && value !== "false");

const protections = {
  password: ["auth-type"],
  "external authentication": ["auth-url", "enable-global-auth"],
  "client certificates": ["auth-tls-secret"],
  "allow list": ["allowlist-source-range", "whitelist-source-range"],
  "deny list": ["denylist-source-range"],
};

export const isProtectedRoute = (object: KubeObject): boolean =>
  object.kind === "Ingress" && settingOf(object, ...Object.values(protections).flat()) !== undefined;

const comparisonsMax = 10_000_000;

/**
 * All lists have the oldest Ingress first.
 *
 * @param removed Ingresses that are gone. They count where no live route serves the same requests.
 */
export function routeRisksOf(
  before: readonly KubeObject[],
  after: readonly KubeObject[],
  removed: readonly KubeObject[],
): readonly Risk[] {
  if (![...before, ...removed].some(isProtectedRoute)) return [];
  const live = routesOf(before);
  const former = routesOf(removed.toReversed());
  const next = routesOf(after);
  const known = [...live, ...former, ...next];
  const paths = new Set(known.flatMap(({ path }) => [path, `${path.replace(/\/$/, "")}/*`]));
  const hosts = new Set(known.map(({ host }) => host));
  if (hosts.size * paths.size * known.length > comparisonsMax)
    throw new ReleaseError("the application has too many hosts and paths to compare their protection; split it");
  const requests = [...hosts].flatMap((host) => Array.from(paths, (path) => ({ host, path })));
  const risks = requests.flatMap((request): Risk[] => {
    const route = findRoute(next, request);
    if (route === undefined) return [];
    const old = findRoute(live, request) ?? findRoute(former, request);
    if (old && !isProtectedRoute(old.ingress)) return [];
    // A service that gets another host name takes its protection along.
    const own =
      [live, former]
        .map((all) => all.filter(({ service }) => service === route.service))
        .find(({ length }) => length > 0) ?? [];
    const models = old
      ? [old]
      : [...Map.groupBy(own, ({ host }) => host)].flatMap(
          ([host, routes]) => findRoute(routes, { ...request, host }) ?? [],
        );
    const losses = models.map(({ ingress }) => lostProtectionsOf(ingress, route.ingress));
    if (losses.length === 0 || losses.some(({ length }) => length === 0)) return [];
    const oldPath = models[0]!.path;
    const path = route.path.length > oldPath.length ? route.path : oldPath;
    return [{ type: "route", name: request.host + path, items: losses[0]! }];
  });
  return [...new Map(risks.map((risk) => [risk.name, risk])).values()];
}

/** Returns a risk for each Ingress that differs from the live one. `*` stands for requests to any host. */
export function hostRisksOf(manifests: readonly KubeObject[], present: readonly KubeObject[]): readonly Risk[] {
  return manifests.flatMap((manifest): Risk[] => {
    if (manifest.kind !== "Ingress") return [];
    const { metadata, spec = {} } = manifest as Draft<Ingress>;
    const live = findObject(present, manifest) as Draft<Ingress> | undefined;
    if (live && isPartOf(spec, live.spec) && isPartOf(metadata.annotations, live.metadata.annotations)) return [];
    const hosts = (spec.rules ?? []).map(({ host }) => host || "*");
    const aliases = settingOf(manifest, "server-alias") ?? [];
    const items = [...new Set([...hosts, aliases, spec.defaultBackend ? "*" : []].flat())];
    return [{ type: "host", name: metadata.name!, items }];
  });
}

/** Reports whether an Ingress in `before` has a host and path that no Ingress in `after` has. */
export function removesRoute(before: readonly KubeObject[], after: readonly KubeObject[]): boolean {
  const keysOf = (objects: readonly KubeObject[]) =>
    new Set(routesOf(objects).map(({ host, path, isExact }) => `${host} ${path} ${isExact}`));
  return !keysOf(before).isSubsetOf(keysOf(after));
}

const isPartOf = (part: object = {}, whole: object = {}): boolean => equalJson({ ...whole, ...part }, whole);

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

/** As in the proxy, the most specific host wins, then an exact path, then the longest path, and then the first route. */
function findRoute(routes: readonly Route[], { host, path }: Pick<Route, "host" | "path">): Route | undefined {
  const hosts = [host, host.replace(/^[^.]+/, "*"), ""];
  const best = hosts.find((each) => routes.some((route) => route.host === each));
  return routes
    .filter((route) => route.host === best && (route.isExact ? route.path === path : path.startsWith(route.path)))
    .sort((a, b) => Number(b.isExact) - Number(a.isExact) || b.path.length - a.path.length)[0];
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
