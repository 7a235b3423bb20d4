/**
 * Keeps the node from running out of memory, disk space, inodes and PIDs. When `pressure.ts` reports a threshold as
 * due, the manager first reclaims unused resources, and then evicts one pod at a time in the order of `ranking.ts`.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/eviction
 */
import { dirname } from "node:path/posix";
import { type ComponentProblem, FailureTracker } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Cancel, sleep, type World, coalescedDelayMs } from "#lib/base/index.ts";
import type { NodeStats, Runtime } from "#node/runtime/index.ts";
import type { KubeletEvents } from "../events.ts";
import { diskWarningOf } from "./disk-warning.ts";
import type { MeasurePodUsage, PodUsageQuery } from "./measure-pod.ts";
import {
  pressureConditionOf,
  thresholdDeficitOf,
  isPressureRelieved,
  nextPressureState,
  noPressure,
  type NodePressureState,
  type PressurePolicy,
} from "./pressure.ts";
import { type EvictionCandidate, evictionMessage, rankForEviction } from "./ranking.ts";
import { isMemorySignal, type Threshold } from "./thresholds.ts";
import { signalResourceOf, type StarvedResource } from "./usage.ts";
import { type DiskReading, findSuspects, hasChanged, isEvictionFutile, type VolumeUsage } from "./volume-pressure.ts";

export interface EvictionPolicy extends PressurePolicy {
  /** Maximum termination grace period for a pod evicted by a soft threshold. */
  readonly podGraceSecondsMax: number;
}

export interface Eviction {
  readonly message: string;
  readonly graceSeconds: number;
  /**
   * True if node pressure caused the eviction, rather than one of the pod's own limits. Controllers then do not count
   * the eviction as a pod failure.
   */
  readonly isDisruption: boolean;
}

export interface EvictablePod {
  readonly pod: Pod;
  /** Resolves when the pod's containers have stopped. */
  readonly evict: (eviction: Eviction) => Promise<void>;
}

export interface EvictionManagerOptions {
  readonly world: World;
  readonly runtime: Pick<Runtime, "nodeStats" | "usage">;
  readonly events: KubeletEvents;
  /** The kubelet's state directory, whose file system is `nodefs`. */
  readonly directory: string;
  readonly policy: EvictionPolicy;
  readonly measurePod: MeasurePodUsage;
  /** Measures the local volumes, in bounded time. */
  readonly measureVolumes?: () => Promise<readonly VolumeUsage[]>;
  /** Returns the pods that may have running containers. */
  readonly pods: () => readonly EvictablePod[];
  /** Frees the disk space of terminal pods, and of pods that are being evicted. */
  readonly reclaimPods: () => Promise<void>;
  readonly reclaimImages: () => Promise<void>;
  /** Frees what extensions keep on `nodefs`. It comes last, because unlike images it cannot be fetched again. */
  readonly reclaimRetainedData?: (isRelieved: () => Promise<boolean>) => Promise<void>;
  /** Frees the files of stopped containers on `imagefs`. Only an eviction is worse. */
  readonly reclaimKeptFiles?: (isRelieved: () => Promise<boolean>) => Promise<void>;
  readonly onConditionsChanged: () => void;
  readonly onEviction?: (signal: Threshold["signal"]) => void;
}

/** Polling is cheap: reading the node's stats takes less than 0.1 ms. */
const observePeriodMs = 2_000;
/** Retry delay if nothing could be reclaimed or evicted. */
const attemptPeriodMs = 10_000;
/** A pod whose measurement takes longer counts as unmeasurable, and is evicted first. */
const measureMsMax = 30_000;
/** How long to wait for an evicted pod to terminate, as upstream. */
export const evictionTimeoutMs = 30_000;
/** Time for a killed process's memory to show up as available. */
const afterKillMs = 1_000;
/** Maximum total delay of an eviction when containers are OOM-killed repeatedly. */
const afterKillMsMax = 6_000;
/** Grace period for evictions caused by a hard threshold. */
export const hardEvictionGraceSeconds = 1;

