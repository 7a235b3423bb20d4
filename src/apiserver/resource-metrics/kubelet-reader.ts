/** Reads `/metrics/resource` of a node's kubelet. */
import { isConditionTrue } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { readText } from "#lib/base/index.ts";
import { kubeletTargetOf } from "../handlers/pods/kubelet-target.ts";
import type { ApiServerDependencies } from "../handlers/api-server-dependencies.ts";
import type { UsageReaderOptions } from "./usage-reader.ts";

export function kubeletMetricsReader({
  objects,
  kubelet,
  ...parts
}: Pick<ApiServerDependencies, "kubelet" | "objects" | "registry" | "versions">): UsageReaderOptions["read"] {
  return async (nodeName, signal) => {
    const node = objects.get({ group: "", resource: "nodes" }, { namespace: "", name: nodeName }) as Node | undefined;
    // Skip nodes that are not ready, which would keep the client waiting.
    if (!isConditionTrue(node?.status?.conditions, "Ready")) throw new Error("the node is not ready");
    const response = await kubelet.request(await kubeletTargetOf(parts, nodeName), "/metrics/resource", { signal });
    if (!response.ok) throw new Error(`the kubelet answered ${response.status}`);
    return readText(response);
  };
}
