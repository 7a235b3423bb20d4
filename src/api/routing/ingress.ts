/**
 * Routes of Ingresses. Pure.
 *
 * A host belongs to the namespace whose Ingress has named it first. Rules of other namespaces for this host are left out,
 * so a tenant cannot take the requests of another one. The same holds for a path that two Ingresses name.
 */
import type { HTTPIngressPath, Ingress, IngressBackend, IngressClass } from "#api/types/networking.v1.ts";
import { byAge } from "./age.ts";
import { bodyLimitOf } from "./body-limit.ts";
import { secretsOf } from "./certificates.ts";
import { parseDuration } from "#lib/base/index.ts";
import type { HostOwner, PathMatch, Route, RouteBackend, RouteCertificate, RouteProblem, Routes } from "./route.ts";

/** `ingressController` is the `spec.controller` of the IngressClasses that kubun serves. */
export const ingressController = "kubun.dev/ingress";
/** `ownClassName` is the IngressClass that the cluster creates. */
export const ownClassName = "kubun";
/** This annotation of the IngressClass proves to an ACME server that a node belongs to the cluster's account. */
export const thumbprintAnnotation = "kubun.dev/acme-thumbprint";
/**
 * The same class has this annotation, `HOST=TOKEN`, while an ACME server validates a host by TLS-ALPN-01.
 */
export const challengeAnnotation = "kubun.dev/acme-tls-challenge";
const classAnnotation = "kubernetes.io/ingress.class";
const redirectAnnotations = ["kubun.dev/ssl-redirect", "nginx.ingress.kubernetes.io/ssl-redirect"] as const;

/** Returns whether the Ingress names a class of kubun. */
export function isServed({ metadata, spec }: Ingress, findClass: (name: string) => IngressClass | undefined): boolean {
  const name = spec?.ingressClassName ?? metadata.annotations?.[classAnnotation];
  return name !== undefined && findClass(name)?.spec?.controller === ingressController;
}

/** Returns the Ingresses that name a class of kubun. */
export function servedIngresses(
  ingresses: { list(): Iterable<Ingress> },
  classes: { get(name: string): IngressClass | undefined },
): readonly Ingress[] {
  return [...ingresses.list()].filter((each) => isServed(each, (name) => classes.get(name)));
}

/** Turns `Ingress shop/web` into `shop/web`. */
export const keyOfOwner = (owner: string): string => owner.slice(owner.indexOf(" ") + 1);

const timeoutAnnotation = "kubun.dev/timeout";
const rewriteAnnotation = "kubun.dev/rewrite-prefix";

/** `ingresses` are those that kubun serves. `taken` holds the hosts that Gateways have. */
export function planIngresses(ingresses: readonly Ingress[], taken?: ReadonlyMap<string, HostOwner>): Routes {
  const routes = new Map<string, Route>();
  const problems: RouteProblem[] = [];
  const certificates: RouteCertificate[] = [];
  const owners = new Map(taken);
  for (const ingress of ingresses.toSorted(byAge)) {
    const { namespace = "", name = "", creationTimestamp: since = "" } = ingress.metadata;
    const key = `${namespace}/${name}`;
    const owner = `Ingress ${key}`;
    const report = (reason: RouteProblem["reason"], message: string) => problems.push({ key, reason, message });
    const owns = (host: string): boolean => {
      const holder = owners.get(host) ?? { namespace, since };
      if (host !== "") owners.set(host, holder);
      return holder.namespace === namespace;
    };
    const refused = new Set<string>();
    const rules = rulesOf(ingress);
    const secrets = secretsOf(ingress).map((each) => ({ ...each, hosts: each.hosts.filter(owns) }));
    const withTls = (ingress.spec?.tls ?? []).flatMap(({ hosts }) => hosts ?? rules.map(({ host }) => host));
    const secured = new Set(withTls.map((host) => host.toLowerCase()));
    const redirects = redirectAnnotations.every((each) => ingress.metadata.annotations?.[each] !== "false");
    const changes = changesOf(ingress, (message) => report("InvalidAnnotation", message));
    for (const each of secrets) if (each.hosts.length > 0) certificates.push({ owner, namespace, ...each });
    for (const { host, path, backend } of rules) {
      if (!owns(host)) {
        if (!refused.has(host))
          report("HostConflict", `the host ${host} belongs to the namespace ${owners.get(host)!.namespace}`);
        refused.add(host);
        continue;
      }
      const target = backendOf(namespace, backend);
      if (target === undefined) {
        report("UnsupportedBackend", `${host}${path.value} leads to a resource; only Services are supported`);
        continue;
      }
      const place = JSON.stringify([host, path.type, path.value]);
      const other = routes.get(place);
      if (other === undefined) {
        const backends = [{ ...target, weight: 1 }];
        routes.set(place, { owner, host, path, backends, needsTls: redirects && secured.has(host), ...changes });
      } else if (other.owner !== owner) {
        report("PathConflict", `${host}${path.value} belongs to the ${other.owner}`);
      }
    }
  }
  return { routes: [...routes.values()], certificates, problems, owners };
}

