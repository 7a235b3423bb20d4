/** Parses the security annotations: access control, authentication, limits and CORS. Pure. */
import { PatternError } from "#api/cel/index.ts";
import { RouteRegex } from "../pattern.ts";
import type { AccessPolicy, ClientCertificates, Cors, ForwardAuth, RequestLimits } from "../route.ts";
import { parseTemplate, type NginxTemplate } from "../template.ts";
import type { AnnotationReader } from "./reader.ts";
import { nginxPrefix } from "./tables.ts";
import * as values from "./values.ts";

export function readAccessPolicy(given: AnnotationReader): AccessPolicy | undefined {
  const [allow, olderAllow] = ["allowlist", "whitelist"].map((name) =>
    given.nginx(`${name}-source-range`, values.networks),
  );
  const forwardAuth = readForwardAuth(given);
  const checks = {
    deny: given.nginx("denylist-source-range", values.networks),
    allow: allow ?? olderAllow,
    basicAuth: readBasicAuth(given),
    forwardAuth,
    needsGlobalAuth: (given.nginx("enable-global-auth", values.flag) && !forwardAuth) || undefined,
  };
  const satisfiesAny = given.nginx("satisfy", values.oneOf({ any: true, all: false }));
  return Object.values(checks).some((each) => each !== undefined) ? { ...checks, satisfiesAny } : undefined;
}

