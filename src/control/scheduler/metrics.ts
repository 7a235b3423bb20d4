/** Scheduler metrics, named as upstream. One instance can be reused by successive schedulers. */
import { exponentialBuckets, formatLabels, Registry } from "#lib/metrics/index.ts";
import type { QueuedPod, SchedulingQueue } from "./queue/scheduling-queue.ts";

const bounds = exponentialBuckets({ first: 0.0001, factor: 4, count: 13 });

export class SchedulerMetrics {
  /** The running scheduler's queue. */
  queue: SchedulingQueue | undefined;
  readonly #registry = new Registry();
  readonly #attemptSeconds = this.#registry.histograms(
    "scheduler_scheduling_attempt_duration_seconds",
    "Duration of a scheduling attempt, including binding",
    bounds,
  );
  readonly #attempts = {
    scheduled: this.#attemptSeconds(formatLabels({ result: "scheduled" })),
    unschedulable: this.#attemptSeconds(formatLabels({ result: "unschedulable" })),
    error: this.#attemptSeconds(formatLabels({ result: "error" })),
  };
  readonly #podSeconds = this.#registry.histograms(
    "scheduler_pod_scheduling_sli_duration_seconds",
    "Time from a pod's first scheduling attempt to its binding",
    bounds,
  )();
  readonly decisionSeconds = this.#registry.histograms(
    "scheduler_scheduling_algorithm_duration_seconds",
    "Time spent choosing a node",
    bounds,
  )();
  readonly volumeSeconds = this.#registry.histograms(
    "scheduler_volume_scheduling_duration_seconds",
    "Time spent binding a scheduled pod's volumes",
    bounds,
  )();

  attemptEnded(result: "scheduled" | "unschedulable" | "error", pod: QueuedPod, nowMs: number): void {
    this.#attempts[result].add((nowMs - pod.attemptAtMs) / 1000);
    if (result === "scheduled") this.#podSeconds.add((nowMs - pod.firstAttemptAtMs) / 1000);
  }

  format(): string {
    const current = new Registry();
    const attempts = current.counter("scheduler_schedule_attempts_total", "Scheduling attempts, by result");
    for (const [result, { count }] of Object.entries(this.#attempts)) attempts.set(count, formatLabels({ result }));
    const pending = current.gauge("scheduler_pending_pods", "Pods waiting to be scheduled, by queue");
    for (const [queue, size] of Object.entries(this.queue?.sizes ?? {})) pending.set(size, formatLabels({ queue }));
    return this.#registry.format() + current.format();
  }
}
