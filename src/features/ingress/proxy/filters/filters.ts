/** Applies a route's header, rewrite and redirect filters, and picks a weighted backend. */
import type { Header, RequestHead } from "#lib/http/index.ts";
import type { HeaderChange, PathRewrite, PatternRedirect, Redirect, WeightedBackend } from "../../api/routing/index.ts";
import { type LocalReply, redirectTo } from "../local-replies.ts";
import { normalizeHeaderName } from "../request/forwarded.ts";
import { encodePath, hasDotSegment, hostFromAuthority } from "../request/request-target.ts";
import { expandRequestTemplate, type ProxyRequest, schemeOf } from "../request/request.ts";

/** Picks a backend by weight, or returns undefined if all weights are zero. `random` returns a number from 0 to 1. */
export function chooseBackend(backends: readonly WeightedBackend[], random: () => number): WeightedBackend | undefined {
  if (backends.length === 1 && backends[0]!.weight > 0) return backends[0];
  const total = backends.reduce((sum, { weight }) => sum + weight, 0);
  let left = random() * total;
  return backends.find(({ weight }) => weight > 0 && (left -= weight) < 0);
}

/** Routes must not change these headers, because changing a message's framing or host would allow request smuggling. */
const ofMessage: ReadonlySet<string> = new Set([
  "connection",
  "content-length",
  "host",
  "keep-alive",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

export function applyHeaderChanges(headers: readonly Header[], change: HeaderChange | undefined): readonly Header[] {
  if (change === undefined) return headers;
  const { set = [], add = [], remove = [] } = change;
  return [
    ...withoutHeaders(headers, [...remove, ...set.map(({ name }) => name)]),
    ...[...set, ...add].flatMap(({ name, value }): Header[] => (isSafe(name, value) ? [[name, value]] : [])),
  ];
}

/** Also removes alternative spellings that a backend may treat as the same header. */
export function withoutHeaders(headers: readonly Header[], names: readonly string[]): readonly Header[] {
  const removed = new Set(names.filter((name) => !ofMessage.has(name)).map(normalizeHeaderName));
  return headers.filter(([name]) => !removed.has(normalizeHeaderName(name)));
}

const isSafe = (name: string, value: string): boolean =>
  !ofMessage.has(name) && /^[!#$%&'*+.^_`|~0-9a-z-]+$/.test(name) && /^[\t -~\x80-\xff]*$/.test(value);

/**
 * Returns the request head for the backend, or undefined if the new path contains `..`, as `/files/$1` can for
 * `/static../x`.
 */
export function rewriteRequest(request: ProxyRequest): RequestHead | undefined {
  const { head, route } = request;
  const change = route.filters?.rewrite;
  if (change === undefined) return head;
  const [, escaped = "", query = ""] = /^\/*([^?]*)(.*)$/s.exec(changeTarget(request, change.path))!;
  // Path parameters such as `;jsessionid=1` survive parsing only if they do not affect routing. Keep them unescaped.
  const hasParameters = /^[^?]*;/.test(head.target) && !/%3b/i.test(head.target);
  const path = `/${hasParameters ? escaped.replaceAll("%3B", ";") : escaped}`;
  const hasDots = hasDotSegment(path.replace(/%2e/gi, ".").replace(/;[^/]*/g, ""));
  if (change.path && change.path.type !== "full" && hasDots) return undefined;
  return { ...head, authority: change.host ?? head.authority, target: path + query };
}

export function redirectReply(request: ProxyRequest, to: Redirect): LocalReply {
  const { head, client } = request;
  const origin = `${schemeOf(client)}://${head.authority}`;
  if (to.location)
    return redirectTo(to.status, expandRequestTemplate(to.location, request).replace(/^\//, `${origin}/`));
  const target = changeTarget(request, to.path);
  if (to.path?.type === "template") return redirectTo(to.status, target);
  const scheme = to.scheme ?? schemeOf(client);
  const usual = scheme === "https" ? 443 : 80;
  const port = to.port ?? (to.scheme === undefined ? client.port : usual);
  return redirectTo(
    to.status,
    `${scheme}://${to.host ?? hostFromAuthority(head.authority)}${port === usual ? "" : `:${port}`}${target}`,
  );
}

/** Returns undefined if the pattern leaves the URL unchanged. Throws MatchBudgetError. */
export function patternRedirectReply({ head, client }: ProxyRequest, to: PatternRedirect): LocalReply | undefined {
  const url = `${schemeOf(client)}://${head.authority}${head.target}`;
  const location = to.pattern.replace(url, to.replacement);
  const [temporary, permanent] = head.method === "GET" ? [302, 301] : [307, 308];
  return location === url ? undefined : redirectTo(to.isPermanent ? permanent : temporary, location);
}

function changeTarget(request: ProxyRequest, change: PathRewrite | undefined): string {
  const { head, route, path, query } = request;
  if (change === undefined) return head.target;
  if (change.type === "template") {
    const target = expandRequestTemplate(change.template, request);
    // As in nginx, the request's query is appended to the template's query, unless the template ends with a question
    // mark.
    if (target.endsWith("?")) return target.slice(0, -1);
    return target.includes("?") ? target + query.replace("?", "&") : target + query;
  }
  const rest = change.type === "full" ? "" : path.slice(route.path.value.replace(/\/$/, "").length);
  if (rest === "") return `${change.value || "/"}${query}`;
  // Forward the normalized path that the route matched.
  return `${change.value.replace(/\/$/, "")}${encodePath(rest)}${query}`;
}
