/** `/stats/summary`: the Summary API (stats/v1alpha1). */
import { formatTime } from "#api/index.ts";
import type { NetworkUsage } from "#node/runtime/index.ts";
import type { MachineUsage } from "./machine-usage.ts";
import { sumOverContainers } from "./resource-metrics.ts";
import type { ContainerSample, NodeSample, PodSample } from "./sampler.ts";

export interface SummaryInput {
  readonly sample: NodeSample;
  /** The previous sample, for computing rates. */
  readonly previous: NodeSample | undefined;
  /** Total size of all images. */
  readonly imageBytes: number;
  readonly pidsMax: number;
  readonly onlyCpuAndMemory: boolean;
}

export function statsSummaryOf({ sample, previous, imageBytes, pidsMax, onlyCpuAndMemory }: SummaryInput): object {
  const { usage, machine, nodeName } = sample;
  const { atMs, memory, disk, networks } = usage;
  const time = formatTime(atMs);
  const fileSystem = fileSystemOf(usage);
  const isFull = !onlyCpuAndMemory;
  const cpuBefore = previous && { atMs: previous.usage.atMs, totalNs: previous.usage.cpu.totalNs };
  const { swapBytes, swapTotalBytes } = memory;
  return {
    node: {
      nodeName,
      startTime: formatTime(usage.bootedAtMs),
      cpu: cpuOf({ atMs, totalNs: usage.cpu.totalNs }, cpuBefore),
      memory: memoryOf(atMs, memory, machine.memoryBytes),
      swap: { time, swapAvailableBytes: swapTotalBytes - swapBytes, swapUsageBytes: swapBytes },
      ...(isFull && {
        network: networkOf(atMs, networks),
        fs: { ...fileSystem, usedBytes: disk.usedBytes, inodesUsed: disk.inodes - disk.inodesFree },
        runtime: { imageFs: { ...fileSystem, usedBytes: imageBytes } },
        rlimit: { time, maxpid: pidsMax, curproc: usage.threads },
      }),
    },
    pods: sample.pods.map((pod) => podOf({ pod, usage, previous, isFull })),
  };
}

interface PodInput {
  readonly pod: PodSample;
  readonly usage: MachineUsage;
  readonly previous: NodeSample | undefined;
  readonly isFull: boolean;
}

function podOf({ pod, usage, previous, isFull }: PodInput): object {
  const { atMs } = usage;
  const before = previous?.pods.find(({ sandbox }) => sandbox.id === pod.sandbox.id);
  const { name, namespace, uid } = pod.pod.metadata;
  const total = (value: (container: ContainerSample) => number | undefined): number =>
    sumOverContainers(pod, value) ?? 0;
  const swapUsageBytes = sumOverContainers(pod, (each) => each.usage.memory.swapBytes);
  return {
    podRef: { name, namespace, uid },
    startTime: formatTime(pod.sandbox.createdAtMs),
    containers: pod.containers.map((each) =>
      containerOf(
        each,
        before?.containers.find(({ status }) => status.id === each.status.id),
      ),
    ),
    cpu: cpuOf({ atMs, totalNs: pod.cpuNs }, before && { atMs: previous!.usage.atMs, totalNs: before.cpuNs }),
    memory: memoryOf(atMs, {
      usageBytes: total((each) => each.usage.memory.usageBytes),
      workingSetBytes: total((each) => each.usage.memory.workingSetBytes),
      rssBytes: total((each) => each.usage.memory.rssBytes),
      pageFaults: total((each) => each.usage.memory.pageFaults),
      majorPageFaults: total((each) => each.usage.memory.majorPageFaults),
    }),
    ...(swapUsageBytes !== undefined && { swap: { time: formatTime(atMs), swapUsageBytes } }),
    ...(isFull && {
      ...(pod.network && { network: networkOf(atMs, [pod.network]) }),
      process_stats: { process_count: total((each) => each.usage.threads) },
    }),
  };
}

function containerOf({ status, usage }: ContainerSample, before: ContainerSample | undefined): object {
  const { atMs, cpu, memory } = usage;
  return {
    name: status.name,
    startTime: formatTime(status.startedAtMs),
    cpu: cpuOf(
      { atMs, totalNs: cpu.totalNs },
      before && { atMs: before.usage.atMs, totalNs: before.usage.cpu.totalNs },
    ),
    memory: memoryOf(atMs, memory),
    ...(memory.swapBytes !== undefined && { swap: { time: formatTime(atMs), swapUsageBytes: memory.swapBytes } }),
  };
}

interface CpuTime {
  readonly atMs: number;
  readonly totalNs: number;
}

/** `usageNanoCores` is averaged since the previous sample. */
function cpuOf({ atMs, totalNs }: CpuTime, before: CpuTime | undefined): object {
  const seconds = before ? (atMs - before.atMs) / 1000 : 0;
  const usageNanoCores = before && seconds > 0 ? Math.max(0, Math.round((totalNs - before.totalNs) / seconds)) : 0;
  return { time: formatTime(atMs), usageNanoCores, usageCoreNanoSeconds: Math.round(totalNs) };
}

interface Memory {
  readonly usageBytes: number;
  readonly workingSetBytes: number;
  readonly rssBytes: number;
  readonly pageFaults: number;
  readonly majorPageFaults: number;
}

function memoryOf(atMs: number, memory: Memory, limitBytes?: number): object {
  const { usageBytes, workingSetBytes, rssBytes, pageFaults, majorPageFaults } = memory;
  return {
    time: formatTime(atMs),
    ...(limitBytes !== undefined && { availableBytes: Math.max(0, limitBytes - workingSetBytes) }),
    usageBytes,
    workingSetBytes,
    rssBytes,
    pageFaults,
    majorPageFaults,
  };
}

function networkOf(atMs: number, networks: readonly NetworkUsage[]): object {
  const interfaces = networks.map(({ device, received, sent }) => ({
    name: device,
    rxBytes: received.bytes,
    rxErrors: received.errors,
    txBytes: sent.bytes,
    txErrors: sent.errors,
  }));
  return { time: formatTime(atMs), ...interfaces[0], interfaces };
}

function fileSystemOf({ atMs, disk }: MachineUsage): object {
  const { availableBytes, totalBytes, inodes, inodesFree } = disk;
  return { time: formatTime(atMs), availableBytes, capacityBytes: totalBytes, inodes, inodesFree };
}
