/**
 * Pages from tenants' pods are proxied on the same origin as the dashboard. They are sandboxed so that their scripts
 * cannot act with the privileges of that origin.
 */
import { anonymousUser, type RequestContext } from "../../context.ts";

/** Without `allow-same-origin`, the page cannot read the origin's storage or register a service worker. */
const sandbox = "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads";

/** A browser applies these to the whole origin or host, and remembers them. */
const originHeaders = [
  "accept-ch",
  "alt-svc",
  "clear-site-data",
  "critical-ch",
  "expect-ct",
  "nel",
  "report-to",
  "service-worker-allowed",
  "set-cookie",
  "set-login",
  "strict-transport-security",
  "use-as-dictionary",
];

/** Limits a cookie to the proxy's path `root`. */
function confine(cookie: string, root: string): string {
  const [pair, ...attributes] = cookie.split(";");
  const kept = attributes.filter((each) => !/^\s*(path|domain)\s*(=|$)/i.test(each));
  return [pair, ...kept, ` Path=${root.replaceAll(";", "%3B")}`].join(";");
}

/**
 * Pages served through `kubectl proxy` have that proxy's origin and are not sandboxed. The proxy is recognized by
 * X-Forwarded-For, which a browser cannot add to a navigation.
 */
export function sandboxed(
  response: Response,
  { request, user }: Pick<RequestContext, "request" | "user">,
  root: string,
): Response {
  if (user !== anonymousUser && request.headers.has("x-forwarded-for")) return response;
  const { headers } = response;
  const cookies = headers.getSetCookie();
  headers.append("content-security-policy", sandbox);
  for (const name of originHeaders) headers.delete(name);
  for (const cookie of cookies) headers.append("set-cookie", confine(cookie, root));
  return response;
}
