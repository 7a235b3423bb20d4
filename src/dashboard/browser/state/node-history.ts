/** Loaded on demand, to keep valibot out of the initial bundle. */
import { kubeletPathOf, kubeletRoutes, nodeProxyPath } from "#api/kubelet/index.ts";
import { validate } from "#lib/base/schema/index.ts";
import { requestJson } from "./api.ts";

export async function readNodeHistory(nodeName: string, canceled: AbortSignal) {
  const route = kubeletRoutes.usageHistory;
  const signal = AbortSignal.any([canceled, AbortSignal.timeout(route.timeoutMs)]);
  const history = await requestJson(nodeProxyPath(nodeName, kubeletPathOf(route, { since: 0 })), { signal });
  return validate(route.output, history, `the history of ${nodeName}`);
}
