/**
 * Computes the routes of all Ingresses. Pure.
 *
 * Rules for another namespace's host are dropped. If two Ingresses use the same path, the older one wins. A rule that
 * cannot be served stays in the table and returns 503, so that its requests do not fall through to a less protected
 * rule.
 */
import { compareByCreationTime, keyOf } from "#api/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { annotationsOfIngress } from "../annotations/read.ts";
import { hostConflictMessage, type HostOwners, wildcardOf } from "../hosts.ts";
import type { Route, RouteCertificate, RouteFilters, RouteProblem, Routes, WeightedBackend } from "../route.ts";
import { parseTemplate } from "../template.ts";
import {
  certificatesMax,
  certificatesOf,
  desiredCertificatesOf,
  type IngressRule,
  compileIngressPath,
  ingressRulesOf,
  wwwRedirectsOf,
} from "./rules.ts";

/** Turns `Ingress shop/web` into `shop/web`. */
export const routeOwnerKey = (owner: string): string => owner.slice(owner.indexOf(" ") + 1);

/** `ingresses` must contain only the Ingresses that kubun serves. */
export function planIngresses(ingresses: readonly Ingress[], owners: HostOwners): Routes {
  const planner = new Planner(owners);
  const all = ingresses.toSorted(compareByCreationTime).map((ingress) => ({ ingress, rules: planner.admit(ingress) }));
  const isCanary = ({ ingress }: (typeof all)[number]): boolean => annotationsOfIngress(ingress).canary !== undefined;
  const main = all.filter((each) => !isCanary(each));
  for (const { ingress, rules } of main) planner.noteHosts(ingress, rules);
  for (const { ingress, rules } of main) planner.addIngress(ingress, rules);
  for (const { ingress, rules } of all.filter(isCanary)) planner.addCanary(ingress, rules);
  for (const { ingress } of main) planner.addWwwRedirects(ingress);
  return { routes: [...planner.routes.values()], certificates: planner.certificates, problems: planner.problems };
}

/** Some annotations apply to every rule for the host, across Ingresses, as they do in nginx's `server` block. */
interface HostRules {
  hasPatterns?: boolean;
  /** True if an Ingress for the host requests client certificates, but that annotation was refused. */
  isRefused?: boolean;
  clientCertificates?: RouteFilters["clientCertificates"];
  /** True if any Ingress lists the host in a `tls` entry. */
  hasTlsEntry?: boolean;
}

const foreignOwnersMax = 5;
const challengePrefix = "/.well-known/acme-challenge/";

class Planner {
  /** Keyed by host and path. */
  readonly routes = new Map<string, Route>();
  readonly certificates: RouteCertificate[] = [];
  readonly problems: RouteProblem[] = [];
  readonly #owners: HostOwners;
  readonly #hosts = new Map<string, HostRules>();
  /** Keyed by `Route.owner`. */
  readonly #ingresses = new Map<string, Ingress>();

  constructor(owners: HostOwners) {
    this.#owners = owners;
  }

