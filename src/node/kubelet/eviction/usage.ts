/** What pods use of the resources that a node can run out of. */
import type { Pod } from "#api/types/core.v1.ts";
import type { ContainerDiskSpace, DiskSpace, EvictionSignal } from "#node/runtime/index.ts";
import { podRequests } from "../pod/pod-spec.ts";

/** `ContainerUse` is the use of all instances of the container. */
export interface ContainerUse extends ContainerDiskSpace {
  readonly name: string;
  /** `memoryBytes` is the working set. */
  readonly memoryBytes: number;
  /** Threads count, too. */
  readonly processes: number;
}

export interface PodUsage {
  readonly containers: readonly ContainerUse[];
  /** `volumes` has the emptyDir volumes on the disk, by name. */
  readonly volumes: ReadonlyMap<string, DiskSpace>;
}

/** `Shortage` is what a signal is about. */
export interface Shortage {
  readonly signal: EvictionSignal;
  readonly hasDedicatedImageFs: boolean;
}

/** Returns the name that upstream's messages use. */
export function resourceOf(signal: EvictionSignal): "memory" | "ephemeral-storage" | "inodes" | "pids" {
  if (signal === "memory.available") return "memory";
  if (signal === "pid.available") return "pids";
  return signal.endsWith("inodesFree") ? "inodes" : "ephemeral-storage";
}

export function usageOf({ containers, volumes }: PodUsage, { signal, hasDedicatedImageFs }: Shortage): number {
  const sum = (amounts: readonly number[]) => amounts.reduce((total, each) => total + each, 0);
  if (signal === "memory.available") return sum(containers.map(({ memoryBytes }) => memoryBytes));
  if (signal === "pid.available") return sum(containers.map(({ processes }) => processes));
  const unit = signal.endsWith("inodesFree") ? "inodes" : "bytes";
  const layers = sum(containers.map(({ layer }) => layer[unit]));
  const others = sum([...containers.map(({ logs }) => logs[unit]), ...[...volumes.values()].map((each) => each[unit])]);
  if (!hasDedicatedImageFs) return layers + others;
  return signal.startsWith("imagefs") ? layers : others;
}

/** Nothing can be requested of inodes and process ids. */
export function requestOf(pod: Pod, signal: EvictionSignal): number {
  const requests = podRequests(pod);
  const memoryBytes = requests.get("memory") ?? 0;
  const ephemeralStorageBytes = requests.get("ephemeral-storage") ?? 0;
  const resource = resourceOf(signal);
  return resource === "memory" ? memoryBytes : resource === "ephemeral-storage" ? ephemeralStorageBytes : 0;
}
