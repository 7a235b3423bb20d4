/**
 * Computes a node's allocatable resources, and the limits that enforce its reservations.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm
 */
import { canonicalQuantity, formatQuantity, quantityFromValue } from "#api/index.ts";
import type { KubepodsLimits } from "#node/runtime/index.ts";
import { parseMilliValue, parseQuantityValue } from "../pod/pod-spec.ts";
import { cpuSharesOf } from "../resize/sizes.ts";
import type { Reservations } from "./reserved.ts";
import { thresholdQuantityOf, type Threshold } from "./thresholds.ts";

type Quantities = Readonly<Record<string, string>>;

const resources = { "memory.available": "memory", "nodefs.available": "ephemeral-storage" } as const;

/**
 * Returns the capacity minus the reservations and the hard eviction thresholds.
 *
 * @throws if the reservations exceed the capacity
 */
export function allocatableOf(
  capacity: Quantities,
  thresholds: readonly Threshold[],
  reservations: Reservations = {},
): Quantities {
  const allocatable = { ...capacity };
  const milliCpu = unreserved("cpu", capacity, reservations);
  if (milliCpu !== undefined) allocatable.cpu = canonicalQuantity(`${milliCpu}m`);
  for (const [signal, resource] of Object.entries(resources)) {
    const hard = thresholds.find((each) => each.signal === signal && each.gracePeriodMs === 0);
    const total = parseQuantityValue(capacity[resource]);
    const margin = hard ? thresholdQuantityOf(hard.value, { capacity: total, available: total }) : 0;
    const rest = Math.max(0, (unreserved(resource, capacity, reservations) ?? total) - margin);
    if (rest < total) allocatable[resource] = formatQuantity(quantityFromValue(rest, "BinarySI"));
  }
  return allocatable;
}

/** The limits include the eviction threshold, so that the kubelet can evict a pod before the kernel kills one. */
export function kubepodsLimitsOf(capacity: Quantities, reservations: Reservations): KubepodsLimits {
  const milliCpu = unreserved("cpu", capacity, reservations);
  return {
    cpuShares: milliCpu === undefined ? undefined : cpuSharesOf(milliCpu),
    memoryBytes: unreserved("memory", capacity, reservations),
    pids: unreserved("pid", capacity, reservations),
  };
}

/** Returns undefined if nothing is reserved. CPU is in millicores. */
function unreserved(
  resource: string,
  capacity: Quantities,
  { systemReserved, kubeReserved }: Reservations,
): number | undefined {
  const parse = resource === "cpu" ? parseMilliValue : parseQuantityValue;
  const reserved = parse(systemReserved?.[resource]) + parse(kubeReserved?.[resource]);
  if (reserved === 0) return undefined;
  const total = capacity[resource];
  if (reserved <= parse(total)) return parse(total) - reserved;
  throw new Error(
    `--system-reserved and --kube-reserved reserve more ${resource} than the node has (${total}); lower them`,
  );
}
