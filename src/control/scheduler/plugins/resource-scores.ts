/** Scores a node's resource usage with the pod added: integers from 0 to 100, rounded as upstream. Pure. */
import type { NodeInfo } from "../state/node-info.ts";
import type { PodTemplate } from "../state/pod-template.ts";
import type { ScoringStrategy, UtilizationShapePoint, WeightedResource } from "../configuration/profile.ts";

const hundred = 100;
/** Shape scores range from 0 to 10. */
const shapeScoreMax = 10;

/** Resources that are scored even if the pod does not request them. */
const alwaysScored: ReadonlySet<string> = new Set(["cpu", "memory", "ephemeral-storage"]);

/** Returns the weighted average over the strategy's resources. */
export function allocationScore(strategy: ScoringStrategy, node: NodeInfo, { scored }: PodTemplate): number {
  const isRatio = strategy.type === "RequestedToCapacityRatio";
  let total = 0;
  let weights = 0;
  for (const { name, weight } of strategy.resources) {
    const capacity = node.allocatable.get(name) ?? 0;
    const asked = scored.get(name) ?? 0;
    if (capacity === 0 || (asked === 0 && !alwaysScored.has(name))) continue;
    const score = scoreOf(strategy, (node.scored.get(name) ?? 0) + asked, capacity);
    // A resource whose shape scores zero is left out of the average.
    if (isRatio && score === 0) continue;
    total += score * weight;
    weights += weight;
  }
  if (weights === 0) return 0;
  return isRatio ? Math.round(total / weights) : Math.floor(total / weights);
}

function scoreOf({ type, requestedToCapacityRatio }: ScoringStrategy, used: number, capacity: number): number {
  switch (type) {
    case "LeastAllocated":
      return used > capacity ? 0 : Math.floor(((capacity - used) * hundred) / capacity);
    case "MostAllocated":
      return Math.floor((Math.min(used, capacity) * hundred) / capacity);
    case "RequestedToCapacityRatio": {
      const utilization = used > capacity ? hundred : Math.floor((used * hundred) / capacity);
      return interpolateShape(requestedToCapacityRatio?.shape ?? [], utilization);
    }
  }
}

/** Interpolates linearly between the points, and is constant outside them. */
export function interpolateShape(shape: readonly UtilizationShapePoint[], utilization: number): number {
  const score = (point: UtilizationShapePoint) => (point.score * hundred) / shapeScoreMax;
  const next = shape.findIndex((each) => utilization <= each.utilization);
  if (next <= 0) return shape.length === 0 ? 0 : score(shape.at(next)!);
  const from = shape[next - 1]!;
  const to = shape[next]!;
  const rise = ((score(to) - score(from)) * (utilization - from.utilization)) / (to.utilization - from.utilization);
  return score(from) + Math.trunc(rise);
}

/**
 * Returns 75 if the pod leaves the balance of the node's resources as it is, up to 100 if it evens out their use, and
 * down to 50 if it makes their use less even.
 */
export function balanceScore(
  resources: readonly WeightedResource[],
  node: NodeInfo,
  { requests }: PodTemplate,
): number {
  const balance = balanceOf(resources, node, requests) - balanceOf(resources, node, undefined);
  return hundred / 2 + Math.trunc((hundred / 2 + balance) / 2);
}

function balanceOf(
  resources: readonly WeightedResource[],
  node: NodeInfo,
  requests: PodTemplate["requests"] | undefined,
): number {
  const fractions: number[] = [];
  for (const { name } of resources) {
    const capacity = node.allocatable.get(name) ?? 0;
    if (capacity === 0) continue;
    const used = (node.requested.get(name) ?? 0) + (requests?.get(name) ?? 0);
    fractions.push(Math.min(1, used / capacity));
  }
  return Math.trunc((1 - deviation(fractions)) * hundred);
}

function deviation(values: readonly number[]): number {
  if (values.length < 2) return 0;
  // Mathematically the same as the general formula below, but the floating-point result can differ.
  if (values.length === 2) return Math.abs((values[0]! - values[1]!) / 2);
  const mean = values.reduce((sum, each) => sum + each, 0) / values.length;
  return Math.sqrt(values.reduce((sum, each) => sum + (each - mean) * (each - mean), 0) / values.length);
}
