/** Pod usage of the resources that can trigger eviction. */
import type { Pod } from "#api/types/core.v1.ts";
import type { ContainerDiskSpace, DiskSpace, EvictionSignal } from "#node/runtime/index.ts";
import { podRequests } from "../pod/pod-spec.ts";
import { isMemorySignal } from "./thresholds.ts";

/** Usage summed over all instances of a container. `logs` includes termination messages. */
export interface ContainerEvictionStats extends ContainerDiskSpace {
  readonly name: string;
  /** The working set. */
  readonly memoryBytes: number;
  /** Includes threads. */
  readonly processes: number;
  /** Disk usage of the largest instance. Limits count only this, so that a restart does not cause an eviction. */
  readonly largestInstanceBytes?: number;
}

export interface PodUsage {
  readonly containers: readonly ContainerEvictionStats[];
  /** Disk-backed emptyDir volumes, by name. */
  readonly volumes: ReadonlyMap<string, DiskSpace>;
  /** The other writable mounts, such as /etc/hosts. */
  readonly shared?: DiskSpace;
  /** See `KubeletHost.writtenBytes`. */
  readonly writtenBytes?: number;
}

/** The resource that is running low. */
export interface StarvedResource {
  readonly signal: EvictionSignal;
  readonly hasDedicatedImageFs: boolean;
  /** How much must be freed to end the shortage, in the unit of the signal. */
  readonly deficit?: number;
}

/** Returns the name that upstream's messages use. */
export function signalResourceOf(signal: EvictionSignal): "memory" | "ephemeral-storage" | "inodes" | "pids" {
  if (isMemorySignal(signal)) return "memory";
  if (signal === "pid.available") return "pids";
  return signal.endsWith("inodesFree") ? "inodes" : "ephemeral-storage";
}

export function podUsageForSignal(
  { containers, volumes, shared }: PodUsage,
  { signal, hasDedicatedImageFs }: StarvedResource,
): number {
  const sum = (amounts: readonly number[]) => amounts.reduce((total, each) => total + each, 0);
  if (isMemorySignal(signal)) return sum(containers.map(({ memoryBytes }) => memoryBytes));
  if (signal === "pid.available") return sum(containers.map(({ processes }) => processes));
  const unit = signal.endsWith("inodesFree") ? "inodes" : "bytes";
  const layers = sum(containers.map(({ layer }) => layer[unit]));
  const others = sum([
    shared?.[unit] ?? 0,
    ...containers.map(({ logs }) => logs[unit]),
    ...[...volumes.values()].map((each) => each[unit]),
  ]);
  if (!hasDedicatedImageFs) return layers + others;
  return signal.startsWith("imagefs") ? layers : others;
}

/** Returns the pod's request for the signal's resource. Inodes and PIDs cannot be requested, so they yield 0. */
export function podRequestForSignal(pod: Pod, signal: EvictionSignal): number {
  const requests = podRequests(pod);
  const memoryBytes = requests.get("memory") ?? 0;
  const ephemeralStorageBytes = requests.get("ephemeral-storage") ?? 0;
  const resource = signalResourceOf(signal);
  return resource === "memory" ? memoryBytes : resource === "ephemeral-storage" ? ephemeralStorageBytes : 0;
}
