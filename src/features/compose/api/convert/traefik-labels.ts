/**
 * Parses the labels of Traefik's Docker provider.
 *
 * @see https://doc.traefik.io/traefik/reference/routing-config/other-providers/docker/
 */
import type { LabelRouteBackend, LabeledService, ProxyLabels, LabelRoute, UnsupportedRoute } from "./proxy-labels.ts";
import { parseTraefikRule } from "./traefik-rule.ts";
import {
  combineMiddlewares,
  isTrueLabel,
  parseMiddleware,
  splitLabel,
  type TraefikMiddleware,
} from "./traefik-middlewares.ts";

/** Routers, middlewares and Traefik services share one namespace, so a router may refer to another container's definitions. */
export function traefikRoutes(
  project: string,
  all: readonly LabeledService[],
): readonly (LabelRoute | UnsupportedRoute)[] {
  const services = all.filter(({ labels }) => isTrueLabel(labels.get("traefik.enable") ?? "true"));
  const isOptIn = services.some(({ labels }) => labels.get("traefik.enable") !== undefined);
  return services.flatMap((own) => [
    ...own.labels
      .namesBelow("traefik.http.routers")
      .flatMap((name) => httpRoutes(`traefik.http.routers.${name}`, { project, own, services, all, isOptIn })),
    ...["tcp", "udp"].flatMap((kind) =>
      own.labels
        .namesBelow(`traefik.${kind}.routers`)
        .map((name) => streamRoute(`traefik.${kind}.routers.${name}`, own)),
    ),
  ]);
}

interface Scope {
  readonly project: string;
  /** The service that has the router. */
  readonly own: LabeledService;
  readonly services: readonly LabeledService[];
  /** Includes the services that Traefik ignores. */
  readonly all: readonly LabeledService[];
  /** Some service sets `traefik.enable`, so Traefik probably ignores the services that do not. */
  readonly isOptIn: boolean;
}

const isUsualEntryPoint = (name: string): boolean => /^(web|https?|web-?secure)$/i.test(name);
const knownRouterKeys =
  /^(rule|rulesyntax|priority|entrypoints|middlewares|service|tls|tls\.(certresolver|domains.*)|observability\..*)$/;

/** A TCP router takes a host's TLS connections before any HTTP router sees them. */
function streamRoute(label: string, { name: service, labels }: LabeledService): UnsupportedRoute {
  const entryPoints = splitLabel(labels.get(`${label}.entrypoints`));
  const isOnWebPorts = entryPoints.length === 0 || entryPoints.some(isUsualEntryPoint);
  const hosts = isOnWebPorts
    ? parseTraefikRule(labels.get(`${label}.rule`) ?? "").flatMap(({ host }) => host ?? [])
    : [];
  return { proxy: "traefik", service, label, hosts, reason: "kubun routes only HTTP; publish the port instead" };
}

function httpRoutes(label: string, scope: Scope): readonly (LabelRoute | UnsupportedRoute)[] {
  const { own, isOptIn } = scope;
  const origin = { proxy: "traefik", service: own.name, label } as const;
  const router = own.labels.below(label);
  const rule = router.get("rule") ?? "";
  const given = Number(router.get("priority") ?? 0);
  const priority = given || rule.length;
  const entryPoints = splitLabel(router.get("entrypoints"));
  const scheme = schemeOf(router, entryPoints);
  const { problem, ...settings } = combineMiddlewares(
    splitLabel(router.get("middlewares")).map((name) => middlewareOf(name, scope)),
  );
  const onlyRedirects = settings.redirects === true && scheme === "http";
  const backend = onlyRedirects ? { service: own.name, port: "80" } : backendOf(router.get("service"), scope);
  const strange = entryPoints.find((each) => !isUsualEntryPoint(each));
  const other = router.keys().find((key) => !knownRouterKeys.test(key));
  const ofRouter = [
    strange && `kubun does not know who can reach the entry point ${strange}`,
    other && `kubun has no equivalent of ${label}.${other}`,
    typeof backend === "string" && backend,
    !Number.isInteger(given) && "its priority is not a whole number",
    definitionsOf(label, scope).length > 1 && "several services define this router differently",
    isOptIn && !own.labels.get("traefik.enable") && "only other services have the label traefik.enable=true",
    problem,
  ].find(Boolean);
  const common = { ...origin, priority, scheme, ...settings };
  return parseTraefikRule(rule).map(({ host, words, path = { path: "/" }, isPartial }) => {
    if (host !== undefined && !isPartial && !ofRouter)
      return { ...common, ...path, host, backend: backend as LabelRouteBackend };
    const reason = ofRouter || "kubun supports only rules with Host, Path and PathPrefix, and each needs a host";
    if (host !== undefined) return { ...origin, reason, hosts: [host] };
    return { ...origin, reason, hosts: [], others: { words, priority, onlyRedirects } };
  });
}

function schemeOf(router: ProxyLabels, entryPoints: readonly string[]): LabelRoute["scheme"] {
  if (isTrueLabel(router.get("tls") ?? "") || router.namesBelow("tls").length > 0) return "https";
  const secure = entryPoints.filter((name) => /s(ecure)?$/i.test(name));
  if (entryPoints.length === 0) return "any";
  return secure.length === 0 ? "http" : secure.length === entryPoints.length ? "https" : "any";
}

/** Returns the different definitions below `prefix`. Traefik uses none of them if there are several. */
function definitionsOf(prefix: string, { services }: Scope): readonly ProxyLabels[] {
  const all = services.map(({ labels }) => labels.below(prefix)).filter((each) => each.keys().length > 0);
  return all.filter((each, index) => all.findIndex((first) => first.equals(each)) === index);
}

const withoutProvider = (name: string): string => name.replace(/@(docker|swarm)$/, "");

/** Returns the reason if the backend is not supported. */
function backendOf(given: string | undefined, { project, own, services }: Scope): LabelRouteBackend | string {
  const implicitName = ({ name }: LabeledService) => `${name}-${project}`.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const namesOf = (service: LabeledService) => {
    const names = service.labels.namesBelow("traefik.http.services");
    return names.length > 0 ? names : [implicitName(service)];
  };
  if (given === undefined && namesOf(own).length > 1) return "the router does not say which Traefik service it uses";
  const name = withoutProvider(given ?? namesOf(own)[0]!).toLowerCase();
  const owners = services.filter((each) => namesOf(each).includes(name));
  const owner = owners.includes(own) ? own : owners[0];
  if (owner === undefined) return `the Traefik service ${name} is not in the file`;
  const settings = owner.labels.below(`traefik.http.services.${name}`);
  const other = settings.keys().find((key) => !key.startsWith("loadbalancer.") || key.endsWith(".url"));
  if (other) return `kubun has no equivalent of traefik.http.services.${name}.${other}`;
  return {
    service: owner.name,
    port: settings.get("loadbalancer.server.port") || String(Math.min(...owner.ports)),
    isTls: settings.get("loadbalancer.server.scheme") === "https",
  };
}

function middlewareOf(name: string, scope: Scope): TraefikMiddleware {
  const [middleware, other] = definitionsOf(`traefik.http.middlewares.${withoutProvider(name)}`, scope);
  if (middleware === undefined) return { problem: `the middleware ${name} is not in the file` };
  if (other !== undefined) return { problem: `several services define the middleware ${name} differently` };
  return parseMiddleware(name, middleware, scope.all);
}
