/** What containers have used, as the kernel counts it. Counters begin when the control group or the device is made. */

export interface ResourceUsage {
  readonly atMs: number;
  readonly cpu: CpuUsage;
  readonly memory: MemoryUsage;
  /** `disks` is empty where the kernel does not count it for the group. */
  readonly disks: readonly DiskUsage[];
  readonly processes: number;
  readonly threads: number;
  /** `pressure` says how long processes have waited for a resource. It is absent without PSI. */
  readonly pressure?: Readonly<Record<"cpu" | "memory" | "io", Pressure>>;
}

export interface CpuUsage {
  readonly totalNs: number;
  readonly userNs: number;
  readonly systemNs: number;
  /** `throttling` is absent if the group has no limit. */
  readonly throttling?: { readonly periods: number; readonly throttledPeriods: number; readonly throttledNs: number };
}

export interface MemoryUsage {
  readonly usageBytes: number;
  /** `workingSetBytes` leaves out files that have not been used for some time, which the kernel can drop. */
  readonly workingSetBytes: number;
  readonly peakBytes: number;
  readonly rssBytes: number;
  readonly cacheBytes: number;
  readonly mappedFileBytes: number;
  readonly kernelBytes: number;
  /** `swapBytes` is undefined if the kernel does not count swap. */
  readonly swapBytes: number | undefined;
  readonly pageFaults: number;
  readonly majorPageFaults: number;
  /** `limitHits` says how often the limit was reached. */
  readonly limitHits: number;
  readonly outOfMemoryKills: number;
}

export interface DiskUsage {
  readonly major: number;
  readonly minor: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly reads: number;
  readonly writes: number;
}

export interface Pressure {
  /** At least one process has waited. */
  readonly someUs: number;
  /** All of them have waited at the same time. */
  readonly fullUs: number;
}

export interface NetworkUsage {
  /** `device` is the name of the device where the traffic was counted, as the pod or the node sees it. */
  readonly device: string;
  readonly received: TrafficCount;
  readonly sent: TrafficCount;
}

export interface TrafficCount {
  readonly bytes: number;
  readonly packets: number;
  readonly errors: number;
  readonly dropped: number;
}

export interface SandboxUsage {
  readonly sandboxId: string;
  /**
   * `cpuNs` is the time of all containers, also those that have ended. It is undefined if they have no common control
   * group.
   */
  readonly cpuNs: number | undefined;
  /** `network` is undefined with the node's network. */
  readonly network: NetworkUsage | undefined;
  /** The map has only running containers. */
  readonly containers: ReadonlyMap<string, ContainerUsage>;
}

export interface ContainerUsage extends ResourceUsage {
  /** `cgroup` is the path of the control group, below the mount point of its hierarchy. */
  readonly cgroup: string;
}
