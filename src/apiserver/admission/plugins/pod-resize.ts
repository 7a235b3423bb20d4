/**
 * PodResizeValidator: rejects a resize that would not fit on the pod's node even if the node were empty.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/podresize
 */
import {
  ApiError,
  type Draft,
  forbidden,
  parseQuantity,
  podResourceAmounts,
  quantityMilliValue,
  quantityValue,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { type AdmissionPlugin, forResource, type PluginContext } from "../plugin.ts";

const pods = { group: "", resource: "pods" };

export function podResizeValidator(context: PluginContext): AdmissionPlugin {
  return {
    name: "PodResizeValidator",
    operations: ["UPDATE"],
    matches: forResource(pods, "resize"),
    validate({ object, old, name }) {
      const pod = object as Draft<Pod>;
      const nodeName = pod.spec?.nodeName;
      if (!nodeName || pod.metadata.generation === old!.metadata.generation) return;
      const node = context.get({ group: "", resource: "nodes" }, { namespace: "", name: nodeName }) as
        Draft<Node> | undefined;
      if (!node) throw forbidden(pods, name, `node "${nodeName}" not found`);
      const lacks = lacksOf(pod, node);
      if (lacks.length === 0) return;
      const { status } = forbidden(pods, name, `node didn't have enough allocatable resources: ${lacks.join("; ")}`);
      // Autoscalers look for this cause, and evict the pod instead.
      throw new ApiError({ ...status, details: { ...status.details, causes: [{ reason: "NodeCapacity" }] } });
    },
  };
}

function lacksOf(pod: Draft<Pod>, node: Draft<Node>): string[] {
  const requests = podResourceAmounts(pod, "requests");
  return ["cpu", "memory"].flatMap((name) => {
    const requested = requests.get(name);
    const allocatable = parseQuantity(getKey(node.status?.allocatable, name) ?? "0");
    if (!requested || requested.nanos <= allocatable.nanos) return [];
    const amountOf = name === "cpu" ? quantityMilliValue : quantityValue;
    return [`${name}, requested: ${amountOf(requested)}, allocatable: ${amountOf(allocatable)}`];
  });
}
