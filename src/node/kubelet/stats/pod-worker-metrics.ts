/** Counts and times the kubelet's work, with upstream's metric names. */
import type { Pod, PodStatus, Volume } from "#api/types/core.v1.ts";
import type { Clock } from "#lib/base/index.ts";
import { formatLabels, latencyBuckets, Registry } from "#lib/metrics/index.ts";

/** Upstream's slow pod alert has a 60 s threshold, so there must be buckets above 60 s. */
const bounds = [...latencyBuckets, 120, 300, 600];

export class PodWorkerMetrics {
  readonly #clock: Clock;
  readonly #registry = new Registry();
  readonly #starts = this.#durations(
    "kubelet_pod_start_duration_seconds",
    "Time from seeing a new pod until it is running",
  )();
  readonly #passes = this.#durations("kubelet_pod_worker_duration_seconds", "Duration of a pod worker operation");
  readonly #lists = this.#durations("kubelet_pleg_relist_duration_seconds", "Duration of listing the runtime's pods")();
  readonly #listIntervals = this.#durations(
    "kubelet_pleg_relist_interval_seconds",
    "Time between two listings of the runtime, which are triggered by changes",
  )();
  readonly #mounts = this.#durations("storage_operation_duration_seconds", "Duration of a volume operation");
  readonly #mountErrors = this.#registry.counter("storage_operation_errors_total", "Failed volume operations");
  readonly #evictions = this.#registry.counter("kubelet_evictions", "Pods evicted because of node pressure");
  #listedAtMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a function to call with each status of the pod. Pods admitted by a previous kubelet are not measured. */
  followStart(pod: Pod): (status: PodStatus) => void {
    const elapsed = this.#stopwatch();
    let isPending = pod.status?.startTime === undefined;
    return ({ phase }) => {
      if (!isPending || (phase !== "Running" && phase !== "Succeeded")) return;
      isPending = false;
      this.#starts.add(elapsed());
    };
  }

  /** `sync` is a worker pass, and `create` a sandbox start. Call the returned function at the end. */
  beginStep(type: "sync" | "create"): () => void {
    const elapsed = this.#stopwatch();
    return () => this.#passes(`operation_type="${type}"`).add(elapsed());
  }

  /** Call the returned function at the end. */
  beginListing(): () => void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#listedAtMs !== undefined) this.#listIntervals.add((nowMs - this.#listedAtMs) / 1000);
    this.#listedAtMs = nowMs;
    const elapsed = this.#stopwatch();
    return () => this.#lists.add(elapsed());
  }

  /** Call the returned function at the end. The plugin is named after the volume's field in the pod. */
  beginMount(volume: Volume): (status: "success" | "fail-unknown") => void {
    const elapsed = this.#stopwatch();
    const plugin = Object.keys(volume).find((key) => key !== "name") ?? "none";
    const labels = { operation_name: "volume_mount", volume_plugin: plugin };
    return (status) => {
      this.#mounts(formatLabels({ ...labels, status })).add(elapsed());
      this.#mountErrors.add(Number(status !== "success"), formatLabels(labels));
    };
  }

  /** Call this with 0 to create the series. Otherwise a rate would miss the first eviction. */
  countEvictions(signal: string, count: number): void {
    this.#evictions.add(count, formatLabels({ eviction_signal: signal }));
  }

  format(): string {
    return this.#registry.format();
  }

  #durations(name: string, help: string) {
    return this.#registry.histograms(name, help, bounds);
  }

  /** Returns a function that returns the elapsed seconds. */
  #stopwatch(): () => number {
    const startMs = this.#clock.monotonicMs();
    return () => (this.#clock.monotonicMs() - startMs) / 1000;
  }
}
