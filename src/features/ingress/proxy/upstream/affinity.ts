/** Canary selection and cookie affinity, based on request headers and cookies. Pure. */
import type { Header, RequestHead } from "#lib/http/index.ts";
import type { Backend } from "#node/proxy/index.ts";
import type { Canary, CookieAffinity } from "../../api/routing/index.ts";
import { cookieOf, headerOf, type ProxyRequest } from "../request/request.ts";
import { mixedFnv1a } from "./load-balancer.ts";

/** `random` returns a number from 0 to 1. Throws MatchBudgetError. */
export function shouldRouteToCanary(
  { header, cookie, fraction }: Canary,
  head: RequestHead,
  random: () => number,
): boolean {
  const wishOf = (value: string | undefined) => (value === "always" ? true : value === "never" ? false : undefined);
  const value = header && headerOf(head.headers, header.name);
  if (header && value !== undefined) {
    const wish = header.value
      ? value === header.value || undefined
      : header.pattern
        ? header.pattern.matches(value, { done: 0 }) || undefined
        : wishOf(value);
    if (wish !== undefined) return wish;
  }
  return wishOf(cookie && cookieOf(head, cookie)) ?? random() < fraction;
}

/** Deterministic, so all nodes use the same value for an endpoint without sharing state. */
const cookieValueOf = ({ address, port }: Backend): string =>
  [`${address}:${port}`, `${port}:${address}`].map((text) => mixedFnv1a(text).toString(16).padStart(8, "0")).join("");

export function endpointFromAffinityCookie(
  endpoints: readonly Backend[],
  { name }: CookieAffinity,
  head: RequestHead,
): Backend | undefined {
  const value = cookieOf(head, name);
  return value === undefined ? undefined : endpoints.find((each) => cookieValueOf(each) === value);
}

/** Returns the Set-Cookie header that pins the client to `endpoint`, unless it is already pinned there. */
export function affinityCookieFor(
  endpoint: Backend,
  affinity: CookieAffinity,
  request: ProxyRequest,
  nowMs: number,
): readonly Header[] {
  const { name, expiresSeconds, attributes, isSecure = request.client.isSecure } = affinity;
  const value = cookieValueOf(endpoint);
  if (cookieOf(request.head, name) === value) return [];
  const { path: match } = request.route;
  const path = affinity.path ?? (/^\/[\w./~-]*$/.test(match.value) && !("pattern" in match) ? match.value : "/");
  const expires =
    expiresSeconds === undefined ? "" : `; Expires=${new Date(nowMs + expiresSeconds * 1000).toUTCString()}`;
  return [
    ["set-cookie", `${name}=${value}${expires}${attributes}; Path=${path}${isSecure ? "; Secure" : ""}; HttpOnly`],
  ];
}
