/** Defaults of `spec.resources` (KEP-2837). They are set after admission, which may still change the containers. */
import { compareQuantities, formatQuantity, tryParseQuantity } from "#api/meta/quantity.ts";
import { containersOf } from "#api/meta/workloads.ts";
import type { PodSpec } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { aggregateRequests, aggregateResources, hasPodLevelResources, isHugePages } from "./resources.ts";

const isCompute = (name: string): boolean => name === "cpu" || name === "memory";

/**
 * A missing request is the sum of the containers' requests, or else the pod's limit. A missing limit is the sum of the
 * containers' limits if each container has one, and at least the request.
 */
export function setPodLevelResourceDefaults(spec: PodSpec): void {
  if (!hasPodLevelResources(spec)) return;
  const resources = spec.resources!;
  const requests = { ...resources.requests };
  const limits = { ...resources.limits };
  const sums = aggregateResources(spec, (container) => container.resources?.limits);
  for (const [name, sum] of sums) {
    if (isHugePages(name) && requests[name] === undefined) limits[name] ??= formatQuantity(sum);
  }
  for (const [name, sum] of aggregateRequests(spec)) if (isCompute(name)) requests[name] ??= formatQuantity(sum);
  for (const [name, limit] of Object.entries(limits))
    if (isCompute(name) || isHugePages(name)) requests[name] ??= limit;
  const containers = containersOf(spec);
  for (const [name, text] of Object.entries(requests)) {
    const request = tryParseQuantity(text);
    const sum = sums.get(name);
    if (!request || !sum || containers.some((each) => getKey(each.resources?.limits, name) === undefined)) continue;
    limits[name] ??= compareQuantities(request, sum) > 0 ? text : formatQuantity(sum);
  }
  if (Object.keys(requests).length > 0) resources.requests = requests;
  if (Object.keys(limits).length > 0) resources.limits = limits;
}
