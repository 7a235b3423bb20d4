/** Pages of tenants are served on the origin of the dashboard. A browser must not let them act in that origin. */
import { anonymous, type RequestContext } from "../../context.ts";

/**
 * The policy lacks `allow-same-origin`, so the page can read no storage of the origin and register no service worker.
 */
const sandbox = "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads";

/**
 * Pages that come through `kubectl proxy` have the origin of that proxy and stay as they are. It is recognized by
 * X-Forwarded-For, which a browser cannot add to a navigation.
 */
export function sandboxed(response: Response, { request, user }: RequestContext): Response {
  if (user !== anonymous && request.headers.has("x-forwarded-for")) return response;
  response.headers.append("content-security-policy", sandbox);
  response.headers.delete("service-worker-allowed");
  return response;
}
