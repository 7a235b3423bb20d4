/**
 * Translates Traefik's middlewares. An option that kubun does not know may protect the route, so it is a problem.
 *
 * @see https://doc.traefik.io/traefik/reference/routing-configuration/http/middlewares/overview/
 */
import { getKey, parseDuration } from "#lib/base/index.ts";
import type { StringMapping } from "../model.ts";
import {
  allowListAnnotation,
  type LabeledService,
  type LabelRoute,
  nginxPrefix,
  type ProxyLabels,
} from "./proxy-labels.ts";
import { isPlainPath } from "./traefik-rule.ts";

export interface TraefikMiddleware extends Pick<
  LabelRoute,
  "redirects" | "protections" | "options" | "users" | "forwardAuth" | "headers" | "strippedPrefixes" | "addedPrefix"
> {
  readonly problem?: string | undefined;
  /** Why each of these options has no effect. */
  readonly ignored?: StringMapping;
}

export const isTrueLabel = (text = ""): boolean => /^(1|t|true)$/i.test(text);
export const splitLabel = (text = ""): readonly string[] => text.split(",").flatMap((each) => each.trim() || []);

export function parseMiddleware(
  name: string,
  labels: ProxyLabels,
  services: readonly LabeledService[],
): TraefikMiddleware {
  const [type = "", ...others] = new Set(labels.keys().map((key) => key.split(".")[0]));
  const translator = others.length === 0 ? getKey(translators, type) : undefined;
  if (translator === undefined) return { problem: `kubun has no equivalent of the middleware ${name}` };
  const { reads, drops, why = "", translate } = translator;
  const options = labels.below(type);
  const unread = options.keys().filter((key) => !reads?.test(key));
  const other = unread.find((key) => !drops?.test(key));
  if (other) return unsupported(name, other);
  const dropped = translate ? unread.map((key) => `${type}.${key}`) : labels.keys();
  const result = translate?.(options, name, services) ?? {};
  return { ...result, ignored: { ...Object.fromEntries(dropped.map((key) => [key, why])), ...result.ignored } };
}

interface Translator {
  /** The options that `translate` reads. */
  readonly reads?: RegExp;
  /** The options that protect nothing, and have no effect for the reason `why`. */
  readonly drops?: RegExp;
  readonly why?: string;
  readonly translate?: (options: ProxyLabels, name: string, services: readonly LabeledService[]) => TraefikMiddleware;
}

const withoutEffect = (why: string): Translator => ({ drops: /./, why });

const allowList: Translator = {
  reads: /^sourcerange$/,
  drops: /^rejectstatuscode$/,
  why: "kubun answers with 403",
  translate(options, name) {
    const ranges = splitLabel(options.get("sourcerange")).join();
    return ranges ? { protections: { [allowListAnnotation]: ranges } } : unsupported(name, "an empty list");
  },
};

const translators: Readonly<Record<string, Translator>> = {
  ipallowlist: allowList,
  ipwhitelist: allowList,
  basicauth: { reads: /^(users|realm|removeheader)$/, translate: parseBasicAuth },
  forwardauth: {
    reads: /^(address|authresponseheaders|trustforwardheader|tls\.insecureskipverify)$/,
    drops: /^maxresponsebodysize$/,
    why: "kubun reads at most 256 KiB",
    translate: parseForwardAuth,
  },
  headers: { reads: /./, translate: parseHeaders },
  redirectscheme: {
    reads: /^(scheme|permanent|port)$/,
    translate(options, name) {
      const ignored = {
        ...((options.get("port") ?? "443") !== "443" && { "redirectscheme.port": "kubun redirects to port 443" }),
        ...(!isTrueLabel(options.get("permanent") ?? "true") && {
          "redirectscheme.permanent": "kubun answers with 308",
        }),
      };
      return options.get("scheme") === "https" ? { redirects: true, ignored } : unsupported(name, "the scheme");
    },
  },
  redirectregex: { reads: /^(regex|replacement|permanent)$/, translate: parseRedirectRegex },
  stripprefix: {
    reads: /^prefixes$/,
    drops: /^forceslash$/,
    why: "a path always begins with one slash",
    translate(options, name) {
      const strippedPrefixes = splitLabel(options.get("prefixes"));
      return strippedPrefixes.every(isPlainPath) ? { strippedPrefixes } : unsupported(name, "the prefixes");
    },
  },
  addprefix: {
    reads: /^prefix$/,
    translate(options, name) {
      const prefix = options.get("prefix") ?? "";
      return isPlainPath(prefix) ? { addedPrefix: prefix.replace(/\/$/, "") } : unsupported(name, "the prefix");
    },
  },
  ratelimit: { reads: /^(average|period|burst)$/, translate: parseRateLimit },
  buffering: {
    reads: /^maxrequestbodybytes$/,
    drops: /^(mem(request|response)bodybytes|maxresponsebodybytes|retryexpression|disable(request|response)buffer)$/,
    why: "kubun streams bodies without buffering",
    translate(options, name) {
      const bytes = options.get("maxrequestbodybytes") ?? "0";
      if (!/^\d+$/.test(bytes)) return unsupported(name, "the value of maxRequestBodyBytes");
      return Number(bytes) > 0 ? { protections: { "kubun.dev/max-body-size": bytes } } : {};
    },
  },
  compress: {
    ...withoutEffect("kubun compresses text of 256 bytes or more, with gzip"),
    translate: () => ({ options: { "kubun.dev/compression": "true" } }),
  },
  retry: withoutEffect("kubun tries up to three pods when a request is safe to retry"),
  circuitbreaker: withoutEffect("kubun avoids the pods that refuse connections or are unhealthy"),
  contenttype: withoutEffect("kubun never guesses a content type"),
  errors: withoutEffect("the application's errors reach the client unchanged"),
};

