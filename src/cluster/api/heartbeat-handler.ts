/** The heartbeats of nodes. */
import { badRequest, heartbeatTtlMs } from "#api/index.ts";
import { recordHeartbeat } from "#store/cluster/index.ts";
import { callingNode, type ClusterCall } from "./cluster-call.ts";

export async function takeHeartbeat(call: Pick<ClusterCall, "request" | "storage">): Promise<Response> {
  const name = callingNode(call);
  if (name === undefined) throw badRequest("only nodes send heartbeats");
  await recordHeartbeat(call.storage, name, heartbeatTtlMs / 1000);
  return new Response(null, { status: 204 });
}
