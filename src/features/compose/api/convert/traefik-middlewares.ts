/**
 * Translates Traefik's middlewares. An option that kubun does not know may protect the route, so it is a problem.
 *
 * @see https://doc.traefik.io/traefik/reference/routing-configuration/http/middlewares/overview/
 */
import type { StringMapping } from "../model.ts";
import type { LabeledService, LabelRoute, ProxyLabels } from "./proxy-labels.ts";

export interface TraefikMiddleware extends Pick<
  LabelRoute,
  "redirects" | "allowedRanges" | "users" | "forwardAuth" | "headers"
> {
  readonly problem?: string | undefined;
}

export const isTrueLabel = (text = ""): boolean => /^(1|t|true)$/i.test(text);
export const splitLabel = (text = ""): readonly string[] => text.split(",").flatMap((each) => each.trim() || []);

export function parseMiddleware(
  name: string,
  labels: ProxyLabels,
  services: readonly LabeledService[],
): TraefikMiddleware {
  const keys = labels.keys();
  const hasOnly = (pattern: RegExp) => keys.every((key) => pattern.test(key));
  if (hasOnly(/^redirectscheme\./) && labels.get("redirectscheme.scheme") === "https") return { redirects: true };
  if (hasOnly(/^compress(\.|$)/)) return {};
  if (hasOnly(/^forwardauth\./)) return parseForwardAuth(name, labels.below("forwardauth"), services);
  if (hasOnly(/^headers\./)) return parseHeaders(name, labels.below("headers"));
  const allowedRanges = splitLabel(labels.get(keys[0]!)).join();
  if (allowedRanges && hasOnly(/^ip(allow|white)list\.sourcerange$/) && keys.length === 1) return { allowedRanges };
  const users = splitLabel(labels.get("basicauth.users")).join("\n");
  if (users && hasOnly(/^basicauth\.(users|realm)$/)) return { users };
  return { problem: `kubun has no equivalent of the middleware ${name}` };
}

/** Combines a router's middlewares. A request passes them in order, and its response in reverse order. */
export function combineMiddlewares(all: readonly TraefikMiddleware[]): TraefikMiddleware {
  const ranges = all.flatMap((each) => each.allowedRanges ?? []);
  const users = all.flatMap((each) => each.users ?? []);
  const auths = all.flatMap((each) => each.forwardAuth ?? []);
  const headers = all.flatMap((each) => each.headers ?? []);
  const merge = (mappings: readonly StringMapping[]) =>
    Object.fromEntries(mappings.flatMap((each) => Object.entries(each)));
  const beforeAuth = all.slice(0, all.findLastIndex((each) => each.forwardAuth ?? each.users) + 1);
  const changedEarly = beforeAuth.flatMap((each) => Object.keys(each.headers?.request ?? {}));
  const problems = [
    ...all.map((each) => each.problem),
    [ranges, users, auths].some(({ length }) => length > 1) &&
      "kubun supports only one allow list, one user list and one forward authentication per route",
    changedEarly.some((name) => name !== "x-forwarded-proto") &&
      "kubun changes request headers only after authentication; list that middleware last",
  ];
  return {
    problem: problems.find((each) => typeof each === "string"),
    redirects: all.some((each) => each.redirects),
    allowedRanges: ranges[0],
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

/** The Ingress decides for itself whose forwarded headers to trust, and discards the body of an auth response. */
const forwardAuthKeys =
  /^(address|authresponseheaders|trustforwardheader|maxresponsebodysize|tls\.insecureskipverify)$/;

function parseForwardAuth(name: string, options: ProxyLabels, services: readonly LabeledService[]): TraefikMiddleware {
  const other = options.keys().find((key) => !forwardAuthKeys.test(key));
  if (other) return unsupported(name, other);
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
      problem: `the middleware ${name} uses ${url.hostname}, which is not a service of this project; write a Service elsewhere as NAME.NAMESPACE.svc`,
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

function parseHeaders(name: string, options: ProxyLabels): TraefikMiddleware {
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
