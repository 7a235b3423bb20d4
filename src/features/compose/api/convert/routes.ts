/** Converts `x-kubun.host` and the labels of other reverse proxies into Ingresses with HTTPS. */
import { checkDns1123Subdomain, type KubeObject, type Manifest } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { encodeSecretText } from "#api/application/index.ts";
import { shortHash, toDnsLabel } from "../names.ts";
import { caddyRoutes } from "./caddy-labels.ts";
import { omitEmptyFields, type ServiceContext, serviceImageInfo, serviceMetadata } from "./context.ts";
import { newServiceObject, serviceHostNamesOf } from "./network.ts";
import {
  type LabeledService,
  type LabelForwardAuth,
  type LabelRoute,
  type LabelRouteBackend,
  ProxyLabels,
  type RouteOrigin,
  type UnsupportedRoute,
} from "./proxy-labels.ts";
import { type IngressPath, routeTableOf } from "./route-table.ts";
import { traefikRoutes } from "./traefik-labels.ts";
import type { StringMapping } from "../model.ts";

export interface ServiceRouting {
  readonly objects: readonly KubeObject[];
  readonly urls: readonly string[];
  /** A pod without a health check is ready once it accepts connections on this port. */
  readonly port: number | undefined;
}

/** Returns the routing for each service, by name. */
export function routingByService(contexts: readonly ServiceContext[]): ReadonlyMap<string, ServiceRouting> {
  const byName = new Map(contexts.map((context) => [context.name, context]));
  const warn = ({ service, label }: RouteOrigin, text: string) => {
    const { notes, at } = byName.get(service)!;
    notes.warn(label === "x-kubun" ? at(label, "host") : at("labels", label), text);
  };
  const services = contexts.map(labeledServiceOf);
  const ofLabels = [...traefikRoutes(contexts[0]?.project.name ?? "", services), ...caddyRoutes(services)];
  const all = [...contexts.flatMap(ownRoutes), ...ofLabels.map((each) => ("reason" in each ? each : checked(each)))];
  const unsupported = all.filter((each) => "reason" in each);
  const { paths, withheld } = routeTableOf(
    all.filter((each) => "backend" in each),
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
  const authBackends = paths.flatMap(({ forwardAuth }) => forwardAuth?.backend ?? []);
  return new Map(
    contexts.map((context) => [context.name, routingOf(context, byService.get(context.name) ?? [], authBackends)]),
  );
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

/** They have the lowest priority, so that they never bypass the protection in a label. */
function ownRoutes(context: ServiceContext): readonly LabelRoute[] {
  const { name: service, extension, notes, at } = context;
  const backend = { service, port: String(extension.port || labeledServiceOf(context).ports[0]) };
  const common = {
    proxy: "kubun",
    service,
    label: "x-kubun",
    path: "/",
    priority: -Infinity,
    scheme: "https",
  } as const;
  return [extension.host ?? []].flat().flatMap((host) => {
    const route = checked({ ...common, host: host.toLowerCase(), backend });
    return "reason" in route ? (notes.reject(at("x-kubun", "host"), route.reason) ?? []) : route;
  });
}

function checked(route: LabelRoute): LabelRoute | UnsupportedRoute {
  const { proxy, service, label, host, backend } = route;
  const refuse = (reason: string) => ({ proxy, service, label, hosts: [host], reason });
  if (checkDns1123Subdomain(host.replace(/^\*\./, "")).length > 0 || /^[\d.]+$/.test(host))
    return refuse(`${JSON.stringify(host)} is not a valid host name`);
  const isPort = /^\d+$/.test(backend.port) && Number(backend.port) >= 1 && Number(backend.port) <= 65_535;
  return isPort ? route : refuse(`${backend.port} is not a valid port`);
}

const httpSuffix = "-http";

function routingOf(
  context: ServiceContext,
  paths: readonly IngressPath[],
  authBackends: readonly LabelRouteBackend[],
): ServiceRouting {
  const backends = [
    ...paths.map(({ backend }) => backend),
    ...authBackends.filter((each) => each.service === context.name),
  ];
  const ports = [...new Set(backends.map(({ port }) => Number(port)))];
  if (ports.length === 0) return { objects: [], urls: [], port: undefined };
  const service = newServiceObject(context, httpSuffix, {
    ports: ports.map((port) => ({ name: `http-${port}`, port })),
  });
  // A path with settings has its own Ingress, whose name does not depend on them. Changing the settings is then a single
  // update, with no moment in which a less protected path receives the requests.
  const groups = Map.groupBy(
    paths,
    ({ host, path, isExact = false, allowedRanges, users, forwardAuth, headers, backend }) =>
      allowedRanges || users || forwardAuth || headers || backend.isTls ? `-${shortHash([host, path, isExact])}` : "",
  );
  return {
    objects: [
      service,
      ...[...groups].flatMap(([suffix, group]) => ingressOf(context, suffix, group, service.metadata.name)),
    ],
    urls: paths.map(({ host, path }) => `https://${host}${path}`),
    port: ports[0],
  };
}

const nginxPrefix = "nginx.ingress.kubernetes.io/";

/** `Prefix` matches whole segments. With an annotation of ingress-nginx, `ImplementationSpecific` matches the text. */
const pathTypeOf = ({ path, isExact }: IngressPath) =>
  isExact ? "Exact" : path === "/" ? "Prefix" : "ImplementationSpecific";

/** Annotations apply to a whole Ingress, so all `entries` must have the same security settings. */
function ingressOf(
  context: ServiceContext,
  suffix: string,
  entries: readonly IngressPath[],
  name: string,
): readonly KubeObject[] {
  const { allowedRanges, users, forwardAuth, headers, backend } = entries[0]!;
  const secretOf = (type: string, key: string, text: string | undefined): Manifest<Secret> | undefined => {
    if (text === undefined) return undefined;
    const metadata = serviceMetadata(context, `-${type}${suffix}`);
    return { apiVersion: "v1", kind: "Secret", metadata, data: { [key]: encodeSecretText(text) } };
  };
  const usersSecret = secretOf("users", "auth", users);
  // A request header often authenticates the proxy to the application.
  const headersSecret = secretOf("headers", "request-headers", headerLinesOf(headers?.request));
  const settings = omitEmptyFields({
    "allowlist-source-range": allowedRanges,
    "auth-type": usersSecret && "basic",
    "auth-secret": usersSecret?.metadata.name,
    "auth-url": forwardAuth && authUrlOf(context, forwardAuth),
    "auth-response-headers": forwardAuth?.responseHeaders.join() || undefined,
    "backend-protocol": backend.isTls ? "HTTPS" : undefined,
    "use-regex": entries.some((each) => pathTypeOf(each) === "ImplementationSpecific") ? "false" : undefined,
  });
  const annotations = omitEmptyFields({
    ...Object.fromEntries(Object.entries(settings).map(([key, value]) => [nginxPrefix + key, value])),
    "kubun.dev/auth-style": forwardAuth && "traefik",
    "kubun.dev/hsts": headers?.hsts,
    "kubun.dev/request-headers-secret": headersSecret?.metadata.name,
    "kubun.dev/response-headers": headerLinesOf(headers?.response),
  }) as StringMapping;
  const rules = Array.from(
    Map.groupBy(entries, ({ host }) => host),
    ([host, own]) => ({
      host,
      http: {
        paths: own.map((each) => ({
          path: each.path,
          pathType: pathTypeOf(each),
          backend: { service: { name, port: { number: Number(each.backend.port) } } },
        })),
      },
    }),
  );
  const hosts = [...new Set(entries.filter(({ needsTls }) => needsTls).map(({ host }) => host))];
  const ingress: Manifest<Ingress> = {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: serviceMetadata(context, suffix, annotations),
    // Another controller may have the default class, and would ignore the annotations that protect the route.
    spec: { ingressClassName: builtInIngressClassName, ...(hosts.length > 0 && { tls: [{ hosts }] }), rules },
  };
  return [usersSecret, headersSecret, ingress].filter((each) => each !== undefined);
}

function authUrlOf({ target }: ServiceContext, { url, backend }: LabelForwardAuth): string {
  const result = new URL(url);
  if (backend) result.hostname = `${toDnsLabel(backend.service)}${httpSuffix}.${target.namespace}.svc`;
  return result.href;
}

const headerLinesOf = (headers: StringMapping = {}): string | undefined =>
  Object.entries(headers)
    .map(([name, value]) => `${name}: ${value}`)
    .join("\n") || undefined;
