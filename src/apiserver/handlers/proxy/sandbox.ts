/**
 * Pages from tenants' pods are proxied on the same origin as the dashboard. They are sandboxed so that their scripts
 * cannot act with the privileges of that origin.
 */
import { anonymousUser, type RequestContext } from "../../context.ts";

/** Without `allow-same-origin`, the page cannot read the origin's storage or register a service worker. */
const sandbox = "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads";

/**
 * Pages served through `kubectl proxy` have that proxy's origin and are not sandboxed. The proxy is recognized by
 * X-Forwarded-For, which a browser cannot add to a navigation.
 */
export function withSandboxCsp(response: Response, { request, user }: RequestContext): Response {
  if (user !== anonymousUser && request.headers.has("x-forwarded-for")) return response;
  response.headers.append("content-security-policy", sandbox);
  response.headers.delete("service-worker-allowed");
  return response;
}
