/** Pod requests and node capacities as numbers. Pure. */
import {
  aggregateRequests,
  findCondition,
  parseQuantity,
  quantityMilliValue,
  quantityValue,
  type Quantity,
  withEffectiveResources,
} from "#api/index.ts";
import type { Container, Pod, PodSpec } from "#api/types/core.v1.ts";

/** CPU in millicores, and everything else in whole units. */
export type Resources = ReadonlyMap<string, number>;

type ResourceList = Readonly<Record<string, string>>;

/** Requests assumed for scoring containers that have none. Otherwise all such pods would land on one node. */
const assumedRequests: ResourceList = { cpu: "100m", memory: "200Mi" };

export function parseResources(list: ResourceList | undefined): Map<string, number> {
  return amountsOf(Object.entries(list ?? {}).map(([name, text]) => [name, parseQuantity(text)]));
}

function amountsOf(quantities: Iterable<readonly [string, Quantity]>): Map<string, number> {
  const amounts = new Map<string, number>();
  for (const [name, quantity] of quantities) {
    amounts.set(name, Number(name === "cpu" ? quantityMilliValue(quantity) : quantityValue(quantity)));
  }
  return amounts;
}

export interface PodRequests {
  /** Filters use these requests. */
  readonly requests: Resources;
  /** Scores use these requests, which include `assumedRequests`. */
  readonly scored: Resources;
}

export function podRequests(pod: Pod): PodRequests {
  const spec = withAllocated(pod);
  const assuming = (containers: readonly Container[] | undefined) => (containers ?? []).map(withAssumptions);
  const assumed = { ...spec, containers: assuming(spec.containers), initContainers: assuming(spec.initContainers) };
  return { requests: withoutClaimed(pod, totalRequests(spec)), scored: withoutClaimed(pod, totalRequests(assumed)) };
}

/** Removes extended resources that a ResourceClaim provides, because they do not count against the node's capacity. */
function withoutClaimed({ status }: Pod, total: Map<string, number>): Resources {
  for (const { resourceName } of status?.extendedResourceClaimStatus?.requestMappings ?? []) total.delete(resourceName);
  return total;
}

/** Pod-level requests override container requests (KEP-2837). Overhead is added. */
function totalRequests(spec: PodSpec): Map<string, number> {
  const total = amountsOf(aggregateRequests(spec));
  for (const [name, amount] of parseResources(spec.resources?.requests)) total.set(name, amount);
  addResourceAmounts(total, parseResources(spec.overhead));
  return total;
}

function withAssumptions(container: Container): Container {
  const requests = { ...assumedRequests, ...container.resources?.requests };
  return { ...container, resources: { ...container.resources, requests } };
}

/** A resize that the kubelet reports as infeasible consumes no capacity. */
function withAllocated(pod: Pod): PodSpec {
  const pending = findCondition(pod.status?.conditions, "PodResizePending");
  return withEffectiveResources(pod, {
    isWantedIgnored: pending?.status === "True" && pending.reason === "Infeasible",
  });
}

/**
 * Returns false if a sum is large enough to lose precision. Subtracting the same amounts later would then not restore
 * the original value.
 */
export function addResourceAmounts(to: Map<string, number>, amounts: Resources, sign: 1 | -1 = 1): boolean {
  let isExact = true;
  for (const [name, amount] of amounts) {
    const sum = (to.get(name) ?? 0) + sign * amount;
    to.set(name, sum);
    if (sum > Number.MAX_SAFE_INTEGER) isExact = false;
  }
  return isExact;
}

/** Extended resources have a name with a domain other than kubernetes.io, such as `nvidia.com/gpu`. */
export function isExtendedResourceName(name: string): boolean {
  return name.includes("/") && !name.includes("kubernetes.io/");
}

/** Returns the requests that NodeResourcesFit checks: not 0, and not ignored by the profile. */
export function fitCheckedRequests(
  requests: Resources,
  ignored: { readonly ignoredResources: readonly string[]; readonly ignoredResourceGroups: readonly string[] },
): readonly (readonly [name: string, amount: number])[] {
  const isIgnored = (name: string) =>
    isExtendedResourceName(name) &&
    (ignored.ignoredResources.includes(name) || ignored.ignoredResourceGroups.includes(name.split("/")[0]));
  return [...requests].filter(([name, amount]) => amount > 0 && !isIgnored(name));
}
