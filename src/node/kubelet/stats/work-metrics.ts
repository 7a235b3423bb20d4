/** Counts and times the work of the kubelet's parts, under upstream's names. */
import type { Pod, PodStatus, Volume } from "#api/types/core.v1.ts";
import type { Clock } from "#lib/base/index.ts";
import { formatLabels, latencyBounds, Registry } from "#lib/metrics/index.ts";

/** Upstream's alert for slow pods compares with 60 seconds, so there must be bounds above that. */
const bounds = [...latencyBounds, 120, 300, 600];

export class WorkMetrics {
  readonly #clock: Clock;
  readonly #registry = new Registry();
  readonly #starts = this.#durations("kubelet_pod_start_duration_seconds", "Time from a new pod until it runs")();
  readonly #passes = this.#durations("kubelet_pod_worker_duration_seconds", "Time of a step of the worker of a pod");
  readonly #lists = this.#durations("kubelet_pleg_relist_duration_seconds", "Time of a listing of the runtime")();
  readonly #listIntervals = this.#durations(
    "kubelet_pleg_relist_interval_seconds",
    "Time between two listings of the runtime, which follow its changes",
  )();
  readonly #mounts = this.#durations("storage_operation_duration_seconds", "Time of an operation on a volume");
  readonly #mountErrors = this.#registry.counter("storage_operation_errors_total", "Failed operations on volumes");
  readonly #evictions = this.#registry.counter("kubelet_evictions", "Pods that were evicted for a shortage");
  #listedAtMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The returned function takes each status of the pod. A pod that an earlier kubelet has admitted is not measured. */
  followStart(pod: Pod): (status: PodStatus) => void {
    const elapsed = this.#stopwatch();
    let isPending = pod.status?.startTime === undefined;
    return ({ phase }) => {
      if (!isPending || (phase !== "Running" && phase !== "Succeeded")) return;
      isPending = false;
      this.#starts.add(elapsed());
    };
  }

  /** `sync` is a pass, and `create` the start of a sandbox. Call the returned function at the end. */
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

  /** A count of 0 makes the series. Without it, a rate would miss the first eviction. */
  countEvictions(signal: string, count: number): void {
    this.#evictions.add(count, formatLabels({ eviction_signal: signal }));
  }

  format(): string {
    return this.#registry.format();
  }

  #durations(name: string, help: string) {
    return this.#registry.histograms(name, help, bounds);
  }

  /** The returned function says how many seconds have passed. */
  #stopwatch(): () => number {
    const startMs = this.#clock.monotonicMs();
    return () => (this.#clock.monotonicMs() - startMs) / 1000;
  }
}