/** Returns what annotations say about all rules of the Ingress. */
function changesOf(
  { metadata: { annotations = {} } }: Ingress,
  report: (message: string) => void,
): Pick<Route, "filters" | "timeoutMs" | "bodyBytesMax"> {
  const { [timeoutAnnotation]: timeout, [rewriteAnnotation]: prefix } = annotations;
  const timeoutMs = parseDuration(timeout ?? "");
  const isTimeout = timeoutMs !== undefined && timeoutMs > 0;
  const isPrefix = prefix !== undefined && /^\/[!-~]*$/.test(prefix) && !/[?#]/.test(prefix);
  if (timeout !== undefined && !isTimeout) report(`${timeoutAnnotation} is not a duration like 30s: ${timeout}`);
  if (prefix !== undefined && !isPrefix) report(`${rewriteAnnotation} is not a path: ${prefix}`);
  const bodyBytesMax = bodyLimitOf(annotations, report);
  return {
    ...(bodyBytesMax === undefined ? {} : { bodyBytesMax }),
    ...(isTimeout ? { timeoutMs } : {}),
    ...(isPrefix ? { filters: { rewrite: { path: { type: "prefix", value: prefix } } } } : {}),
  };
}

interface Rule {
  readonly host: string;
  readonly path: PathMatch;
  readonly backend: IngressBackend;
}

const anyPath: PathMatch = { type: "prefix", value: "/" };

function rulesOf({ spec }: Ingress): readonly Rule[] {
  const rules = (spec?.rules ?? []).flatMap(({ host = "", http }): readonly Rule[] => {
    const lower = host.toLowerCase();
    // A rule without paths leads everything to the default backend.
    if (http === undefined)
      return spec?.defaultBackend ? [{ host: lower, path: anyPath, backend: spec.defaultBackend }] : [];
    return http.paths.map((each) => ({ host: lower, path: pathOf(each), backend: each.backend }));
  });
  if (spec?.defaultBackend === undefined) return rules;
  // The default backend serves requests that match the host of a rule and none of its paths, and those to other hosts.
  const hosts = new Set(["", ...rules.map(({ host }) => host)]);
  return [...rules, ...[...hosts].map((host) => ({ host, path: anyPath, backend: spec.defaultBackend! }))];
}

function pathOf({ path = "/", pathType }: HTTPIngressPath): PathMatch {
  return { type: pathType === "Exact" ? "exact" : "prefix", value: path };
}

function backendOf(namespace: string, { service }: IngressBackend): RouteBackend | undefined {
  const port = service?.port?.number ?? service?.port?.name;
  return service === undefined || port === undefined ? undefined : { namespace, service: service.name, port };
}
