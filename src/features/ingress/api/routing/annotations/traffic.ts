/** Parses the annotations that control routing, rewrites, affinity, timeouts and backend protocols. Pure. */
import type { BackendTls, Canary, CookieAffinity, ResponseRewrites, RouteFilters, RouteTimeouts } from "../route.ts";
import { parseTemplate, type NginxTemplate } from "../template.ts";
import { unanchoredPattern } from "./protections.ts";
import type { AnnotationReader } from "./reader.ts";
import { nginxPrefix, traefikPrefix } from "./tables.ts";
import * as values from "./values.ts";

/** Returns when plain HTTP is redirected to HTTPS: `always`, only for hosts with a `tls` entry, or `never`. */
export function readTlsRedirect(given: AnnotationReader): "always" | "withEntry" | "never" {
  const entryPoints = values.listOf(values.oneOf({ web: "plain", http: "plain", websecure: "tls", https: "tls" }));
  const forced = [
    given.nginx("force-ssl-redirect", values.flag),
    given.read(`${traefikPrefix}router.tls`, values.flag),
    given.read(`${traefikPrefix}router.entrypoints`, entryPoints)?.every((each) => each === "tls"),
    given.read("kubernetes.io/ingress.allow-http", values.flag) === false,
  ];
  const wishes = [given.own("ssl-redirect", values.flag), given.nginx("ssl-redirect", values.flag)];
  return forced.includes(true) ? "always" : wishes.includes(false) ? "never" : "withEntry";
}

const rewriteTarget = values.templateLike(/^(https?:\/\/|\/|\$)\S*$/, "a path or a URL");

/** In nginx, a `rewrite-target` that is a URL is a redirect. */
export function readPathChanges(given: AnnotationReader): Pick<RouteFilters, "appRoot" | "redirect" | "rewrite"> {
  const target = given.nginx("rewrite-target", rewriteTarget);
  const [start] = target ?? [];
  const isUrl =
    typeof start === "string" ? start.startsWith("http") : start?.type === "request" && start.name === "scheme";
  const prefix = given.own("rewrite-prefix", values.path);
  const path =
    target && !isUrl
      ? ({ type: "template", template: target } as const)
      : prefix === undefined
        ? undefined
        : ({ type: "prefix", value: prefix } as const);
  const host = given.nginx("upstream-vhost", values.authority);
  const temporal = readRedirect(given, "temporal", 302);
  const permanent = readRedirect(given, "permanent", 301);
  return {
    appRoot: given.nginx("app-root", values.matching(/^\/[!-~]+$/, "a path other than /")),
    redirect:
      temporal ??
      permanent ??
      (target && isUrl ? { status: 302, path: { type: "template", template: target } } : undefined),
    rewrite: path || host ? { host, path } : undefined,
  };
}

function readRedirect(given: AnnotationReader, kind: string, status: number): RouteFilters["redirect"] {
  const location = given.nginx(`${kind}-redirect`, values.urlOrPath);
  return location && { location, status: given.nginx(`${kind}-redirect-code`, values.numberFrom(300, 308)) ?? status };
}

export function readPatternRedirect(given: AnnotationReader): RouteFilters["patternRedirect"] {
  if (!given.has("kubun.dev/redirect-replacement")) return undefined;
  const pattern = given.own("redirect-regex", unanchoredPattern);
  const replacement = pattern && given.own("redirect-replacement", groupTemplate);
  if (pattern === undefined || replacement === undefined) return undefined;
  return { pattern, replacement, isPermanent: given.own("redirect-permanent", values.flag) ?? false };
}

