/** The address of a node's kubelet, and the error if it cannot be reached. */
import { errorMessage, joinHostPort } from "#lib/base/index.ts";
import { ApiError, internalAddressOf, notFound, serviceUnavailable } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { KubeletTarget } from "../../types.ts";
import type { ServerParts } from "../server-parts.ts";

const kubeletPortDefault = 10250;

export async function kubeletOn(
  parts: Pick<ServerParts, "registry" | "versions">,
  nodeName: string,
): Promise<KubeletTarget> {
  const definition = parts.versions.find({ group: "", version: "v1", resource: "nodes" });
  const found = definition && (await parts.registry.find(definition, { namespace: "", name: nodeName }));
  if (definition === undefined || found === undefined) throw notFound({ group: "", resource: "nodes" }, nodeName);
  const { status } = parts.registry.decode(definition, found) as Node;
  const address = internalAddressOf({ status });
  if (address === undefined) throw serviceUnavailable(`node ${JSON.stringify(nodeName)} has no address yet`);
  return { nodeName, address, port: status?.daemonEndpoints?.kubeletEndpoint?.Port || kubeletPortDefault };
}

export async function reachKubelet<T>(target: KubeletTarget, dial: () => Promise<T>): Promise<T> {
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
