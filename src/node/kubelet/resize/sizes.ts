/**
 * Computes the requests and limits of a pod and its containers, and the resulting cgroup settings.
 *
 * A pod has three sets of sizes (KEP-1287): the desired sizes in its spec, the sizes that the kubelet has allocated
 * because the node has capacity, and the sizes that are applied to the cgroups.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm
 */
import { hasPodLevelResources, podResourceAmounts, semanticallyEqual } from "#api/index.ts";
import type { Container, Pod, ResourceRequirements } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { opaqueObject, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { CgroupResources, ContainerStatus, SandboxStatus } from "#node/runtime/index.ts";
import { resourceAmountOf, parseMilliValue, podRequests, specOf, parseQuantityValue } from "../pod/pod-spec.ts";

export interface PodAllocation {
  /** The value of `spec.resources`. */
  readonly pod?: ResourceRequirements | undefined;
  /** Sizes of the init and app containers, by name. */
  readonly containers: Readonly<Record<string, ResourceRequirements>>;
}

export interface ContainerAllocation {
  readonly own: ResourceRequirements;
  /** Pod-level limits, which apply where the container has none. */
  readonly podLimits?: Readonly<Record<string, string>> | undefined;
}

/** Runtime annotation that holds the initial size of a sandbox (`PodAllocation`) or container (`ContainerAllocation`) as JSON. */
export const initialResourcesAnnotation = "kubun.dev/initial-resources";

export const initialAllocationOf = <T extends object = ContainerAllocation>(
  of: SandboxStatus | ContainerStatus | undefined,
) => tryDecodeJson(opaqueObject<T>(), of?.annotations[initialResourcesAnnotation]) as T | undefined;

/** Returns whether the container's resources have changed since the instance was created. */
export function isResized({ resources = {} }: Container, instance: ContainerStatus): boolean {
  const first = initialAllocationOf(instance);
  return first !== undefined && !semanticallyEqual(first.own, resources);
}

export function podAllocationOf(pod: Pod): PodAllocation {
  const { resources, containers, initContainers = [] } = specOf(pod);
  const entries = [...initContainers, ...containers].map((each) => [each.name, each.resources ?? {}] as const);
  return { ...(resources ? { pod: resources } : {}), containers: Object.fromEntries(entries) };
}

export function withPodAllocation(pod: Pod, sizes: PodAllocation): Pod {
  const spec = specOf(pod);
  const sized = (each: Container): Container => ({
    ...each,
    resources: getKey(sizes.containers, each.name) ?? each.resources,
  });
  const lists = { containers: spec.containers.map(sized), initContainers: spec.initContainers?.map(sized) };
  return { ...pod, spec: { ...spec, ...lists, resources: sizes.pod } };
}

export function containerAllocationOf(pod: Pod, { resources }: Container): ContainerAllocation {
  const podLimits = specOf(pod).resources?.limits;
  return { own: resources ?? {}, ...(podLimits ? { podLimits } : {}) };
}

/** Returns the request and limit, in millicores for `cpu` and in bytes for `memory`. 0 means unset. */
export function requestAndLimitOf({ own, podLimits }: ContainerAllocation, resource: "cpu" | "memory") {
  const parse = resource === "cpu" ? parseMilliValue : parseQuantityValue;
  const limit = parse(own.limits?.[resource]);
  return { request: parse(own.requests?.[resource]), limit: limit || parse(podLimits?.[resource]) };
}

export function containerCgroupOf(size: ContainerAllocation): CgroupResources {
  const { request, limit } = requestAndLimitOf(size, "cpu");
  // A container without a request is weighted by its limit.
  const milliCpuRequest = size.own.requests?.cpu === undefined ? limit : request;
  return cgroupOf({ milliCpuRequest, milliCpuLimit: limit, memoryLimitBytes: requestAndLimitOf(size, "memory").limit });
}

/** The pod's cgroup is limited only if it has a pod-level limit, or if all of its containers have limits. */
export function podCgroupOf(pod: Pod): CgroupResources {
  const spec = specOf(pod);
  const limits = podResourceAmounts(pod, "limits");
  const limitOf = (name: string): number => {
    const has = ({ resources }: Pick<Container, "resources">) => parseMilliValue(resources?.limits?.[name]) > 0;
    const isLimited = has(spec) || [...(spec.initContainers ?? []), ...spec.containers].every(has);
    const limit = limits.get(name);
    return isLimited && limit ? resourceAmountOf(name, limit) : 0;
  };
  const milliCpuRequest = podRequests(pod).get("cpu") ?? 0;
  return cgroupOf({ milliCpuRequest, milliCpuLimit: limitOf("cpu"), memoryLimitBytes: limitOf("memory") });
}

export const hasPodLevelLimits = (pod: Pod): boolean =>
  hasPodLevelResources(specOf(pod)) && Object.keys(specOf(pod).resources?.limits ?? {}).length > 0;

const cpuPeriodUs = 100_000;
/** Bounds imposed by the kernel. */
const sharesMin = 2;
const sharesMax = 262_144;
const quotaUsMin = 1000;

export const cpuSharesOf = (milliCpu: number): number =>
  Math.min(sharesMax, Math.max(sharesMin, Math.floor((milliCpu * 1024) / 1000)));

function cgroupOf(of: { milliCpuRequest: number; milliCpuLimit: number; memoryLimitBytes: number }): CgroupResources {
  const quotaUs = Math.max(quotaUsMin, Math.floor((of.milliCpuLimit * cpuPeriodUs) / 1000));
  return {
    cpuShares: cpuSharesOf(of.milliCpuRequest),
    cpuQuotaUs: of.milliCpuLimit === 0 ? 0 : quotaUs,
    cpuPeriodUs,
    memoryLimitBytes: of.memoryLimitBytes,
  };
}
