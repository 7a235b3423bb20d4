/**
 * Parses the labels of Traefik's Docker provider.
 *
 * @see https://doc.traefik.io/traefik/reference/routing-config/other-providers/docker/
 */
import { getKey } from "#lib/base/index.ts";
import type { StringMapping } from "../model.ts";
import { shortHash } from "../names.ts";
import { omitEmptyFields } from "./context.ts";
import {
  type IgnoredLabel,
  type LabeledService,
  type LabelOutcome,
  type LabelRoute,
  nginxPrefix,
  protocolOptions,
  type ProxyLabels,
  type UnsupportedRoute,
} from "./proxy-labels.ts";
import { parseTraefikRule } from "./traefik-rule.ts";
import {
  combineMiddlewares,
  isTrueLabel,
  parseMiddleware,
  splitLabel,
  type TraefikMiddleware,
} from "./traefik-middlewares.ts";

/** Routers, middlewares and Traefik services share one namespace, so a router may refer to another container's definitions. */
export function traefikRoutes(project: string, all: readonly LabeledService[]): readonly LabelOutcome[] {
  const services = all.filter(({ labels }) => isTrueLabel(labels.get("traefik.enable") ?? "true"));
  const isOptIn = services.some(({ labels }) => labels.get("traefik.enable") !== undefined);
  const common = { project, services, all, isOptIn, used: new Map<string, StringMapping>() };
  const routes = services.flatMap((own) => [
    ...own.labels
      .namesBelow("traefik.http.routers")
      .flatMap((name) => httpRoutes(`traefik.http.routers.${name}`, { ...common, own })),
    ...["tcp", "udp"].flatMap((kind) =>
      own.labels
        .namesBelow(`traefik.${kind}.routers`)
        .map((name) => streamRoute(`traefik.${kind}.routers.${name}`, own)),
    ),
  ]);
  return [...routes, ...services.flatMap((each) => ignoredLabelsOf(each, common.used))];
}

/** Removes the routers, middlewares and Traefik services that `preferred` define too. */
export function withoutRedefined(
  services: readonly LabeledService[],
  preferred: readonly LabeledService[],
): readonly LabeledService[] {
  const definitionOf = (key: string): string => /^traefik\.\w+\.\w+\.[^.]+\./.exec(key)?.[0] ?? "";
  const defined = new Set(preferred.flatMap(({ labels }) => labels.keys().map(definitionOf)).filter(Boolean));
  return services.map((each) => ({ ...each, labels: each.labels.filter((key) => !defined.has(definitionOf(key))) }));
}

function ignoredLabelsOf({ name: service, labels }: LabeledService, used: Scope["used"]): readonly IgnoredLabel[] {
  const keys = labels.keys().filter((key) => key.startsWith("traefik."));
  // The proxy reaches a pod on any network.
  const others = keys.filter((key) => !/^traefik\.(enable|(docker|swarm)\.network|(tcp|udp)\.routers\..+)$/.test(key));
  const origin = { proxy: "traefik", service } as const;
  if (labels.get("traefik.enable") && !keys.some((key) => /^traefik\.\w+\.(routers|services|middlewares)\./.test(key)))
    others.push("traefik.enable");
  return others.flatMap((label) => {
    const [, prefix = "", option = ""] =
      /^(traefik\.\w+\.(?:routers|services|middlewares)\.[^.]+)\.(.*)$/s.exec(label) ?? [];
    if (label === "traefik.enable") return { ...origin, label, why: "the service has no router; use x-kubun.host" };
    if (prefix === "") return { ...origin, label, why: "kubun does not know it" };
    if (!used.has(prefix)) return { ...origin, label: prefix, why: "no HTTP router of this project uses it" };
    const why = getKey(used.get(prefix)!, option);
    return why ? { ...origin, label, why } : [];
  });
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
  /** Collects the prefixes of the definitions that routers use, each with the reasons for its ignored options. */
  readonly used: Map<string, StringMapping>;
}

const isUsualEntryPoint = (name: string): boolean => /^(web|https?|web-?secure)$/i.test(name);
const knownRouterKeys =
  /^(rule|rulesyntax|priority|entrypoints|middlewares|service|tls|tls\.(certresolver|domains.*)|observability\..*|respondingtimeouts\..*)$/;

type Reasons = readonly (readonly [keys: RegExp, why: string])[];

const ignoredRouterKeys: Reasons = [
  [/^tls\.domains/, "each host gets its own certificate"],
  [/^observability\./, "kubun measures all routes, and does not trace"],
  [/^respondingtimeouts\./, "kubun has its own timeouts for clients"],
];

const readServiceKeys =
  /^loadbalancer\.(passhostheader|server\.(port|scheme)|sticky\.cookie(\.(name|path|domain|maxage|samesite|secure|httponly))?)$/;

const ignoredServiceKeys: Reasons = [
  [/^loadbalancer\.(passive)?healthcheck/, "the service's own healthcheck decides which containers get requests"],
  [/^loadbalancer\.(strategy|server\.weight)$/, "kubun picks the less busy of two random containers"],
  [/^loadbalancer\.responseforwarding/, "kubun passes each part of a response on at once"],
  [/^loadbalancer\.serverstransport$/, "kubun neither verifies the container's certificate nor presents one"],
  [/^loadbalancer\.sticky$/, "it needs sticky.cookie"],
  [/./, "kubun has no such setting"],
];

