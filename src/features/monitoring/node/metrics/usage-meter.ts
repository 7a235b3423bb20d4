import { parseTime } from "#api/index.ts";
import type { ContainerStatus, Pod } from "#api/types/core.v1.ts";
import type { NodeSample } from "#node/kubelet/public.ts";
import type { Measurement } from "../../api/measurement.ts";

/** Turns the cumulative counters of a node and its pods into the usage since the previous sample. */
export class UsageMeter {
  #previous = new Map<string, number>();
  #previousMs: number;

  constructor(startMs: number) {
    this.#previousMs = startMs;
  }

  /** `pods` includes those that have no running container, as in a crash loop. */
  measure(sample: NodeSample, pods: readonly Pod[]) {
    const counters = new Map<string, number>();
    const increaseOf = (counter: string, value: number, createdMs: number): number | undefined => {
      counters.set(counter, value);
      // An older counter includes usage that an earlier kubelet has recorded.
      const before = this.#previous.get(counter) ?? (createdMs >= this.#previousMs ? 0 : undefined);
      return before === undefined ? undefined : Math.max(0, Math.round(value - before));
    };
    const { cpu, memory, disk, atMs } = sample.usage;
    const ofPods: [Pod, Measurement][] = sample.pods.map(({ pod, sandbox, cpuNs, containers }) => [
      pod,
      {
        cpuMs: increaseOf(`cpu ${sandbox.id}`, cpuNs / 1e6, sandbox.createdAtMs),
        memoryBytes: containers.reduce((sum, { usage }) => sum + (usage.memory.workingSetBytes ?? 0), 0),
      },
    ]);
    let nodeRestarts = 0;
    for (const pod of pods) {
      const { containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
      const statuses = [...initContainerStatuses, ...containerStatuses];
      const count = statuses.reduce((sum, each) => sum + (each.restartCount ?? 0), 0);
      // The timestamp is rounded down to a second.
      const restarts =
        increaseOf(`restarts ${pod.metadata.uid}`, count, (parseTime(pod.metadata.creationTimestamp) ?? 0) + 1_000) ??
        statuses.filter((each) => hasRestartedSince(each, this.#previousMs)).length;
      if (restarts) ofPods.push([pod, { restarts }]);
      nodeRestarts += restarts;
    }
    const node: Measurement = {
      cpuMs: increaseOf("cpu", cpu.totalNs / 1e6, -Infinity),
      memoryBytes: memory.workingSetBytes,
      storageBytes: disk.usedBytes,
      restarts: nodeRestarts,
    };
    this.#previous = counters;
    this.#previousMs = atMs;
    return { node, pods: ofPods };
  }
}

/** Detects a restart without an earlier count to compare with, as after a reboot. */
const hasRestartedSince = ({ restartCount = 0, state }: ContainerStatus, sinceMs: number): boolean =>
  restartCount > 0 && (parseTime(state?.running?.startedAt) ?? 0) + 1_000 > sinceMs;
