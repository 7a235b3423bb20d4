import type { RequestContext } from "../context.ts";
import { parseAccept } from "../handlers/response/negotiate.ts";
import { jsonResponse } from "../handlers/response/responses.ts";
import {
  aggregatedDiscovery,
  apiGroupList,
  apiVersions,
  type DiscoverySource,
  type RemoteResources,
} from "./documents.ts";

/**
 * Serves `/api` and `/apis`: aggregated discovery for clients that accept APIGroupDiscoveryList, and otherwise the
 * legacy list of groups or versions.
 */
export async function discoveryRoot(
  context: RequestContext,
  of: { readonly discovery: DiscoverySource; readonly remoteResources: () => Promise<RemoteResources> },
  which: "core" | "groups",
): Promise<Response> {
  const { discovery } = of;
  for (const { type, parameters } of parseAccept(context.request.headers.get("accept"))) {
    if (type !== "application/json" || parameters["as"] !== "APIGroupDiscoveryList") continue;
    const { g, v } = parameters;
    if (g !== "apidiscovery.k8s.io" || (v !== "v2" && v !== "v2beta1")) continue;
    const body = `${JSON.stringify(aggregatedDiscovery(discovery, which, v, await of.remoteResources()))}\n`;
    const contentType = `application/json;g=apidiscovery.k8s.io;v=${v};as=APIGroupDiscoveryList`;
    return new Response(body, { headers: { "content-type": contentType, vary: "Accept" } });
  }
  const response = jsonResponse(context, which === "core" ? apiVersions(discovery) : apiGroupList(discovery));
  response.headers.set("vary", "Accept");
  return response;
}
