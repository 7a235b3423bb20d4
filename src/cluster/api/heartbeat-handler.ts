/** Receives node heartbeats. `api/kubun/heartbeats.ts` describes the request and response. */
import { badRequest } from "#api/index.ts";
import { type NodeHeartbeatResponse, heartbeatTtlMs } from "#api/kubun/index.ts";
import { isIp } from "#lib/base/index.ts";
import { checkDuplicateInstance, type NodeInstance, recordHeartbeat } from "#store/cluster/index.ts";
import { callingNode, type ClusterApiRequest } from "./cluster-api-request.ts";

export async function handleNodeHeartbeat(call: Pick<ClusterApiRequest, "request" | "storage">): Promise<Response> {
  const node = callingNode(call);
  if (node === undefined) throw badRequest("only nodes send heartbeats");
  const query = call.request.url.searchParams;
  const instance = parseNodeInstance({ id: query.get("instance") ?? "", address: query.get("address") });
  if (query.has("refused")) {
    await checkDuplicateInstance(call.storage, node, instance);
    return Response.json({ type: "refused" } satisfies NodeHeartbeatResponse);
  }
  const heartbeat = { node, instance, ttlSeconds: heartbeatTtlMs / 1000, isOnlyServer: query.has("onlyServer") };
  const outcome: NodeHeartbeatResponse = await recordHeartbeat(call.storage, heartbeat);
  const isUsual = outcome.type === "taken" && outcome.cloneAddress === undefined;
  return isUsual ? new Response(null, { status: 204 }) : Response.json(outcome);
}

/** Throws BadRequest unless `id` is a short identifier. An invalid address is replaced by a placeholder. */
export function parseNodeInstance({ id, address }: { readonly id: unknown; readonly address: unknown }): NodeInstance {
  if (typeof id !== "string" || !/^[\w-]{0,64}$/.test(id))
    throw badRequest("a node's instance ID must be at most 64 letters, digits, dashes or underscores");
  return { id, address: typeof address === "string" && isIp(address) ? address : "an unknown address" };
}
