/**
 * Computes the requests and limits of a pod and its containers, and the resulting cgroup settings.
 *
 * A pod has three sets of sizes (KEP-1287): the desired sizes in its spec, the sizes that the kubelet has allocated
 * because the node has capacity, and the sizes that are applied to the cgroups.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm
 */
import { hasPodLevelResources, podAmounts, semanticallyEqual } from "#api/index.ts";
import type { Container, Pod, ResourceRequirements } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { opaque, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { CgroupResources, ContainerStatus, SandboxStatus } from "#node/runtime/index.ts";
import { amountOf, milli, podRequests, specOf, units } from "../pod/pod-spec.ts";

export interface PodSizes {
  /** The value of `spec.resources`. */
  readonly pod?: ResourceRequirements | undefined;
  /** Sizes of the init and app containers, by name. */
  readonly containers: Readonly<Record<string, ResourceRequirements>>;
}

export interface ContainerSize {
  readonly own: ResourceRequirements;
  /** Pod-level limits, which apply where the container has none. */
  readonly podLimits?: Readonly<Record<string, string>> | undefined;
}

/** Runtime annotation that holds the initial size of a sandbox (`PodSizes`) or container (`ContainerSize`) as JSON. */
export const sizeAnnotation = "kubun.dev/initial-resources";

export const firstSizeOf = <T extends object = ContainerSize>(of: SandboxStatus | ContainerStatus | undefined) =>
  tryDecodeJson(opaque<T>(), of?.annotations[sizeAnnotation]) as T | undefined;

/** Returns whether the container's resources have changed since the instance was created. */
export function isResized({ resources = {} }: Container, instance: ContainerStatus): boolean {
  const first = firstSizeOf(instance);
  return first !== undefined && !semanticallyEqual(first.own, resources);
}

export function sizesOf(pod: Pod): PodSizes {
  const { resources, containers, initContainers = [] } = specOf(pod);
  const entries = [...initContainers, ...containers].map((each) => [each.name, each.resources ?? {}] as const);
  return { ...(resources ? { pod: resources } : {}), containers: Object.fromEntries(entries) };
}

export function withSizes(pod: Pod, sizes: PodSizes): Pod {
  const spec = specOf(pod);
  const sized = (each: Container): Container => ({
    ...each,
    resources: getKey(sizes.containers, each.name) ?? each.resources,
  });
  const lists = { containers: spec.containers.map(sized), initContainers: spec.initContainers?.map(sized) };
  return { ...pod, spec: { ...spec, ...lists, resources: sizes.pod } };
}

export function containerSizeOf(pod: Pod, { resources }: Container): ContainerSize {
  const podLimits = specOf(pod).resources?.limits;
  return { own: resources ?? {}, ...(podLimits ? { podLimits } : {}) };
}

/** Returns the request and limit, in millicores for `cpu` and in bytes for `memory`. 0 means unset. */
export function amountsOf({ own, podLimits }: ContainerSize, resource: "cpu" | "memory") {
  const parse = resource === "cpu" ? milli : units;
  const limit = parse(own.limits?.[resource]);
  return { request: parse(own.requests?.[resource]), limit: limit || parse(podLimits?.[resource]) };
}

export function containerCgroupOf(size: ContainerSize): CgroupResources {
  const { request, limit } = amountsOf(size, "cpu");
  // A container without a request is weighted by its limit.
  const milliCpuRequest = size.own.requests?.cpu === undefined ? limit : request;
  return cgroupOf({ milliCpuRequest, milliCpuLimit: limit, memoryLimitBytes: amountsOf(size, "memory").limit });
}

/** The pod's cgroup is limited only if it has a pod-level limit, or if all of its containers have limits. */
export function podCgroupOf(pod: Pod): CgroupResources {
  const spec = specOf(pod);
  const limits = podAmounts(pod, "limits");
  const limitOf = (name: string): number => {
    const has = ({ resources }: Pick<Container, "resources">) => milli(resources?.limits?.[name]) > 0;
    const isLimited = has(spec) || [...(spec.initContainers ?? []), ...spec.containers].every(has);
    const limit = limits.get(name);
    return isLimited && limit ? amountOf(name, limit) : 0;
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
