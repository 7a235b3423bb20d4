import {
  addQuantities,
  aggregateRequests,
  formatAge,
  formatQuantity,
  parseQuantity,
  type Quantity,
  quantityFromValue,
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
    ["Unschedulable", spec?.unschedulable ? "yes: no new pods are scheduled here" : "no"],
    ["Lease", lease?.spec?.renewTime && `renewed ${formatAge(lease.spec.renewTime, nowMs)} ago`],
    ["Addresses", (status?.addresses ?? []).map((each) => `${each.address} (${each.type})`)],
    ["Pod CIDR", spec?.podCIDRs?.length ? spec.podCIDRs : spec?.podCIDR],
    ["Conditions", conditionTable(status?.conditions, nowMs)],
    ["System", fieldsBlock(...system.map(([key, value]): DescribeLine => [fieldNameToTitle(key), String(value)]))],
    ["Resources", resourceTable(node, live)],
    ["Pods", podTable(live, nowMs)],
  ];
};

/** Returns the capacity and allocatable resources of the node, and the sum of its pods' requests. */
function resourceTable(node: Node, pods: readonly Pod[]): DescribeValue {
  const { allocatable = {}, capacity = {} } = node.status ?? {};
  const requests = pods.map(requestsOf);
  const rows = Object.keys(capacity).map((name) => {
    const asked =
      name === "pods"
        ? quantityFromValue(pods.length)
        : requests.reduce((sum, each) => addQuantities(sum, each.get(name) ?? zeroQuantity), zeroQuantity);
    return [
      name,
      getKey(capacity, name) ?? "",
      getKey(allocatable, name) ?? "",
      share(asked, parseQuantity(getKey(allocatable, name) ?? "0")),
    ];
  });
  return { type: "table", head: ["RESOURCE", "CAPACITY", "ALLOCATABLE", "REQUESTED"], rows };
}

/** Returns a text such as `250m (12%)`. */
function share(asked: Quantity, available: Quantity): string {
  const whole = quantityMilliValue(available);
  if (whole === 0n) return formatQuantity(asked);
  return `${formatQuantity(asked)} (${(quantityMilliValue(asked) * 100n) / whole}%)`;
}

function podTable(pods: readonly Pod[], nowMs: number): DescribeValue {
  const rows = pods.map((pod) => {
    const requests = requestsOf(pod);
    return [
      pod.metadata.namespace ?? "",
      pod.metadata.name ?? "",
      formatQuantity(requests.get("cpu") ?? zeroQuantity),
      formatQuantity(requests.get("memory") ?? zeroQuantity),
      formatAge(pod.metadata.creationTimestamp, nowMs),
    ];
  });
  return { type: "table", head: ["NAMESPACE", "NAME", "CPU REQUEST", "MEMORY REQUEST", "AGE"], rows };
}

function requestsOf(pod: Pod): ReadonlyMap<string, Quantity> {
  return aggregateRequests(pod.spec ?? { containers: [] });
}
