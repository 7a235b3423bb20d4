/** Decides which device plugin devices each container of a pod gets. Pure. */
import { isExtendedResource } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { containersOf, parseQuantityValue } from "../pod/pod-spec.ts";

export interface DeviceRequest {
  readonly container: string;
  readonly resource: string;
  readonly count: number;
  /** True if the container exits before the next container starts, so that later containers can reuse its devices. */
  readonly isPassedOn: boolean;
}

export interface DeviceAssignment extends DeviceRequest {
  readonly ids: readonly string[];
}

/**
 * Returns the pod's requests in container start order. Omits extended resources that the scheduler turned into a claim.
 */
export function deviceRequestsOf(pod: Pod): readonly DeviceRequest[] {
  const claimed =
    pod.status?.extendedResourceClaimStatus?.requestMappings?.map(({ resourceName }) => resourceName) ?? [];
  return containersOf(pod).flatMap(({ container, role }) =>
    Object.entries(container.resources?.limits ?? {})
      .filter(([resource]) => isExtendedResource(resource) && !claimed.includes(resource))
      .map(([resource, limit]) => ({
        container: container.name,
        resource,
        count: parseQuantityValue(limit),
        isPassedOn: role === "init",
      }))
      .filter(({ count }) => count > 0),
  );
}

export interface DeviceCandidates {
  /** Devices that the container must reuse, because the scheduler assumed that they would be reused. */
  readonly required: readonly string[];
  /** The required devices, followed by all free ones. */
  readonly available: readonly string[];
}

/**
 * `own` holds the assignments of the pod's earlier containers, and `taken` the devices of other pods, both for the same
 * resource.
 */
export function deviceCandidatesOf(
  { count }: DeviceRequest,
  { healthy, own, taken }: { healthy: readonly string[]; own: readonly DeviceAssignment[]; taken: ReadonlySet<string> },
): DeviceCandidates {
  const kept = new Set(own.filter(({ isPassedOn }) => !isPassedOn).flatMap(({ ids }) => ids));
  const ofPod = new Set(own.flatMap(({ ids }) => ids));
  const required = healthy.filter((id) => ofPod.has(id) && !kept.has(id)).slice(0, count);
  return { required, available: [...required, ...healthy.filter((id) => !ofPod.has(id) && !taken.has(id))] };
}

/** Honors the plugin's preferred devices only if they are available. */
export function chooseDevices(
  { required, available }: DeviceCandidates,
  preferred: readonly string[],
  count: number,
): readonly string[] {
  const allowed = new Set(available);
  return [...new Set([...required, ...preferred.filter((id) => allowed.has(id)), ...available])].slice(0, count);
}
