/** Evicts pods that exceed their ephemeral storage limits. Pods without such limits are not measured. */
import type { Cancel, World } from "#lib/base/index.ts";
import { type EvictablePod, hardEvictionGraceSeconds } from "./eviction-manager.ts";
import type { MeasurePodUsage } from "./measure-pod.ts";
import { isCriticalPod } from "./ranking.ts";
import { exceededStorageLimit, hasStorageLimit } from "./storage-limits.ts";

export interface StorageLimitMonitorOptions {
  readonly world: World;
  readonly measurePod: MeasurePodUsage;
  readonly pods: () => readonly EvictablePod[];
}

const periodMinMs = 10_000;
const periodMaxMs = 60_000;
/** Ratio of idle time to measuring time, so that idle pods cost at most 0.2% of a core. */
const pauseFactor = 500;
/** A measurement pauses this long after every 4 ms of work. */
const pauseMs = 16;
const workPart = 0.2;

export class StorageLimitMonitor {
  readonly #options: StorageLimitMonitorOptions;
  #cancel: Cancel = () => undefined;
  #isStopped = false;
  /** When each pod may be measured again, by UID. Infinite during a measurement. */
  readonly #dueAtMs = new Map<string, number>();

  constructor(options: StorageLimitMonitorOptions) {
    this.#options = options;
  }

  start(): void {
    this.#continueIn(periodMinMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #continueIn(delayMs: number): void {
    if (!this.#isStopped) this.#cancel = this.#options.world.clock.after(delayMs, () => this.#checkAll());
  }

  /** Waits for no measurement, so that a slow one delays only its own pod. */
  #checkAll(): void {
    const { clock } = this.#options.world;
    const startMs = clock.monotonicMs();
    for (const [uid, atMs] of this.#dueAtMs) if (atMs <= startMs) this.#dueAtMs.delete(uid);
    for (const each of this.#options.pods()) {
      const uid = each.pod.metadata.uid;
      if (this.#dueAtMs.has(uid) || !hasStorageLimit(each.pod) || isCriticalPod(each.pod)) continue;
      this.#dueAtMs.set(uid, Number.POSITIVE_INFINITY);
      void this.#check(each).then(() => {
        const workMs = (clock.monotonicMs() - startMs) * workPart;
        this.#dueAtMs.set(uid, clock.monotonicMs() + Math.min(periodMaxMs - periodMinMs, workMs * pauseFactor));
      });
    }
    this.#continueIn(periodMinMs);
  }

  async #check({ pod, evict }: EvictablePod): Promise<void> {
    const { measurePod, world } = this.#options;
    const evictFor = (message: string) =>
      void evict({ message, graceSeconds: hardEvictionGraceSeconds, isDisruption: false });
    try {
      const message = exceededStorageLimit(pod, await measurePod(pod, { type: "disks", pauseMs }));
      if (message !== undefined && !this.#isStopped) evictFor(message);
    } catch (error) {
      // Otherwise, a pod could lift its limit by making the measurement fail.
      if (error instanceof RangeError)
        return evictFor(`Pod ephemeral local storage cannot be limited: ${error.message}. `);
      const { name, namespace } = pod.metadata;
      world.log.warn("failed to measure a pod's ephemeral storage", { pod: name, namespace, error });
    }
  }
}
