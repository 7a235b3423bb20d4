/** Converts the annotations of an Ingress or a Gateway route into filters for all of its rules. Pure. */
import type { KubeObject } from "#api/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import type { AnnotationSupport } from "../../kinds/route-report.ts";
import type { Canary, RouteFilters } from "../route.ts";
import { ingressClassNameOf } from "../settings.ts";
import { readAccessPolicy, readBodyLimit, readClientCertificates, readCors, readRateLimits } from "./protections.ts";
import { AnnotationReader } from "./reader.ts";
import { kubunAnnotationPrefix, nginxPrefix, routeAnnotations } from "./tables.ts";
import * as traffic from "./traffic.ts";
import * as values from "./values.ts";

export interface ParsedAnnotations {
  readonly filters: RouteFilters;
  readonly verdicts: readonly AnnotationSupport[];
  /** True if any annotation was refused, so the object's routes return 503. */
  readonly isRefused: boolean;
}

export interface IngressAnnotations extends ParsedAnnotations {
  /** True if the Ingress has an ingress-nginx annotation, or a class name that contains `nginx`. */
  readonly isForNginx: boolean;
  /** True if the Ingress paths are regular expressions. */
  readonly hasPatterns: boolean;
  readonly ignoresCase: boolean;
  readonly tlsRedirect: ReturnType<typeof traffic.readTlsRedirect>;
  readonly protocol: traffic.BackendProtocol;
  readonly isPassthrough: boolean;
  readonly canary: Omit<Canary, "backend"> | undefined;
  /** Additional hosts that get the same rules as the first host. */
  readonly aliases: readonly string[];
  readonly redirectsWww: boolean;
}

/** Cached per object, because planning runs often and most objects do not change between runs. */
const known = new WeakMap<KubeObject, ParsedAnnotations>();

function once<T extends ParsedAnnotations>(object: KubeObject, read: (given: AnnotationReader) => T): T {
  if (!known.has(object)) known.set(object, read(new AnnotationReader(object.metadata, routeAnnotations)));
  return known.get(object) as T;
}

export const annotationsOfIngress = (ingress: Ingress): IngressAnnotations =>
  once(ingress, (given) => {
    const hasNginxClass = ingressClassNameOf(ingress)?.includes("nginx") ?? false;
    const isForNginx =
      hasNginxClass || Object.keys(ingress.metadata.annotations ?? {}).some((name) => name.startsWith(nginxPrefix));
    const common = readCommonFilters(given);
    const changes = traffic.readPathChanges(given);
    const prefix = changes.rewrite?.path && given.nginx("x-forwarded-prefix", values.path);
    const requestHeaders = given.own("request-headers", values.headerLines);
    const filters: RouteFilters = {
      ...common,
      ...changes,
      patternRedirect: traffic.readPatternRedirect(given),
      // ingress-nginx sent HSTS by default, and browsers remember it. Other Ingresses must opt in.
      hsts: common.hsts ?? (hasNginxClass && ingress.spec?.tls?.length ? values.hstsDefault : undefined),
      hasNginxHeaders: isForNginx,
      clientCertificates: readClientCertificates(given),
      cors: readCors(given),
      requestHeaders: prefix
        ? { ...requestHeaders, set: [...(requestHeaders?.set ?? []), { name: "x-forwarded-prefix", value: prefix }] }
        : requestHeaders,
      requestHeadersFrom: given.reference("request-headers-secret", "Secret", "requestHeaders", kubunAnnotationPrefix),
      responseHeaders: given.own("response-headers", values.headerLines),
      affinity: traffic.readAffinity(given),
      hashKey: traffic.readHashKey(given),
      timeouts: traffic.readTimeouts(given),
      responseHeadersFrom: given.reference("custom-headers", "ConfigMap", "headers"),
      replacements: traffic.readReplacements(given),
    };
    const settings = {
      isForNginx,
      hasPatterns: (given.nginx("use-regex", values.flag) ?? false) || given.has(`${nginxPrefix}rewrite-target`),
      ignoresCase: given.own("ignore-case", values.flag) ?? false,
      tlsRedirect: traffic.readTlsRedirect(given),
      protocol: traffic.readBackendProtocol(given),
      isPassthrough: readPassthrough(given, filters),
      canary: traffic.readCanary(given),
      aliases: [...new Set(given.nginx("server-alias", values.listOf(values.hostName)))],
      redirectsWww: given.nginx("from-to-www-redirect", values.flag) ?? false,
    };
    if (settings.hasPatterns && changes.rewrite?.path?.type === "prefix") {
      given.reject("kubun.dev/rewrite-prefix", "a regular expression has no prefix; use rewrite-target");
    }
    return { ...settings, ...judged(filters, given.verdicts()) };
  });

export const annotationsOfRoute = (route: KubeObject): ParsedAnnotations =>
  once(route, (given) => {
    const filters = readCommonFilters(given);
    return judged(filters, given.verdicts("it is supported only on an Ingress, or it needs another annotation"));
  });

/** Filters that Gateway routes also read from annotations, because the Gateway API has no fields for them. */
const readCommonFilters = (given: AnnotationReader): RouteFilters => ({
  maintenance: given.own("maintenance", values.matching(/^.{1,2000}$/s, "a text of 1 to 2,000 characters")),
  bodyBytesMax: readBodyLimit(given),
  limits: readRateLimits(given),
  access: readAccessPolicy(given),
  hsts: given.own("hsts", values.hsts),
  compresses: given.own("compression", values.flag),
});

/** Returns true if the filters must inspect HTTP requests, which TLS passthrough hides. */
export const needsHttpInspection = ({ access = {}, ...filters }: RouteFilters): boolean =>
  [
    ...[access.basicAuth, access.forwardAuth, access.needsGlobalAuth],
    ...[filters.clientCertificates, filters.bodyBytesMax, filters.redirect, filters.patternRedirect],
  ].some((each) => each !== undefined);

function readPassthrough(given: AnnotationReader, filters: RouteFilters): boolean {
  const isOn = given.nginx("ssl-passthrough", values.flag) ?? false;
  const changesHeaders =
    given.has("kubun.dev/request-headers") || filters.requestHeadersFrom || filters.responseHeaders;
  if (isOn && (needsHttpInspection(filters) || changesHeaders)) {
    const why =
      "the proxy does not see the requests, so it cannot redirect them or check passwords, certificates or sizes";
    given.reject(`${nginxPrefix}ssl-passthrough`, why);
  }
  return isOn;
}

const judged = (filters: RouteFilters, verdicts: readonly AnnotationSupport[]): ParsedAnnotations => ({
  filters,
  verdicts,
  isRefused: verdicts.some(({ outcome }) => outcome === "refused"),
});