/** Combines a router's middlewares. A request passes them in order, and its response in reverse order. */
export function combineMiddlewares(all: readonly TraefikMiddleware[]): TraefikMiddleware {
  const settings = all.flatMap((each) => [...Object.keys(each.protections ?? {}), ...Object.keys(each.options ?? {})]);
  const exclusive = settings.filter((name) => name !== "kubun.dev/compression");
  const rewrites = all.filter((each) => each.strippedPrefixes ?? each.addedPrefix);
  const afterRewrite = rewrites.length > 0 ? all.slice(all.indexOf(rewrites[0]!)) : [];
  const users = all.flatMap((each) => each.users ?? []);
  const auths = all.flatMap((each) => each.forwardAuth ?? []);
  const headers = all.flatMap((each) => each.headers ?? []);
  const merge = (mappings: readonly StringMapping[]) =>
    Object.fromEntries(mappings.flatMap((each) => Object.entries(each)));
  const beforeAuth = all.slice(0, all.findLastIndex((each) => each.forwardAuth ?? each.users) + 1);
  const changedEarly = beforeAuth.flatMap((each) => Object.keys(each.headers?.request ?? {}));
  const problems = [
    ...all.map((each) => each.problem),
    (users.length > 1 || auths.length > 1 || new Set(exclusive).size < exclusive.length) &&
      "kubun supports only one middleware of each type per route",
    rewrites.length > (rewrites[0]?.strippedPrefixes && rewrites[1]?.addedPrefix ? 2 : 1) &&
      "kubun supports only one stripPrefix, followed by one addPrefix",
    afterRewrite.some((each) => each.forwardAuth ?? each.options?.["kubun.dev/redirect-regex"]) &&
      "kubun changes the path only after authentication and redirects; list that middleware last",
    changedEarly.some((name) => name !== "x-forwarded-proto") &&
      "kubun changes request headers only after authentication; list that middleware last",
  ];
  return {
    problem: problems.find((each) => typeof each === "string"),
    redirects: all.some((each) => each.redirects),
    protections: merge(all.map((each) => each.protections ?? {})),
    options: merge(all.map((each) => each.options ?? {})),
    strippedPrefixes: rewrites[0]?.strippedPrefixes,
    addedPrefix: rewrites.at(-1)?.addedPrefix,
    users: users[0],
    forwardAuth: auths[0],
    headers: headers[0] && {
      request: merge(headers.map((each) => each.request)),
      response: merge(headers.map((each) => each.response).reverse()),
      hsts: headers.find((each) => each.hsts)?.hsts,
    },
  };
}

const unsupported = (name: string, option: string): TraefikMiddleware => ({
  problem: `kubun has no equivalent of ${option} in the middleware ${name}`,
});

function parseBasicAuth(options: ProxyLabels, name: string): TraefikMiddleware {
  const auth = splitLabel(options.get("users")).join("\n");
  const realm = options.get("realm");
  const keepsHeader = !isTrueLabel(options.get("removeheader") ?? "true");
  if (auth === "") return unsupported(name, "an empty list");
  return {
    users: { type: "auth-file", data: { auth } },
    options: realm ? { [`${nginxPrefix}auth-realm`]: realm } : {},
    ignored: keepsHeader ? { "basicauth.removeheader": "kubun never passes the password on" } : {},
  };
}

function parseRedirectRegex(options: ProxyLabels, name: string): TraefikMiddleware {
  const regex = options.get("regex");
  const replacement = options.get("replacement");
  if (!regex || !replacement) return unsupported(name, "an empty regex or replacement");
  return {
    options: {
      "kubun.dev/redirect-regex": regex,
      "kubun.dev/redirect-replacement": replacement,
      "kubun.dev/redirect-permanent": String(isTrueLabel(options.get("permanent"))),
    },
  };
}