/** In Go, `$1x` is the group named `1x`. */
const groupTemplate = values.matching(
  /^[!-#%-~]*((\$\d(?!\w)|\$\{\d\})[!-#%-~]*){0,16}$/,
  "a URL with at most 16 groups such as ${1}",
);

const sameSite = values.oneOf({ none: "None", lax: "Lax", strict: "Strict" });

export function readAffinity(given: AnnotationReader): CookieAffinity | undefined {
  if (given.nginx("affinity", values.oneOf({ cookie: true })) === undefined) return undefined;
  given.nginx("affinity-mode", values.oneOf({ balanced: true, persistent: true }));
  const attributes = {
    "Max-Age": given.nginx("session-cookie-max-age", values.count),
    Domain: given.nginx("session-cookie-domain", values.matching(/^[-.\w]+$/, "a domain")),
    SameSite: given.nginx("session-cookie-samesite", sameSite),
  };
  return {
    name: given.nginx("session-cookie-name", values.token) ?? "INGRESSCOOKIE",
    path: given.nginx("session-cookie-path", values.matching(/^\/[!-:<-~]*$/, "a path")),
    expiresSeconds: given.nginx("session-cookie-expires", values.count),
    isSecure: given.nginx("session-cookie-secure", values.flag),
    attributes: Object.entries(attributes)
      .map(([name, value]) => (value === undefined ? "" : `; ${name}=${value}`))
      .join(""),
  };
}

/** The kernel gives up on a connection attempt after about this long. */
const connectMsMax = 75_000;

export function readTimeouts(given: AnnotationReader): RouteTimeouts | undefined {
  const [connectMs, readIdleMs, sendIdleMs] = ["connect", "read", "send"].map((name) =>
    given.nginx(`proxy-${name}-timeout`, values.seconds),
  );
  const responseMs = given.own("timeout", values.duration) ?? readIdleMs;
  const timeouts = { connectMs: connectMs && Math.min(connectMs, connectMsMax), responseMs, readIdleMs, sendIdleMs };
  return Object.values(timeouts).some(Boolean) ? timeouts : undefined;
}

const literal = values.matching(/^[^\s$~][^\s$]*$/, "a literal string without variables or regular expressions");
const replacement = values.templateLike(/^\S+$/, "a string without spaces");
const pair: values.ValueType<readonly [string, NginxTemplate] | "off"> = {
  expected: "off, or a string and its replacement separated by a space",
  parse(text) {
    if (text === "off") return text;
    const [, from = "", to = ""] = /^(\S+) +(\S+)$/.exec(text) ?? [];
    const template = replacement.parse(to);
    return literal.parse(from) === undefined || template === undefined ? undefined : [from, template];
  },
};

export function readReplacements(given: AnnotationReader): ResponseRewrites | undefined {
  const from = given.has(`${nginxPrefix}proxy-redirect-to`) ? given.nginx("proxy-redirect-from", literal) : undefined;
  const to = from === undefined ? undefined : given.nginx("proxy-redirect-to", replacement);
  const [cookieDomain, cookiePath] = ["domain", "path"]
    .map((name) => given.nginx(`proxy-cookie-${name}`, pair))
    .map((each) => (each === "off" ? undefined : each));
  const location = from !== undefined && from !== "off" && to ? ([from, to] as const) : undefined;
  return location || cookieDomain || cookiePath ? { location, cookieDomain, cookiePath } : undefined;
}

export const readHashKey = (given: AnnotationReader): NginxTemplate | undefined =>
  given.nginx("upstream-hash-by", { expected: replacement.expected, parse: parseTemplate });

export interface BackendProtocol {
  readonly isHttp2: boolean;
  /** Returns the TLS settings for a Service, given its cluster DNS name. */
  readonly tlsFor: (serviceName: string) => BackendTls | undefined;
}

const protocols = values.oneOf({
  http: { isHttp2: false, isSecure: false },
  https: { isHttp2: false, isSecure: true },
  grpc: { isHttp2: true, isSecure: false },
  grpcs: { isHttp2: true, isSecure: true },
});
const onOrOff = values.oneOf({ on: true, off: false });

export function readBackendProtocol(given: AnnotationReader): BackendProtocol {
  const { isHttp2, isSecure } = given.nginx("backend-protocol", protocols) ?? protocols.parse("http")!;
  if (!isSecure) return { isHttp2, tlsFor: () => undefined };
  const authority = given.reference("proxy-ssl-secret", "Secret", "authority");
  const verifies = given.nginx("proxy-ssl-verify", onOrOff);
  const name = given.nginx("proxy-ssl-name", values.matching(/^[-.\w]+$/, "a host name"));
  const sendsName = given.nginx("proxy-ssl-server-name", onOrOff);
  return {
    isHttp2,
    tlsFor: (serviceName) => ({
      serverName: sendsName ? (name ?? serviceName) : undefined,
      names: verifies ? [name ?? serviceName] : undefined,
      authorities: authority && [authority],
      // The client certificate is optional: the Secret may contain only a CA.
      clientCertificate: authority,
    }),
  };
}

export function readCanary(given: AnnotationReader): Omit<Canary, "backend"> | undefined {
  const isCanary = given.nginx("canary", values.flag);
  const name = given.nginx("canary-by-header", values.token)?.toLowerCase();
  const header =
    name === undefined
      ? undefined
      : {
          name,
          value: given.nginx("canary-by-header-value", values.text) || undefined,
          pattern: given.nginx("canary-by-header-pattern", unanchoredPattern),
        };
  const cookie = given.nginx("canary-by-cookie", values.token);
  const weight = given.nginx("canary-weight", values.count) ?? 0;
  const total = Math.max(100, given.nginx("canary-weight-total", values.count) ?? 0);
  if (isCanary) return { header, cookie, fraction: Math.min(1, weight / total) };
  for (const each of ["by-header", "by-header-value", "by-header-pattern", "by-cookie", "weight", "weight-total"]) {
    given.ignore(`${nginxPrefix}canary-${each}`, "it needs canary");
  }
  return undefined;
}
