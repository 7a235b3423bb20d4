/** Resolves the address of a node's kubelet, and maps errors in reaching it. */
import { errorMessage, joinHostPort } from "#lib/base/index.ts";
import { ApiError, kubeletEndpointOf, kubeletPortDefault, notFound, serviceUnavailable } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { KubeletTarget } from "../../types.ts";
import type { ApiServerDependencies } from "../api-server-dependencies.ts";

export async function kubeletTargetOf(
  parts: Pick<ApiServerDependencies, "registry" | "versions">,
  nodeName: string,
): Promise<KubeletTarget> {
  const definition = parts.versions.find({ group: "", version: "v1", resource: "nodes" });
  const found = definition && (await parts.registry.find(definition, { namespace: "", name: nodeName }));
  if (definition === undefined || found === undefined) throw notFound({ group: "", resource: "nodes" }, nodeName);
  const kubelet = kubeletEndpointOf(parts.registry.decode(definition, found) as Node, {
    defaultPort: kubeletPortDefault,
  });
  if (kubelet === undefined) throw serviceUnavailable(`node ${JSON.stringify(nodeName)} has no address yet`);
  return kubelet;
}

export async function dialKubelet<T>(target: KubeletTarget, dial: () => Promise<T>): Promise<T> {
  try {
    return await dial();
  } catch (error) {
    if (error instanceof ApiError) throw error;
    const why = errorMessage(error);
    throw serviceUnavailable(
      `error dialing backend: node ${target.nodeName} at ${joinHostPort(target.address, target.port)}: ${why}`,
    );
  }
}
