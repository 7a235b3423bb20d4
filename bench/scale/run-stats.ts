/** Collects what all nodes see. */
import { quantile } from "#lab/bench/statistics.ts";

type Kind = "reads" | "writes" | "heartbeats" | "podStarts";

const noTimes = (): Record<Kind, number[]> => ({ reads: [], writes: [], heartbeats: [], podStarts: [] });
/** Stands for the infinite latency of a failed request, because JSON has no Infinity. */
const failureMs = 60_000;

export class ScaleRunStats {
  openWatches = 0;
  runningPods = 0;
  stoppedPods = 0;
  nextAddress = 0;
  /** Undefined outside the measurement, so that the setup does not fill memory. */
  #timesMs: ReturnType<typeof noTimes> | undefined;
  /** Counts failed requests by HTTP status. 0 stands for a failed connection. */
  #failures: Record<number, number> = {};

  answered(kind: Kind, ms: number): void {
    this.#timesMs?.[kind].push(Math.min(ms, failureMs));
  }

  failed(kind: Kind, status: number): void {
    this.answered(kind, failureMs);
    this.#failures[status] = (this.#failures[status] ?? 0) + 1;
  }

  /** A creation timestamp is rounded down to a second, so the latency is overestimated by up to a second. */
  podStarted(createdMs: number): void {
    this.runningPods++;
    this.answered("podStarts", Date.now() - createdMs);
  }

  podStopped(): void {
    this.runningPods--;
    this.stoppedPods++;
  }

  /** Returns the latencies that the nodes observe while `work` runs. */
  async measure(work: () => Promise<void>) {
    const timesMs = (this.#timesMs = noTimes());
    const failures = (this.#failures = {});
    const startMs = performance.now();
    await work();
    this.#timesMs = undefined;
    const p99 = (kind: Kind) => (timesMs[kind].length > 0 ? Math.round(quantile(timesMs[kind], 0.99)) : undefined);
    return {
      podsPerSecond: Math.round((timesMs.podStarts.length * 1000) / (performance.now() - startMs)),
      writeP99Ms: p99("writes") ?? failureMs,
      readP99Ms: p99("reads") ?? failureMs,
      podStartP99Ms: p99("podStarts") ?? failureMs,
      heartbeatP99Ms: p99("heartbeats"),
      failures: { ...failures },
    };
  }
}
