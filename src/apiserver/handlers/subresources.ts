/** The handlers of subresources that do not return their parent, by name. */
import type { Subresource } from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import { handleBinding } from "./pods/binding.ts";
import { handleEviction } from "./pods/eviction.ts";
import { handleExec, handleLog, handlePortForward } from "./pods/logs-and-exec.ts";
import { handleProxy } from "./proxy/proxy.ts";
import type { ResourceRequest } from "./request.ts";
import { handleScale } from "./scale.ts";
import { handleTokenRequest } from "./token-request.ts";

export type SubresourceHandler = (request: ResourceRequest, subresource: Subresource) => Promise<Response>;

export const subresourceHandlers = lookupTable<SubresourceHandler>({
  attach: handleExec,
  binding: handleBinding,
  eviction: handleEviction,
  exec: handleExec,
  log: handleLog,
  portforward: handlePortForward,
  proxy: handleProxy,
  scale: handleScale,
  token: handleTokenRequest,
});