const reasonsOf = (keys: readonly string[], reasons: Reasons): StringMapping =>
  Object.fromEntries(keys.map((key) => [key, reasons.find(([pattern]) => pattern.test(key))?.[1] ?? ""]));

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
  scope.used.set(label, reasonsOf(router.keys(), ignoredRouterKeys));
  const rule = router.get("rule") ?? "";
  const given = Number(router.get("priority") ?? 0);
  const priority = given || rule.length;
  const entryPoints = splitLabel(router.get("entrypoints"));
  const scheme = schemeOf(router, entryPoints);
  const { problem, ...settings } = combineMiddlewares(
    middlewaresOf(router.get("middlewares"), scope, { left: middlewaresMax }),
  );
  const onlyRedirects = settings.redirects === true && scheme === "http";
  const backend = onlyRedirects
    ? { backend: { service: own.name, port: "80" } }
    : backendOf(router.get("service"), scope);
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
  return parseTraefikRule(rule).flatMap(
    ({ host, words, path = { path: "/", isExact: false }, isPartial }): (LabelRoute | UnsupportedRoute)[] => {
      if (host !== undefined && !isPartial && !ofRouter && typeof backend !== "string") {
        const route = { ...common, ...path, host, ...backend, options: { ...settings.options, ...backend.options } };
        // An Ingress removes only the prefix that its path has matched.
        const longer = (settings.strippedPrefixes ?? []).filter((each) => !path.isExact && each.startsWith(path.path));
        return [...new Set([path.path, ...longer])].map((each) => ({ ...route, path: each }));
      }
      const reason = ofRouter || "kubun supports only rules with Host, Path and PathPrefix, and each needs a host";
      if (host !== undefined) return [{ ...origin, reason, hosts: [host] }];
      return [{ ...origin, reason, hosts: [], others: { words, priority, onlyRedirects } }];
    },
  );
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
function backendOf(
  given: string | undefined,
  { project, own, services, used }: Scope,
): Pick<LabelRoute, "backend" | "options"> | string {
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
  const scheme = settings.get("loadbalancer.server.scheme") || "http";
  if (scheme !== "http" && scheme !== "https" && scheme !== "h2c") return `kubun does not know the scheme ${scheme}`;
  const isOff = (key: string) => !isTrueLabel(settings.get(`loadbalancer.${key}`) ?? "true");
  used.set(`traefik.http.services.${name}`, {
    ...reasonsOf(
      settings.keys().filter((key) => !readServiceKeys.test(key)),
      ignoredServiceKeys,
    ),
    ...(isOff("sticky.cookie.httponly") && { "loadbalancer.sticky.cookie.httponly": "the cookie is always HttpOnly" }),
  });
  const port = settings.get("loadbalancer.server.port") || String(Math.min(...owner.ports));
  const cookie = settings.below("loadbalancer.sticky.cookie");
  const isSticky = cookie.keys().length > 0 || isTrueLabel(settings.get("loadbalancer.sticky.cookie"));
  const options = {
    ...(scheme !== "http" && protocolOptions(scheme)),
    ...(isOff("passhostheader") && { [`${nginxPrefix}upstream-vhost`]: `${owner.name}:${port}` }),
    ...(isSticky && cookieOptions(cookie, name)),
  };
  return { backend: { service: owner.name, port }, options };
}

function cookieOptions(cookie: ProxyLabels, service: string): StringMapping {
  const attributes = omitEmptyFields({
    name: cookie.get("name") || `_${shortHash(service)}`,
    path: cookie.get("path") || "/",
    domain: cookie.get("domain"),
    samesite: cookie.get("samesite"),
    "max-age": Number(cookie.get("maxage")) > 0 ? cookie.get("maxage") : undefined,
    secure: cookie.get("secure"),
  });
  const entries = Object.entries(attributes).map(([key, value]) => [`${nginxPrefix}session-cookie-${key}`, value]);
  return { [`${nginxPrefix}affinity`]: "cookie", ...(Object.fromEntries(entries) as StringMapping) };
}

/** Per router. Chains may contain themselves. */
const middlewaresMax = 100;

/** Replaces each chain with its members. */
function middlewaresOf(list: string | undefined, scope: Scope, budget: { left: number }): readonly TraefikMiddleware[] {
  return splitLabel(list).flatMap((name) => {
    if (budget.left-- <= 0)
      return { problem: `it has more than ${middlewaresMax} middlewares, or a chain contains itself` };
    const prefix = `traefik.http.middlewares.${withoutProvider(name)}`.toLowerCase();
    const [labels, other] = definitionsOf(prefix, scope);
    if (labels === undefined)
      return {
        problem: `the middleware ${name} is not in the file; for a login that projects share, use x-kubun.login`,
      };
    const isChain = labels.keys().join() === "chain.middlewares";
    const middleware = isChain ? {} : parseMiddleware(name, labels, scope.all);
    scope.used.set(prefix, middleware.ignored ?? {});
    if (other !== undefined) return { problem: `several services define the middleware ${name} differently` };
    return isChain ? middlewaresOf(labels.get("chain.middlewares"), scope, budget) : middleware;
  });
}
