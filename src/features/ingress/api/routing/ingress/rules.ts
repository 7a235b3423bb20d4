/** Extracts the rules of a single Ingress, independently of other objects. Pure. */
import { PatternError } from "#api/cel/index.ts";
import type { Ingress, IngressBackend } from "#api/types/networking.v1.ts";
import { annotationsOfIngress } from "../annotations/read.ts";
import { type SecretForHosts, tlsSecretsOf } from "../certificates.ts";
import type { HostnameUsage } from "../hosts.ts";
import { literalPrefixOf, RouteRegex, patternCompiler } from "../pattern.ts";
import { routeDataReferencesOf, tlsDataReferencesOf } from "../references.ts";
import { memoizeByObject } from "../reuse.ts";
import type { DataReference, PathMatch } from "../route.ts";

export interface IngressRule {
  readonly host: string;
  readonly path: string;
  readonly pathType: string;
  readonly backend: IngressBackend;
  /** True if the rule was generated from `defaultBackend`. */
  readonly isDefault?: true;
}

export const ingressRulesOf = memoizeByObject(extractRules);

function extractRules(ingress: Ingress): readonly IngressRule[] {
  const { rules: given = [], defaultBackend } = ingress.spec ?? {};
  const rules = given.flatMap(({ host = "", http }) =>
    (http?.paths ?? []).map(({ path, pathType, backend }) => ({
      host: host.toLowerCase(),
      path: path || "/",
      pathType,
      backend,
    })),
  );
  // The default backend serves requests that match a rule's host but none of its paths, and requests for other hosts.
  const hosts = new Set([...given.map(({ host = "" }) => host.toLowerCase()), ""]);
  const defaults = [...hosts].flatMap((host): readonly IngressRule[] =>
    defaultBackend ? [{ host, path: "/", pathType: "Prefix", backend: defaultBackend, isDefault: true }] : [],
  );
  const all = [...rules, ...defaults];
  const ofFirst = all.filter(({ host }) => host === all[0]!.host);
  return [
    ...all,
    ...annotationsOfIngress(ingress).aliases.flatMap((host) => ofFirst.map((rule) => ({ ...rule, host }))),
  ];
}

/** Returns the host pairs that `from-to-www-redirect` creates for an Ingress. */
export function wwwRedirectsOf(ingress: Ingress): readonly (readonly [from: string, to: string])[] {
  if (!annotationsOfIngress(ingress).redirectsWww) return [];
  const hosts = new Set(ingressRulesOf(ingress).map(({ host }) => host));
  return [...hosts]
    .filter((host) => /^\w/.test(host))
    .map((host) => [host.startsWith("www.") ? host.slice("www.".length) : `www.${host}`, host] as const)
    .filter(([from]) => !hosts.has(from));
}

/**
 * Limited because every node watches every certificate Secret, and the leader generates a key for each automatic
 * certificate.
 */
export const certificatesMax = 200;

/**
 * Each host in a rule, alias or redirect gets its own certificate, unless the Ingress specifies a certificate for that
 * host.
 */
export const desiredCertificatesOf = memoizeByObject((ingress: Ingress): readonly SecretForHosts[] =>
  tlsSecretsOf(ingress, [...annotationsOfIngress(ingress).aliases, ...wwwRedirectsOf(ingress).map(([from]) => from)]),
);

/** Certificates that the Ingress specifies come first. */
export const certificatesOf = (ingress: Ingress) => desiredCertificatesOf(ingress).slice(0, certificatesMax);

/**
 * A wildcard in a `tls` entry does not claim the host, because many namespaces may hold copies of the same certificate.
 */
export const ingressHostnameUsages = memoizeByObject((ingress: Ingress): readonly HostnameUsage[] => {
  const { namespace = "", creationTimestamp: since = "" } = ingress.metadata;
  const certified = certificatesOf(ingress).flatMap(({ hosts }) => hosts.filter((host) => !host.startsWith("*")));
  const redirected = wwwRedirectsOf(ingress).map(([from]) => from);
  const hosts = new Set([...ingressRulesOf(ingress).map(({ host }) => host), ...redirected, ...certified]);
  return [...hosts].map((host) => ({ host, namespace, since }));
});

/** Returns the Secrets and ConfigMaps that an Ingress references in its annotations and `tls` entries. */
export const ingressDataReferencesOf = memoizeByObject((ingress: Ingress): readonly DataReference[] => {
  const { namespace = "" } = ingress.metadata;
  const { filters, protocol } = annotationsOfIngress(ingress);
  return [
    ...routeDataReferencesOf({ filters, backends: [] }),
    ...tlsDataReferencesOf(protocol.tlsFor("")),
    ...certificatesOf(ingress).map(
      ({ secret: name }) => ({ kind: "Secret", namespace, name, use: "certificate" }) as const,
    ),
  ];
});

export interface CompiledPath {
  readonly match: PathMatch;
  /** If set, `match` is a fallback that covers at least the paths that the expression was meant for. */
  readonly problem?: string;
}

const compiled = new WeakMap<
  Ingress,
  { compile: ReturnType<typeof patternCompiler>; paths: Map<string, CompiledPath> }
>();

/**
 * `isAmongPatterns` is true if any Ingress for the host uses regular expressions. ingress-nginx then treats all of the
 * host's paths as case-insensitive expressions. kubun does the same, so that protected paths stay protected.
 */
export function compileIngressPath(
  ingress: Ingress,
  { path, pathType, isDefault }: IngressRule,
  isAmongPatterns: boolean,
): CompiledPath {
  const { isForNginx, hasPatterns, ignoresCase } = annotationsOfIngress(ingress);
  if (!isForNginx || !isAmongPatterns || (isDefault && !hasPatterns)) {
    const isStart = isForNginx && pathType === "ImplementationSpecific";
    const type = pathType === "Exact" ? "exact" : isStart ? "start" : "prefix";
    return { match: ignoresCase ? { type, value: path.toLowerCase(), ignoresCase } : { type, value: path } };
  }
  const isExpression = hasPatterns || pathType === "ImplementationSpecific";
  const text = isExpression ? path : path.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  if (!compiled.has(ingress)) compiled.set(ingress, { compile: patternCompiler(), paths: new Map() });
  const { compile, paths } = compiled.get(ingress)!;
  if (!paths.has(text))
    paths.set(
      text,
      compilePath(path, () => compile(text, "start")),
    );
  return paths.get(text)!;
}

const literalLengthMax = 200;

function compilePath(value: string, compile: () => RouteRegex): CompiledPath {
  try {
    return { match: { type: "startPattern", value, pattern: compile() } };
  } catch (error) {
    if (!(error instanceof PatternError)) throw error;
    const pattern = new RouteRegex(literalPrefixOf(value).slice(0, literalLengthMax), "start");
    return { match: { type: "startPattern", value, pattern }, problem: error.message };
  }
}
