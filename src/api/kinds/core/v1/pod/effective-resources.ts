/** The resources that a pod holds during a resize (KEP-1287), which the scheduler and quotas must treat as in use. */
import type { Draft } from "#api/meta/object.ts";
import { parseQuantity } from "#api/meta/quantity.ts";
import type { Container, ContainerStatus, Pod, PodSpec, ResourceRequirements } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { hasPodLevelResources, type ResourceList } from "./resources.ts";

type Reported = Pick<ContainerStatus, "allocatedResources" | "resources">;

/**
 * Returns the spec with each resource set to the maximum of its desired, allocated and actual amounts. Set
 * `isWantedIgnored` if the kubelet will never allocate the desired amounts.
 */
export function withEffectiveResources({ spec, status }: Draft<Pod>, { isWantedIgnored = false } = {}): PodSpec {
  if (spec === undefined) return { containers: [] };
  const statuses = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])];
  if (statuses.length === 0) return spec;
  const held = (wanted: ResourceRequirements | undefined, reported: Reported | undefined) => {
    if (!reported?.allocatedResources && !reported?.resources?.requests && !reported?.resources?.limits) return wanted;
    const counted = isWantedIgnored ? undefined : wanted;
    return {
      ...wanted,
      requests: largest([counted?.requests, reported.resources?.requests, reported.allocatedResources]),
      limits: largest([counted?.limits, reported.resources?.limits]),
    };
  };
  const byName = new Map(statuses.map((each) => [each.name, each]));
  const ofContainer = (each: Container) => ({ ...each, resources: held(each.resources, byName.get(each.name)) });
  return {
    ...spec,
    containers: spec.containers.map(ofContainer),
    initContainers: (spec.initContainers ?? []).map(ofContainer),
    resources: hasPodLevelResources(spec) ? held(spec.resources, status) : undefined,
  };
}

function largest(lists: readonly (ResourceList | undefined)[]): ResourceList {
  const most: ResourceList = {};
  for (const [name, text] of lists.flatMap((list) => Object.entries(list ?? {}))) {
    const known = getKey(most, name);
    if (known === undefined || parseQuantity(known).nanos < parseQuantity(text).nanos) most[name] = text;
  }
  return most;
}