function readBasicAuth(given: AnnotationReader): AccessPolicy["basicAuth"] {
  if (given.nginx("auth-type", values.oneOf({ basic: true })) === undefined) return undefined;
  const use = given.nginx("auth-secret-type", values.oneOf({ "auth-file": "userFile", "auth-map": "userMap" }));
  const users = given.reference("auth-secret", "Secret", use ?? "userFile");
  if (!given.has(`${nginxPrefix}auth-secret`)) given.reject(`${nginxPrefix}auth-type`, "it needs auth-secret");
  const realm = given.nginx("auth-realm", values.matching(/^[ !#-[\]-~]*$/, "a line of ASCII without quotes")) ?? "";
  return users && { users, realm };
}

function readForwardAuth(given: AnnotationReader): ForwardAuth | undefined {
  const url = given.nginx("auth-url", values.url);
  if (url === undefined) return undefined;
  const signIn = given.nginx("auth-signin", values.urlOrPath);
  const parameter = signIn && given.nginx("auth-signin-redirect-param", values.matching(/^[\w.-]+$/, "a name"));
  const isTraefikStyle = given.own("auth-style", values.oneOf({ nginx: false, traefik: true })) ?? false;
  // oauth2-proxy prefers this header to X-Forwarded-Host, and would return to the path on its own host.
  const returnTo =
    given.nginx("auth-request-redirect", values.urlOrPath) ?? (isTraefikStyle ? [] : parseTemplate("$request_uri")!);
  return {
    url,
    isTraefikStyle,
    method:
      given.nginx("auth-method", values.matching(/^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/, "a method")) ?? "GET",
    signIn: signIn && withReturnParameter(signIn, parameter ?? "rd"),
    requestHeaders: new Map([[returnHeader, returnTo], ...(given.nginx("auth-snippet", headerDirectives) ?? [])]),
    requestHeadersFrom: given.reference("auth-proxy-set-headers", "ConfigMap", "headers"),
    responseHeaders: (given.nginx("auth-response-headers", values.headerNames) ?? []).map((name) => name.toLowerCase()),
    alwaysSetsCookies: given.nginx("auth-always-set-cookie", values.flag) ?? false,
  };
}

const returnHeader = "x-auth-request-redirect";

/** Reads the login service from the annotations of the IngressClass. */
export function readGlobalAuth(given: AnnotationReader): ForwardAuth | undefined {
  const url = given.own("global-auth-url", values.templateLike(/^https?:\/\/[^/ $]+(\/\S*)?$/, "an http or https URL"));
  if (url === undefined) return undefined;
  const signIn = given.own("global-auth-signin", values.url);
  const names = given.own("global-auth-response-headers", values.headerNames) ?? [];
  return {
    url,
    isTraefikStyle: true,
    isGlobal: true,
    method: "GET",
    signIn: signIn && withReturnParameter(signIn, "rd"),
    requestHeaders: new Map([[returnHeader, []]]),
    responseHeaders: names.map((name) => name.toLowerCase()),
    alwaysSetsCookies: false,
  };
}

/** The guides of Authentik and Authelia use a snippet only to set a header. */
const headerDirectives: values.ValueType<readonly (readonly [string, NginxTemplate])[]> = {
  expected: 'directives such as "proxy_set_header X-Forwarded-Host $http_host;", because kubun executes no snippets',
  parse(text) {
    const directives = text.replaceAll(/^[ \t]*#.*$/gm, "").split(";");
    if (directives.pop()!.trim() !== "" || directives.length > values.headersMax.count) return undefined;
    const headers = directives.map((each) => {
      const [, name, , value] = /^proxy_set_header\s+([\w-]+)\s+("?)([^\s"'#\\]*)\2$/.exec(each.trim()) ?? [];
      const template = name === undefined || /^host$/i.test(name) ? undefined : parseTemplate(value!);
      return template && ([name!.toLowerCase(), template] as const);
    });
    return headers.every((each) => each !== undefined) ? headers : undefined;
  },
};

/**
 * Appends the query parameter that tells the sign-in page where to redirect back to, unless the URL already has that
 * parameter.
 */
function withReturnParameter(url: NginxTemplate, parameter: string): NginxTemplate {
  const text = url.filter((part) => typeof part === "string").join(" ");
  if (text.includes(`?${parameter}=`) || text.includes(`&${parameter}=`)) return url;
  const returnParameter = `${text.includes("?") ? "&" : "?"}${parameter}=$scheme://$http_host$escaped_request_uri`;
  return [...url, ...parseTemplate(returnParameter)!];
}

export const unanchoredPattern: values.ValueType<RouteRegex> = {
  expected: "a short regular expression in RE2 syntax",
  parse(text) {
    try {
      return new RouteRegex(text, "part");
    } catch (error) {
      if (error instanceof PatternError) return undefined;
      throw error;
    }
  },
};

const certificateModes = { on: "required", optional: "optional", optional_no_ca: "unverified", off: "off" } as const;

export function readClientCertificates(given: AnnotationReader): ClientCertificates | undefined {
  const authority = given.reference("auth-tls-secret", "Secret", "authority");
  if (authority === undefined) return undefined;
  const mode = given.nginx("auth-tls-verify-client", values.oneOf(certificateModes)) ?? "required";
  if (mode === "off") return undefined;
  return {
    authorities: [authority],
    mode,
    subject: given.nginx("auth-tls-match-cn", unanchoredPattern),
    errorPage: given.nginx("auth-tls-error-page", values.matching(/^https?:\/\/[!-~]+$/, "a URL")),
    isPassedOn: given.nginx("auth-tls-pass-certificate-to-upstream", values.flag),
  };
}

export function readRateLimits(given: AnnotationReader): RequestLimits | undefined {
  const counts = ["rps", "rpm", "connections"].map((name) => given.nginx(`limit-${name}`, values.count) ?? 0);
  const [perSecond = 0, perMinute = 0, runningMax = 0] = counts;
  const multiplier = given.nginx("limit-burst-multiplier", values.numberFrom(1, 1_000_000)) ?? 5;
  const own = given.own("rate-limit", values.rate);
  if (!own && counts.every((each) => each === 0)) return undefined;
  const burst = own && (given.own("rate-limit-burst", values.numberFrom(1, 1_000_000_000)) ?? own.count);
  const ownRates = own ? [{ perSecond: (1000 * own.count) / own.periodMs, burst: burst! }] : [];
  // nginx allows one request in addition to the burst.
  const rate = (count: number, seconds: number) =>
    count === 0 ? [] : [{ perSecond: count / seconds, burst: count * multiplier + 1 }];
  const [exempt, olderExempt] = ["allowlist", "whitelist"].map((name) => given.nginx(`limit-${name}`, values.networks));
  return {
    rates: [...rate(perSecond, 1), ...rate(perMinute, 60), ...ownRates],
    status: own ? 429 : 503,
    runningMax: runningMax || undefined,
    exempt: exempt ?? olderExempt,
  };
}

export function readBodyLimit(given: AnnotationReader): number | undefined {
  const ofNginx = given.nginx("proxy-body-size", values.nginxSize);
  // Zero means no limit.
  return (given.own("max-body-size", values.size) ?? ofNginx) || undefined;
}

const origin = values.matching(
  /^(\*|null|[a-z][a-z0-9+.-]*:\/\/(\*\.)?[\w.-]+(:\d+)?)$/i,
  "* or an origin such as https://example.com",
);
const headerList = values.matching(/^[\w*, -]*$/, "a comma-separated list of names");

/** Uses the ingress-nginx defaults. */
export function readCors(given: AnnotationReader): Cors | undefined {
  const isOn = given.nginx("enable-cors", values.flag);
  // These restrictions are safe to ignore without enable-cors, because browsers then block all other origins.
  const origins = given.nginx("cors-allow-origin", values.listOf(origin)) ?? ["*"];
  const allowsCredentials = given.nginx("cors-allow-credentials", values.flag) ?? true;
  if (!isOn) {
    for (const name of ["origin", "credentials"])
      given.ignore(`${nginxPrefix}cors-allow-${name}`, "it needs enable-cors");
    return undefined;
  }
  return {
    dialect: "nginx",
    origins: origins.map((each) => each.toLowerCase()),
    allowsCredentials,
    methods: given.nginx("cors-allow-methods", headerList) || "GET, PUT, POST, DELETE, PATCH, OPTIONS",
    headers:
      given.nginx("cors-allow-headers", headerList) ||
      "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization",
    exposedHeaders: given.nginx("cors-expose-headers", headerList) ?? "",
    maxAgeSeconds: given.nginx("cors-max-age", values.count) ?? 1_728_000,
  };
}
