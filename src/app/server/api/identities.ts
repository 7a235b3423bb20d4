/** The identities of a server's components, and the readiness of nodes. */
import { isConditionTrue } from "#api/index.ts";
import { systemAdminUser, reconnectRoleOf } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { ApiServer } from "#apiserver/index.ts";
import type { NodeState } from "#store/cluster/index.ts";

export { systemAdminUser, controllerManagerUser, controllerUser, nodeUser, systemUser } from "#api/kubun/index.ts";

/**
 * Returns a Node's readiness. A Node counts as not ready if it cannot be read, or if its status still comes from a
 * restored backup.
 */
export async function fetchNodeReadiness(apiServer: Pick<ApiServer, "handle">, name: string): Promise<NodeState> {
  const request = new Request(`https://kubernetes.default.svc/api/v1/nodes/${encodeURIComponent(name)}`);
  const response = await apiServer.handle(request, systemAdminUser);
  if (response.status === 404) return "absent";
  return response.ok ? nodeReadinessOf((await response.json()) as Node) : "not ready";
}

export function nodeReadinessOf(node: Node | undefined): NodeState {
  if (node === undefined) return "absent";
  if (reconnectRoleOf(node) !== undefined) return "not ready";
  return isConditionTrue(node.status?.conditions, "Ready") ? "ready" : "not ready";
}
