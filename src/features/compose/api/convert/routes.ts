/** Decides which hosts and paths lead to each service, from `x-kubun` and the labels of other reverse proxies. */
import { checkDns1123Subdomain, type KubeObject } from "#api/index.ts";
import { caddyRoutes } from "./caddy-labels.ts";
import { type ServiceContext, serviceImageInfo } from "./context.ts";
import { extensionRoutes } from "./extension-routes.ts";
import { httpSuffix, ingressesOf } from "./ingresses.ts";
import { newServiceObject, serviceHostNamesOf } from "./network.ts";
import {
  type LabeledService,
  type LabelRoute,
  type LabelRouteBackend,
  ProxyLabels,
  redirectAnnotation,
  type RouteOrigin,
  type UnsupportedRoute,
} from "./proxy-labels.ts";
import { checkRoutes } from "./route-checks.ts";
import { type IngressPath, routeTableOf } from "./route-table.ts";
import { traefikRoutes, withoutRedefined } from "./traefik-labels.ts";

export interface ServiceRouting {
  readonly objects: readonly KubeObject[];
  readonly urls: readonly string[];
  /** A pod without a health check is ready once it accepts connections on this port. */
  readonly port: number | undefined;
}

/**
 * Returns the routing for each service, by name.
 *
 * @param remaining the disabled services that still run. Others may use their middlewares, or authenticate for them.
 */
export function routingByService(
  enabled: readonly ServiceContext[],
  remaining: readonly ServiceContext[],
): ReadonlyMap<string, ServiceRouting> {
  const contexts = [...enabled, ...remaining];
  const byName = new Map(contexts.map((context) => [context.name, context]));
  const warn = ({ service, label }: RouteOrigin, text: string) => {
    const { notes, at } = byName.get(service)!;
    notes.warn(label === "x-kubun" ? at(label, "host") : at("labels", label), text);
  };
  const ofEnabled = enabled.map(labeledServiceOf);
  const services = [...ofEnabled, ...withoutRedefined(remaining.map(labeledServiceOf), ofEnabled)];
  const ofLabels = [...traefikRoutes(contexts[0]?.project.name ?? "", services), ...caddyRoutes(services)];
  for (const each of ofLabels) if ("why" in each) warn(each, `has no effect, because ${each.why}`);
  const labeled = Map.groupBy(
    ofLabels.filter((each) => "backend" in each),
    ({ backend }) => backend.service,
  );
  const routes = contexts.flatMap((context, index) =>
    extensionRoutes(context, labeled.get(context.name) ?? [], services[index]!.ports[0]!).flatMap((route) => {
      const result = "reason" in route ? route : checked(route);
      if (!("reason" in result) || route.proxy !== "kubun") return result;
      return context.notes.reject(context.at("x-kubun", "host"), result.reason) ?? [];
    }),
  );
  const all = [...ofLabels.filter((each) => "reason" in each), ...routes];
  const unsupported = all.filter((each) => "reason" in each);
  const { paths, withheld } = routeTableOf(
    withoutReplaced(
      all.filter((each) => "backend" in each),
      remaining,
    ),
    unsupported,
  );
  for (const each of unsupported.filter(({ others }) => !others?.onlyRedirects)) {
    for (const host of each.hosts.length > 0 ? each.hosts : ["the route"])
      warn(each, `${host} is not served, because ${each.reason}`);
  }
  for (const { route, cause } of withheld) {
    const why = unsupported.includes(cause) ? `${cause.label} of ${cause.service} is not supported` : cause.reason;
    warn(route, `${route.host} is not served, because ${why}`);
  }
  const byService = Map.groupBy(paths, ({ backend }) => backend.service);
  const served = Map.groupBy(paths, ({ host }) => host);
  for (const each of contexts) checkRoutes(each, { declared: all, served });
  const authBackends = paths.flatMap(({ forwardAuth }) => forwardAuth?.backend ?? []);
  return new Map(
    contexts.map((context) => [context.name, routingOf(context, byService.get(context.name) ?? [], authBackends)]),
  );
}

/** Two profiles may be alternatives for one path. The enabled service gets it. */
function withoutReplaced(routes: readonly LabelRoute[], remaining: readonly ServiceContext[]): readonly LabelRoute[] {
  const disabled = new Set(remaining.map(({ name }) => name));
  const keyOf = ({ host, path }: LabelRoute): string => host + path;
  const taken = new Set(routes.filter(({ backend }) => !disabled.has(backend.service)).map(keyOf));
  return routes.filter((each) => !disabled.has(each.backend.service) || !taken.has(keyOf(each)));
}

function labeledServiceOf(context: ServiceContext): LabeledService {
  const { name, service } = context;
  const ports = [
    ...(service.ports ?? []).filter(({ protocol }) => protocol === "tcp").map(({ target }) => target),
    ...(service.expose ?? []).filter((each) => !/\/(udp|sctp)$/.test(each)).map((each) => parseInt(each, 10)),
  ];
  return {
    name,
    ports: ports.length > 0 ? ports : [serviceImageInfo(context)?.port ?? 80],
    hostNames: serviceHostNamesOf(context),
    labels: new ProxyLabels({ ...service.deploy?.labels, ...service.labels }),
  };
}

function checked(route: LabelRoute): LabelRoute | UnsupportedRoute {
  const { proxy, service, label, host, backend } = route;
  const refuse = (reason: string) => ({ proxy, service, label, hosts: [host], reason });
  if (checkDns1123Subdomain(host.replace(/^\*\./, "")).length > 0 || /^[\d.]+$/.test(host))
    return refuse(`${JSON.stringify(host)} is not a valid host name`);
  const isPort = /^\d+$/.test(backend.port) && Number(backend.port) >= 1 && Number(backend.port) <= 65_535;
  return isPort ? route : refuse(`${backend.port} is not a valid port`);
}

function routingOf(
  context: ServiceContext,
  paths: readonly IngressPath[],
  authBackends: readonly LabelRouteBackend[],
): ServiceRouting {
  const forwarded = paths.filter(({ options }) => !options?.[redirectAnnotation]);
  const portsOf = (backends: readonly LabelRouteBackend[]) => backends.map(({ port }) => Number(port));
  const used = portsOf([
    ...forwarded.map(({ backend }) => backend),
    ...authBackends.filter(({ service }) => service === context.name),
  ]);
  const ports = [...new Set([...used, ...portsOf(paths.map(({ backend }) => backend))])];
  if (ports.length === 0) return { objects: [], urls: [], port: undefined };
  const service = newServiceObject(context, httpSuffix, {
    ports: ports.map((port) => ({ name: `http-${port}`, port })),
  });
  const urls = new Set(forwarded.map(({ host, path }) => `https://${host}${path}`));
  return {
    objects: [service, ...ingressesOf(context, paths)],
    urls: [...urls].filter((url) => !urls.has(`${url}/`)),
    port: used[0],
  };
}