/** Traefik takes a bare number for seconds, and an average of zero for no limit. */
function parseRateLimit(options: ProxyLabels, name: string): TraefikMiddleware {
  const [average = "0", burst = "1", given = "1"] = ["average", "burst", "period"].map((key) => options.get(key));
  const periodMs = parseDuration(given.replace(/^\d+$/, "$&s"));
  if (!/^\d{1,9} \d{1,9}$/.test(`${average} ${burst}`) || periodMs === undefined || periodMs < 0)
    return unsupported(name, "the values");
  const protections = {
    "kubun.dev/rate-limit": `${Number(average)}/${(periodMs || 1000) / 1000}s`,
    "kubun.dev/rate-limit-burst": String(Number(burst) || 1),
  };
  return Number(average) > 0 ? { protections } : {};
}

/** The Ingress decides for itself whose forwarded headers to trust. */
function parseForwardAuth(options: ProxyLabels, name: string, services: readonly LabeledService[]): TraefikMiddleware {
  const url = URL.parse(options.get("address") ?? "");
  // The Ingress would take a dollar sign for a variable.
  if (!url || !/^https?:\/\/[^/@$]+\/[^$]*$/.test(url.href)) return unsupported(name, "the address");
  const isTls = url.protocol === "https:";
  if (isTls && !isTrueLabel(options.get("tls.insecureskipverify")))
    return {
      problem: `kubun cannot verify the certificate of ${url.host} for the middleware ${name}; use http://SERVICE:PORT`,
    };
  const owner = services.find(({ hostNames }) => hostNames.includes(url.hostname));
  if (owner === undefined && !url.hostname.includes("."))
    return {
      problem: `the middleware ${name} uses ${url.hostname}, which is not a service of this project; write a Service elsewhere as NAME.NAMESPACE.svc, or use x-kubun.login`,
    };
  const backend = owner && { service: owner.name, port: url.port || (isTls ? "443" : "80") };
  const responseHeaders = splitLabel(options.get("authresponseheaders")?.toLowerCase());
  return { forwardAuth: { url: url.href, backend, responseHeaders } };
}

/** Options that set a response header, to a fixed value or else to their own. A later option overrides an earlier one. */
const securityHeaders: readonly (readonly [option: string, header: string, value?: string])[] = [
  ["framedeny", "x-frame-options", "DENY"],
  ["customframeoptionsvalue", "x-frame-options"],
  ["contenttypenosniff", "x-content-type-options", "nosniff"],
  ["browserxssfilter", "x-xss-protection", "1; mode=block"],
  ["custombrowserxssvalue", "x-xss-protection"],
  ["contentsecuritypolicy", "content-security-policy"],
  ["contentsecuritypolicyreportonly", "content-security-policy-report-only"],
  ["referrerpolicy", "referrer-policy"],
  ["permissionspolicy", "permissions-policy"],
  ["featurepolicy", "feature-policy"],
];

/** `forceSTSHeader` has no effect on browsers, which ignore HSTS over plain HTTP (RFC 6797 §8.1). */
const otherHeadersKeys =
  /^(sts(seconds|includesubdomains|preload)|forcestsheader|sslredirect|custom(request|response)headers\.[\w-]+)$/;
const connectionHeaderKeys =
  /\.(host|connection|content-length|keep-alive|proxy-connection|te|trailer|transfer-encoding|upgrade)$/;

function parseHeaders(options: ProxyLabels, name: string): TraefikMiddleware {
  const valueOf = (key: string) => options.get(key)?.replace(/\s+/g, " ").trim() ?? "";
  const isKnown = (key: string) => otherHeadersKeys.test(key) || securityHeaders.some(([option]) => option === key);
  const other = options
    .keys()
    .find((key) => !isKnown(key) || connectionHeaderKeys.test(key) || /[^ -~]/.test(valueOf(key)));
  if (other) return unsupported(name, other);
  if (!/^\d*$/.test(valueOf("stsseconds"))) return unsupported(name, "the value of stsSeconds");
  const custom = (prefix: string) =>
    options.namesBelow(prefix).map((header) => [header, valueOf(`${prefix}.${header}`)]);
  const security = securityHeaders
    .filter(([option, , fixed]) => (fixed ? isTrueLabel(valueOf(option)) : valueOf(option)))
    .map(([option, header, fixed]) => [header, fixed ?? valueOf(option)]);
  const directives = ["includeSubDomains", "preload"].filter((each) => isTrueLabel(valueOf(`sts${each}`)));
  return {
    redirects: isTrueLabel(valueOf("sslredirect")),
    headers: {
      request: Object.fromEntries(custom("customrequestheaders")),
      response: Object.fromEntries([...security, ...custom("customresponseheaders")]),
      hsts:
        Number(valueOf("stsseconds")) > 0 ? [`max-age=${valueOf("stsseconds")}`, ...directives].join("; ") : undefined,
    },
  };
}
