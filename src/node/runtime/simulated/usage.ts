/** Resource usage of simulated containers, as specified by their scripts. */
import type { ContainerUsage } from "../usage/types.ts";
import type { SimulatedContainer } from "./container.ts";

/** Usage set by a test or a simulation, which takes precedence over the script. */
export interface SimulatedUsage {
  readonly cpus?: number;
  readonly memoryBytes?: number;
  readonly processes?: number;
  /** The disk space used by files and logs. */
  readonly bytes?: number;
  readonly inodes?: number;
}

/** `counted` is the CPU time accumulated up to the last change in usage. */
export interface SimulatedUsageState extends SimulatedUsage {
  readonly counted?: { readonly untilMs: number; readonly totalNs: number };
}

export function simulatedUsage(
  { status, script }: SimulatedContainer,
  nowMs: number,
  set: SimulatedUsageState = {},
): ContainerUsage {
  const { cpus = 0, memoryBytes = 0 } = { ...script.usage, ...set };
  const processes = set.processes ?? 1;
  const { counted = { untilMs: status.startedAtMs, totalNs: 0 } } = set;
  const totalNs = counted.totalNs + Math.round(cpus * (nowMs - counted.untilMs) * 1e6);
  return {
    atMs: nowMs,
    cgroup: `/kubepods/${status.sandboxId}/${status.id}`,
    cpu: { totalNs, userNs: totalNs, systemNs: 0 },
    memory: {
      usageBytes: memoryBytes,
      workingSetBytes: memoryBytes,
      peakBytes: memoryBytes,
      rssBytes: memoryBytes,
      cacheBytes: 0,
      mappedFileBytes: 0,
      kernelBytes: 0,
      swapBytes: 0,
      pageFaults: 0,
      majorPageFaults: 0,
      limitHits: 0,
      outOfMemoryKills: 0,
    },
    disks: [],
    processes,
    threads: processes,
  };
}
