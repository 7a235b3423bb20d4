/** The metrics of clients and of work queues, under the names that client-go gives them. */
import type { Clock } from "#lib/base/index.ts";
import { exponentialBounds, formatLabels, type Histogram, latencyBounds, Registry } from "#lib/metrics/index.ts";

/** All clients of one component share an instance. */
export class RequestMetrics {
  readonly #clock: Clock;
  readonly #registry = new Registry();
  readonly #requests = this.#registry.counter("rest_client_requests_total", "Requests to the API by their response");
  readonly #durations = this.#registry.histograms(
    "rest_client_request_duration_seconds",
    "Time until the response of the API begins",
    latencyBounds,
  );
  /** Each write of a controller is counted, so labels are formatted only for a report. */
  readonly #byMethod = new Map<string, { readonly seconds: Histogram; readonly codes: Map<number, number> }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call the returned function once for each request that begins now. The code is 0 if there is no response. */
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
export interface QueueMeasures {
  adds: number;
  retries: number;
  depth: number;
  readonly waitSeconds: Histogram;
  readonly workSeconds: Histogram;
}

const queueBounds = exponentialBounds({ first: 0.0001, factor: 10, count: 7 });

/** A queue that starts again under its name goes on with the same counts. */
export class QueueMetrics {
  readonly #registry = new Registry();
  readonly #adds = this.#registry.counter("workqueue_adds_total", "Keys that were put into the queue");
  readonly #retries = this.#registry.counter("workqueue_retries_total", "Keys that are tried again after an error");
  readonly #depths = this.#registry.gauge("workqueue_depth", "Keys that wait for a worker");
  readonly #waits = this.#registry.histograms(
    "workqueue_queue_duration_seconds",
    "Time for which a key waits for a worker",
    queueBounds,
  );
  readonly #works = this.#registry.histograms("workqueue_work_duration_seconds", "Time of work on a key", queueBounds);
  readonly #byLabels = new Map<string, QueueMeasures>();

  of(name: string): QueueMeasures {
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
