/** Client and work queue metrics, named as in client-go. */
import type { Clock } from "#lib/base/index.ts";
import { exponentialBuckets, formatLabels, type Histogram, latencyBuckets, Registry } from "#lib/metrics/index.ts";

/** All clients of one component share an instance. */
export class RequestMetrics {
  readonly #clock: Clock;
  readonly #registry = new Registry();
  readonly #requests = this.#registry.counter("rest_client_requests_total", "API requests by status code and method");
  readonly #durations = this.#registry.histograms(
    "rest_client_request_duration_seconds",
    "Time until the API response headers arrive",
    latencyBuckets,
  );
  /** Every controller write is counted, so labels are formatted only at scrape time. */
  readonly #byMethod = new Map<string, { readonly seconds: Histogram; readonly codes: Map<number, number> }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Starts timing. Call the returned function once for each request that started now, with code 0 if there was no
   * response.
   */
  begin(): (method: string, code: number) => void {
    const startMs = this.#clock.monotonicMs();
    return (method, code) => {
      const { seconds, codes } = this.#byMethod.getOrInsertComputed(method, this.#newSeries);
      seconds.add((this.#clock.monotonicMs() - startMs) / 1000);
      codes.set(code, (codes.get(code) ?? 0) + 1);
    };
  }

  format(): string {
    for (const [method, { codes }] of this.#byMethod) {
      for (const [code, count] of codes) {
        this.#requests.set(count, formatLabels({ code: code === 0 ? "<error>" : String(code), method }));
      }
    }
    return this.#registry.format();
  }

  readonly #newSeries = (verb: string) => ({ seconds: this.#durations(formatLabels({ verb })), codes: new Map() });
}

/** A work queue writes these values. */
export interface WorkQueueCounters {
  adds: number;
  retries: number;
  depth: number;
  readonly waitSeconds: Histogram;
  readonly workSeconds: Histogram;
}

const queueBounds = exponentialBuckets({ first: 0.0001, factor: 10, count: 7 });

/** A queue that restarts under the same name keeps its counters. */
export class QueueMetrics {
  readonly #registry = new Registry();
  readonly #adds = this.#registry.counter("workqueue_adds_total", "Keys added to the queue");
  readonly #retries = this.#registry.counter("workqueue_retries_total", "Keys retried after an error");
  readonly #depths = this.#registry.gauge("workqueue_depth", "Keys waiting for a worker");
  readonly #waits = this.#registry.histograms(
    "workqueue_queue_duration_seconds",
    "Time a key waits in the queue",
    queueBounds,
  );
  readonly #works = this.#registry.histograms(
    "workqueue_work_duration_seconds",
    "Time spent processing a key",
    queueBounds,
  );
  readonly #byLabels = new Map<string, WorkQueueCounters>();

  of(name: string): WorkQueueCounters {
    return this.#byLabels.getOrInsertComputed(formatLabels({ name }), (labels) => ({
      adds: 0,
      retries: 0,
      depth: 0,
      waitSeconds: this.#waits(labels),
      workSeconds: this.#works(labels),
    }));
  }

  format(): string {
    for (const [labels, { adds, retries, depth }] of this.#byLabels) {
      this.#adds.set(adds, labels);
      this.#retries.set(retries, labels);
      this.#depths.set(depth, labels);
    }
    return this.#registry.format();
  }
}