export class EvictionManager {
  readonly #options: EvictionManagerOptions;
  readonly #checkFailure: FailureTracker;
  readonly #reliefFailure: FailureTracker;
  #pressure: NodePressureState = noPressure;
  #cancel: Cancel = () => undefined;
  #isStopped = false;
  #isRelievingDisks = false;
  #stats: NodeStats | undefined;
  /** By signal: the last reading that led to no eviction, because volumes cause the shortage. */
  readonly #sparedAt = new Map<Threshold["signal"], DiskReading>();
  #oomKillSeenAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: EvictionManagerOptions) {
    this.#options = options;
    this.#checkFailure = new FailureTracker(options.world.clock, "check node pressure");
    this.#reliefFailure = new FailureTracker(options.world.clock, "relieve disk pressure");
  }

  get conditions(): NodePressureState["conditions"] {
    return this.#pressure.conditions;
  }

  /** A failure of eviction itself, or a warning until the `DiskPressure` condition takes over. */
  get problem(): ComponentProblem | undefined {
    const { policy, directory } = this.#options;
    const failure = this.#checkFailure.problem ?? this.#reliefFailure.problem;
    if (failure) return failure;
    if (this.#stats === undefined || this.conditions.has("DiskPressure")) return undefined;
    return diskWarningOf(policy.thresholds, this.#stats, dirname(directory));
  }

  /** `conditions` is up to date once this resolves. */
  async start(): Promise<void> {
    await this.#observe();
    this.#continueIn(observePeriodMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #continueIn(delayMs: number): void {
    const { clock } = this.#options.world;
    if (!this.#isStopped) this.#cancel = clock.after(coalescedDelayMs(clock, delayMs), () => void this.#run());
  }

  async #run(): Promise<void> {
    let delayMs = attemptPeriodMs;
    try {
      delayMs = await this.#checkFailure.track(this.#synchronize());
    } catch (error) {
      this.#options.world.log.error("failed to check node pressure", { error });
    }
    this.#continueIn(delayMs);
  }

  /** Returns the delay until the next call. */
  async #synchronize(): Promise<number> {
    const stats = await this.#observe();
    if (!this.#isRelievingDisks) void this.#relieveDisks(stats);
    const threshold = this.#pressure.due.find((each) => !isOfDisk(each));
    return threshold ? this.#relieve(threshold, stats) : observePeriodMs;
  }

  /** Runs beside the main loop, because disks are slow and a shortage of memory cannot wait. */
  async #relieveDisks(stats: NodeStats): Promise<void> {
    const { clock, log } = this.#options.world;
    this.#isRelievingDisks = true;
    try {
      for (let latest = stats; !this.#isStopped; latest = await this.#observe()) {
        const threshold = this.#pressure.due.find(isOfDisk);
        if (!threshold) {
          this.#sparedAt.clear();
          return this.#reliefFailure.clear();
        }
        const spared = this.#sparedAt.get(threshold.signal);
        if (spared && !hasChanged(spared, latest.supplies[threshold.signal]!.available)) return;
        await sleep(clock, await this.#reliefFailure.track(this.#relieve(threshold, latest)));
        if (this.#isStopped) return;
      }
    } catch (error) {
      log.error("failed to relieve disk pressure", { error });
      await sleep(clock, attemptPeriodMs);
    } finally {
      this.#isRelievingDisks = false;
    }
  }

  /** Returns the delay until the next attempt. */
  async #relieve(threshold: Threshold, stats: NodeStats): Promise<number> {
    const { events, policy, runtime, reclaimPods, reclaimImages, reclaimRetainedData, directory } = this.#options;
    const { signal } = threshold;
    events.node("Warning", "EvictionThresholdMet", `Attempting to reclaim ${signalResourceOf(signal)}`);
    if (isOfDisk(threshold)) {
      await reclaimPods();
      if (signal.startsWith("imagefs") || !stats.hasDedicatedImageFs) await reclaimImages();
      const hasSpace = async () =>
        thresholdDeficitOf(threshold, (await runtime.nodeStats(directory)).supplies, "withReclaim") <= 0;
      if (signal.startsWith("nodefs") || !stats.hasDedicatedImageFs) await reclaimRetainedData?.(hasSpace);
      if (signal.startsWith("imagefs") || !stats.hasDedicatedImageFs) await this.#options.reclaimKeptFiles?.(hasSpace);
      const { supplies } = await runtime.nodeStats(directory);
      if (isPressureRelieved(policy, supplies)) return observePeriodMs;
    }
    return this.#evictOne(threshold, stats);
  }

  async #observe(): Promise<NodeStats> {
    const { world, runtime, policy, directory, onConditionsChanged } = this.#options;
    const stats = await runtime.nodeStats(directory);
    if (stats.oomKills !== (this.#stats?.oomKills ?? stats.oomKills)) this.#oomKillSeenAtMs = world.clock.monotonicMs();
    this.#stats = stats;
    const before = this.conditions;
    this.#pressure = nextPressureState(policy, this.#pressure, stats.supplies, world.clock.monotonicMs());
    if (!isEqual(before, this.conditions)) {
      world.log.warn("node pressure changed", { conditions: [...this.conditions].join(", ") || "none" });
      onConditionsChanged();
    }
    return stats;
  }

  /** Returns the delay until the next attempt. */
  async #evictOne(threshold: Threshold, { hasDedicatedImageFs }: NodeStats): Promise<number> {
    const { world, pods, policy } = this.#options;
    const what = await this.#whatToMeasure(threshold);
    const candidates = await Promise.all(
      pods().map(async ({ pod, evict }) => ({ pod, evict, usage: await this.#usageOf(pod, what) })),
    );
    // Re-check the pressure. If the pod that caused the pressure exited before the pods were measured, an innocent pod
    // now ranks first.
    if (what.type === "disks") await this.#options.reclaimPods();
    const { supplies } = await this.#observe();
    if (this.#isStopped || !this.#pressure.due.includes(threshold)) return observePeriodMs;
    const deficit = thresholdDeficitOf(threshold, supplies, "withReclaim");
    const shortage = { signal: threshold.signal, hasDedicatedImageFs, deficit };
    const mayBeOfVolumes = isOfDisk(threshold) && (threshold.signal.startsWith("nodefs") || !hasDedicatedImageFs);
    const ranked = rankForEviction(candidates, shortage);
    const [first] = mayBeOfVolumes
      ? await this.#suspectsAmong(ranked, shortage, supplies[threshold.signal]!.available)
      : ranked;
    if (!first) return ranked.length > 0 ? observePeriodMs : attemptPeriodMs;
    const isMemory = isMemorySignal(threshold.signal);
    if (isMemory && this.#waitsForFreedMemory(threshold)) return afterKillMs;
    const message = evictionMessage(first, threshold, supplies);
    const graceSeconds = threshold.gracePeriodMs === 0 ? hardEvictionGraceSeconds : policy.podGraceSecondsMax;
    const { name, namespace } = first.pod.metadata;
    world.log.warn("evicting a pod", { pod: name, namespace, message });
    this.#options.onEviction?.(threshold.signal);
    const ended = first.evict({ message, graceSeconds, isDisruption: true });
    await Promise.race([ended, sleep(world.clock, evictionTimeoutMs + graceSeconds * 1000)]);
    return isMemory ? afterKillMs : 0;
  }

  async #suspectsAmong<T extends EvictionCandidate>(
    ranked: readonly T[],
    shortage: Required<StarvedResource>,
    available: number,
  ): Promise<readonly T[]> {
    if (ranked.length === 0 || !isEvictionFutile(ranked, shortage, available)) return ranked;
    const namespaces = new Set(ranked.map(({ pod }) => pod.metadata.namespace));
    const reading = { available, namespaces, volumes: (await this.#options.measureVolumes?.()) ?? [] };
    const suspects = findSuspects(ranked, shortage, reading, this.#sparedAt.get(shortage.signal));
    if (suspects.length === 0) this.#sparedAt.set(shortage.signal, reading);
    // Without a culprit, see whether one eviction has stopped the growth.
    else if (suspects === ranked) this.#sparedAt.delete(shortage.signal);
    return suspects;
  }

  #waitsForFreedMemory(threshold: Threshold): boolean {
    const nowMs = this.#options.world.clock.monotonicMs();
    const dueMs = nowMs - this.#pressure.since.get(threshold)! - threshold.gracePeriodMs;
    return nowMs - this.#oomKillSeenAtMs < afterKillMs && dueMs < afterKillMsMax;
  }

  async #whatToMeasure({ signal }: Threshold): Promise<PodUsageQuery> {
    if (!isMemorySignal(signal) && signal !== "pid.available")
      return { type: "disks", pauseMs: 1, isUnderPressure: true };
    const used = await this.#options.runtime.usage();
    return { type: "memoryAndProcesses", running: new Map(used.flatMap(({ containers }) => [...containers])) };
  }

  async #usageOf(pod: Pod, what: PodUsageQuery): Promise<EvictionCandidate["usage"]> {
    const { measurePod, world } = this.#options;
    const timeout = Promise.withResolvers<never>();
    const cancel = world.clock.after(measureMsMax, () => timeout.reject(new Error("the measurement timed out")));
    try {
      return await Promise.race([measurePod(pod, what), timeout.promise]);
    } catch (error) {
      world.log.warn("failed to measure a pod's usage", {
        pod: pod.metadata.name,
        namespace: pod.metadata.namespace,
        error,
      });
      return undefined;
    } finally {
      cancel();
    }
  }
}

const isOfDisk = ({ signal }: Threshold): boolean => pressureConditionOf(signal) === "DiskPressure";

const isEqual = <T>(a: ReadonlySet<T>, b: ReadonlySet<T>): boolean =>
  a.size === b.size && [...a].every((x) => b.has(x));
