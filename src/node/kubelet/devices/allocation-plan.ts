/** Which devices of a plugin each container of a pod gets. Pure. */
import { isExtendedResource } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { containersOf, units } from "../pod/pod-spec.ts";

export interface DeviceRequest {
  readonly container: string;
  readonly resource: string;
  readonly count: number;
  /** The container has ended before the next one starts, so that one may have the same devices. */
  readonly isPassedOn: boolean;
}

export interface Assignment extends DeviceRequest {
  readonly ids: readonly string[];
}

/** The requests are in the order in which the containers start. A resource that the scheduler has made a claim of is left out. */
export function deviceRequestsOf(pod: Pod): readonly DeviceRequest[] {
  const claimed =
    pod.status?.extendedResourceClaimStatus?.requestMappings?.map(({ resourceName }) => resourceName) ?? [];
  return containersOf(pod).flatMap(({ container, role }) =>
    Object.entries(container.resources?.limits ?? {})
      .filter(([resource]) => isExtendedResource(resource) && !claimed.includes(resource))
      .map(([resource, limit]) => ({
        container: container.name,
        resource,
        count: units(limit),
        isPassedOn: role === "init",
      }))
      .filter(({ count }) => count > 0),
  );
}

export interface Candidates {
  /** The container must get these. The scheduler has counted on their reuse. */
  readonly required: readonly string[];
  /** `available` has the required ones first, and then all that are free. */
  readonly available: readonly string[];
}

/** `own` has what the earlier containers of the pod got, and `taken` the devices of other pods. Both are of the same resource. */
export function candidatesOf(
  { count }: DeviceRequest,
  { healthy, own, taken }: { healthy: readonly string[]; own: readonly Assignment[]; taken: ReadonlySet<string> },
): Candidates {
  const kept = new Set(own.filter(({ isPassedOn }) => !isPassedOn).flatMap(({ ids }) => ids));
  const ofPod = new Set(own.flatMap(({ ids }) => ids));
  const required = healthy.filter((id) => ofPod.has(id) && !kept.has(id)).slice(0, count);
  return { required, available: [...required, ...healthy.filter((id) => !ofPod.has(id) && !taken.has(id))] };
}

/** A plugin's preference counts only as far as it names devices that may be had. */
export function chooseDevices(
  { required, available }: Candidates,
  preferred: readonly string[],
  count: number,
): readonly string[] {
  const allowed = new Set(available);
  return [...new Set([...required, ...preferred.filter((id) => allowed.has(id)), ...available])].slice(0, count);
}
