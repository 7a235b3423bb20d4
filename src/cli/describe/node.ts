import {
  addQuantities,
  formatAge,
  formatQuantity,
  parseQuantity,
  podResourceAmounts,
  type Quantity,
  quantityMilliValue,
  zeroQuantity,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import type { Describer } from "./describer.ts";
import { conditionTable, fieldsBlock, type DescribeLine, fieldNameToTitle, type DescribeValue } from "./text.ts";

const rolePrefix = "node-role.kubernetes.io/";

export const describeNode: Describer<Node> = (node, { lease, pods = [] }, nowMs) => {
  const { spec, status } = node;
  const roles = Object.keys(node.metadata.labels ?? {}).filter((key) => key.startsWith(rolePrefix));
  const taints = (spec?.taints ?? []).map(({ effect, key, value }) => `${key}${value ? `=${value}` : ""}:${effect}`);
  const live = pods.filter((pod) => pod.status?.phase !== "Succeeded" && pod.status?.phase !== "Failed");
  const system = Object.entries(status?.nodeInfo ?? {}).filter(([, value]) => typeof value === "string" && value);
  return [
    ["Roles", roles.map((key) => key.slice(rolePrefix.length))],
    ["Taints", taints],
    ["Unschedulable", String(spec?.unschedulable ?? false)],
    ["Lease", lease?.spec?.renewTime ? `renewed ${formatAge(lease.spec.renewTime, nowMs)} ago` : "<unknown>"],
    ["Addresses", fieldsBlock(...(status?.addresses ?? []).map(({ type, address }): DescribeLine => [type, address]))],
    ["PodCIDR", spec?.podCIDR],
    ["PodCIDRs", spec?.podCIDRs?.join(",")],
    ["Conditions", conditionTable(status?.conditions, nowMs)],
    ["Capacity", fieldsBlock(...Object.entries(status?.capacity ?? {}))],
    ["Allocatable", fieldsBlock(...Object.entries(status?.allocatable ?? {}))],
    ["System Info", fieldsBlock(...system.map(([key, value]): DescribeLine => [fieldNameToTitle(key), String(value)]))],
    ["Non-terminated Pods", podTable(node, live, nowMs)],
    ["Allocated resources", resourceTable(node, live)],
  ];
};

function resourceTable(node: Node, pods: readonly Pod[]): DescribeValue {
  const names = Object.keys(node.status?.allocatable ?? {}).filter((name) => name !== "pods");
  const rows = [...new Set(["cpu", "memory", ...names])].map((name) => [name, ...allocationOf(node, pods, name)]);
  return { type: "table", head: ["Resource", "Requests", "Limits"], rows };
}

/** Returns the sum of the pods' requests for a resource, and the sum of their limits. */
function allocationOf({ status }: Node, pods: readonly Pod[], resource: string): readonly string[] {
  const available = parseQuantity(getKey(status?.allocatable, resource) ?? "0");
  return (["requests", "limits"] as const).map((kind) => {
    const amounts = pods.map((pod) => podResourceAmounts(pod, kind).get(resource) ?? zeroQuantity);
    return share(amounts.reduce(addQuantities, zeroQuantity), available);
  });
}

/** Returns a text such as `250m (12%)`. */
function share(asked: Quantity, available: Quantity): string {
  const whole = quantityMilliValue(available);
  if (whole === 0n) return formatQuantity(asked);
  return `${formatQuantity(asked)} (${(quantityMilliValue(asked) * 100n) / whole}%)`;
}

function podTable(node: Node, pods: readonly Pod[], nowMs: number): DescribeValue {
  const rows = pods.map((pod) => [
    pod.metadata.namespace ?? "",
    pod.metadata.name ?? "",
    ...allocationOf(node, [pod], "cpu"),
    ...allocationOf(node, [pod], "memory"),
    formatAge(pod.metadata.creationTimestamp, nowMs),
  ]);
  const head = ["Namespace", "Name", "CPU Requests", "CPU Limits", "Memory Requests", "Memory Limits", "Age"];
  return { type: "table", head, rows };
}