  /** Returns the rules whose hosts the Ingress's namespace may use. */
  admit(ingress: Ingress): readonly IngressRule[] {
    const rules = ingressRulesOf(ingress);
    const refused = new Set([...new Set(rules.map(({ host }) => host))].filter((host) => !this.#claim(ingress, host)));
    return refused.size === 0 ? rules : rules.filter(({ host }) => !refused.has(host));
  }

  noteHosts(ingress: Ingress, rules: readonly IngressRule[]): void {
    const { hasPatterns, filters, isRefused, verdicts } = annotationsOfIngress(ingress);
    const asksForCertificates = verdicts.some(
      ({ name, outcome }) => name.includes("/auth-tls-") && outcome === "refused",
    );
    for (const { host, isDefault } of rules) {
      if (isDefault && host === "") continue;
      const shared = this.#hosts.get(host) ?? {};
      shared.hasPatterns ||= hasPatterns;
      shared.isRefused ||= isRefused && asksForCertificates;
      shared.clientCertificates ??= filters.clientCertificates;
      shared.hasTlsEntry ||= hasTlsEntry(ingress, host);
      this.#hosts.set(host, shared);
    }
  }

  addIngress(ingress: Ingress, rules: readonly IngressRule[]): void {
    const { namespace = "" } = ingress.metadata;
    const owner = ownerOf(ingress);
    this.#ingresses.set(owner, ingress);
    for (const each of certificatesOf(ingress)) {
      const hosts = each.hosts.filter((host) => host.startsWith("*") || !this.#owners.rivalOf(host, namespace));
      if (hosts.length > 0) this.certificates.push({ ...each, hosts, owner, namespace, ownerNamespace: namespace });
    }
    const [uncertified] = desiredCertificatesOf(ingress)[certificatesMax]?.hosts ?? [];
    if (uncertified !== undefined) {
      const message = `an Ingress gets at most ${certificatesMax} certificates, so ${uncertified} and the hosts after it have none. Use one Secret for many hosts, or split the Ingress`;
      this.problems.push({ key: keyOf(ingress), reason: "TooManyCertificates", message, subject: uncertified });
    }
    for (const host of new Set(rules.map((each) => each.host)))
      if (host.startsWith("*")) this.#noteForeignOwners(ingress, host);
    for (const rule of rules) {
      const routeKey = routeKeyOf(rule);
      const other = this.routes.get(routeKey);
      if (other === undefined) this.routes.set(routeKey, this.#routeOf(ingress, rule));
      else if (other.owner !== owner)
        this.#report(
          ingress,
          "PathConflict",
          rule,
          `belongs to the ${other.owner}, which serves it with its own security settings`,
        );
    }
  }

  /** A canary changes only the backend of the route with the same host and path. */
  addCanary(ingress: Ingress, rules: readonly IngressRule[]): void {
    const { canary, isRefused } = annotationsOfIngress(ingress);
    for (const rule of isRefused ? [] : rules) {
      const main = this.routes.get(routeKeyOf(rule));
      const backend = this.#backendOf(ingress, rule, main && this.#ingresses.get(main.owner));
      const blocker = this.#canaryBlockerOf(ingress, main);
      if (blocker !== undefined) this.#report(ingress, "CanaryNotServed", rule, blocker);
      else if (backend) this.routes.set(routeKeyOf(rule), { ...main!, canary: { ...canary!, backend } });
    }
  }

  addWwwRedirects(ingress: Ingress): void {
    for (const [host, to] of wwwRedirectsOf(ingress)) {
      if (this.#hosts.has(host) || !this.#claim(ingress, host) || this.#owners.rivalOf(to, ingress.metadata.namespace))
        continue;
      this.routes.set(routeKeyOf({ host, path: "/", pathType: "Prefix" }), {
        owner: ownerOf(ingress),
        namespace: ingress.metadata.namespace,
        host,
        path: { type: "prefix", value: "/" },
        backends: [],
        needsTls: false,
        filters: { redirect: { status: 308, location: parseTemplate(`$scheme://${to}$request_uri`) } },
      });
    }
  }

  #routeOf(ingress: Ingress, rule: IngressRule): Route {
    const given = annotationsOfIngress(ingress);
    const { host } = rule;
    const shared = this.#hosts.get(host) ?? {};
    const { match: path, problem: problemOfPath } = compileIngressPath(
      ingress,
      rule,
      given.hasPatterns || (shared.hasPatterns ?? false),
    );
    const problem = given.isPassthrough && host === "" ? "ssl-passthrough needs a host" : problemOfPath;
    if (problem !== undefined) this.#report(ingress, "InvalidPath", rule, `returns 503: ${problem}`);
    if (path.type !== "startPattern" && /[(|*$^[]/.test(rule.path) && rule.pathType === "ImplementationSpecific") {
      this.#report(
        ingress,
        "InvalidPath",
        rule,
        "is matched as plain text; a regular expression needs the annotation use-regex",
      );
    }
    const backend = this.#backendOf(ingress, rule);
    // An ACME server uses plain HTTP and has no client certificate.
    const isChallenge = rule.path.startsWith(challengePrefix);
    const clientCertificates =
      given.filters.clientCertificates ?? (isChallenge ? undefined : shared.clientCertificates);
    const hasEntry = hasTlsEntry(ingress, host) || (given.isForNginx && !isChallenge && (shared.hasTlsEntry ?? false));
    const isRedirected = given.tlsRedirect === "always" || (given.tlsRedirect === "withEntry" && hasEntry);
    // nginx leaves the path unchanged if the target equals the rule's path.
    const isIdentity = ingress.metadata.annotations?.["nginx.ingress.kubernetes.io/rewrite-target"] === rule.path;
    const rewrite = isIdentity ? { host: given.filters.rewrite?.host } : given.filters.rewrite;
    return {
      owner: ownerOf(ingress),
      namespace: ingress.metadata.namespace ?? "",
      host,
      path,
      backends: backend ? [backend] : [],
      filters: { ...given.filters, clientCertificates, rewrite },
      needsTls: isRedirected || clientCertificates !== undefined || given.isPassthrough,
      isPassthrough: given.isPassthrough && host !== "",
      isRefused:
        given.isRefused || (!isChallenge && shared.isRefused) || problem !== undefined || backend === undefined,
    };
  }

  /** `settings` is the Ingress whose annotations select the backend protocol. */
  #backendOf(ingress: Ingress, rule: IngressRule, settings = ingress): WeightedBackend | undefined {
    const { namespace = "" } = ingress.metadata;
    const { service } = rule.backend;
    const port = service?.port?.number ?? service?.port?.name;
    if (service === undefined || port === undefined) {
      this.#report(ingress, "UnsupportedBackend", rule, "has a resource backend; only Services are supported");
      return undefined;
    }
    const { isHttp2, tlsFor } = annotationsOfIngress(settings).protocol;
    return {
      namespace,
      service: service.name,
      port,
      weight: 1,
      isHttp2,
      tls: tlsFor(`${service.name}.${namespace}.svc`),
    };
  }

  #canaryBlockerOf({ metadata }: Ingress, main: Route | undefined): string | undefined {
    if (main === undefined || main.namespace !== metadata.namespace) return "has no main Ingress in this namespace";
    if (main.canary !== undefined) return "has an older canary";
    const ofMain = this.#ingresses.get(main.owner)!.metadata.annotations ?? {};
    const [name] =
      Object.entries(metadata.annotations ?? {}).find(
        ([each, value]) =>
          /\/(auth-|enable-global-auth|limit-|rate-limit|\w+list-source)/.test(each) && ofMain[each] !== value,
      ) ?? [];
    return name && `would use the security settings of the ${main.owner}, which differ in ${name}`;
  }

  /** Warns a wildcard's owner about subdomains that other namespaces have claimed. */
  #noteForeignOwners(ingress: Ingress, wildcard: string): void {
    for (const foreignOwner of this.#owners.foreignOwnersBelow(wildcard).slice(0, foreignOwnersMax)) {
      const remedy =
        `To allow this, an administrator can add ${foreignOwner.namespace} to sharedWith in the HostClaim of ${wildcard}. To prevent it, ` +
        `reserve the wildcard with a new HostClaim and delete the HostClaim of ${foreignOwner.host}`;
      const message = `${hostConflictMessage(foreignOwner.host, foreignOwner)}, so ${wildcard} gets no requests for it. ${remedy}`;
      this.problems.push({ key: keyOf(ingress), reason: "HostTakenFromWildcard", message, subject: foreignOwner.host });
    }
  }

  /** Returns true if the Ingress's namespace may use the host. Otherwise reports a conflict. */
  #claim(ingress: Ingress, host: string): boolean {
    const rival = this.#owners.rivalOf(host, ingress.metadata.namespace ?? "");
    if (rival === undefined) return true;
    const subject = rival.claim?.metadata.name ?? rival.host;
    this.problems.push({
      key: keyOf(ingress),
      reason: "HostConflict",
      message: hostConflictMessage(host, rival),
      subject,
    });
    return false;
  }

  #report(ingress: Ingress, reason: RouteProblem["reason"], { host, path }: IngressRule, what: string): void {
    this.problems.push({ key: keyOf(ingress), reason, message: `${host}${path} ${what}`, subject: `${host}${path}` });
  }
}

const ownerOf = (ingress: Ingress): string => `Ingress ${keyOf(ingress)}`;

const routeKeyOf = ({ host, path, pathType }: Omit<IngressRule, "backend">): string =>
  `${host} ${pathType === "Exact" ? "=" : ""}${path}`;

const tlsHosts = new WeakMap<Ingress, ReadonlySet<string | undefined>>();

/** A `tls` entry without hosts covers all hosts of the Ingress, and is stored in the set as undefined. */
function hasTlsEntry(ingress: Ingress, host: string): boolean {
  const hosts = tlsHosts.getOrInsertComputed(
    ingress,
    ({ spec }) =>
      new Set((spec?.tls ?? []).flatMap((entry) => entry.hosts?.map((each) => each.toLowerCase()) ?? [undefined])),
  );
  return hosts.has(undefined) || hosts.has(host) || hosts.has(wildcardOf(host) ?? host);
}
