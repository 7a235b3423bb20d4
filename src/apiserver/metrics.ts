/** The API server's metrics in Prometheus text format. Metrics that exist upstream have the same name. */
import type { ResourceDefinition } from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import {
  type FindNativeHistogram,
  formatLabels,
  Histogram,
  latencyBuckets,
  NativeHistogram,
  Registry,
} from "#lib/metrics/index.ts";
import type { RequestInfo, ResourceRequestInfo } from "./request-info.ts";

/** `failed open` means that the call failed and the webhook has `failurePolicy: Ignore`. */
export interface WebhookCallResult {
  readonly name: string;
  readonly type: "admit" | "validating";
  readonly operation: string;
  readonly result: "allowed" | "rejected" | "failed open";
  readonly durationMs: number;
}

/** Upstream's alerts use thresholds of one day and one week. */
const lifetimeBounds = [0, 1, 6, 24, 48, 96, 168, 720, 2160, 4320, 8640].map((hours) => hours * 3600);
const durationsName = "apiserver_request_duration_seconds";
const seriesMax = 2_000;

/** Shared by all watches of a resource. */
interface WatchCounter {
  readonly labels: string;
  readonly onEnd: (reason: string) => void;
}

export class ApiServerMetrics {
  readonly #isServed: (info: ResourceRequestInfo) => boolean;
  readonly #registry = new Registry();
  readonly #requests = this.#registry.counter("apiserver_request_total", "Number of requests, by response code");
  readonly #durations = this.#registry.histogram<NativeHistogram>(durationsName, "Response latency in seconds");
  /**
   * Upstream's alert rules and dashboards read this metric. In kubun it has the same values as `#durations`, whereas
   * upstream excludes time spent in webhooks and queues.
   */
  readonly #sliDurations = this.#registry.histogram(
    "apiserver_request_sli_duration_seconds",
    "Response latency in seconds",
  );
  readonly #webhookDurations = this.#registry.histogram(
    "apiserver_admission_webhook_admission_duration_seconds",
    "Admission webhook latency in seconds",
  );
  readonly #failedOpen = this.#registry.counter(
    "apiserver_admission_webhook_fail_open_count",
    "Number of failed admission webhook calls that were ignored",
  );
  readonly #inFlightGauge = this.#registry.gauge("apiserver_current_inflight_requests", "Number of requests in flight");
  readonly #panics = this.#registry.counter(
    "apiserver_request_panics_total",
    "Requests that failed with an unexpected error",
  );
  readonly #watches = this.#registry.gauge("apiserver_registered_watchers", "Open watches of a resource");
  readonly #watchCounters = new WeakMap<ResourceDefinition, WatchCounter>();
  readonly #watchEnds = this.#registry.counter(
    "apiserver_terminated_watchers_total",
    "Number of terminated watches, by reason",
  );
  readonly #terminations = this.#registry.counter(
    "apiserver_request_terminations_total",
    "Number of requests that the server terminated to protect itself",
  );
  readonly certificateSeconds = this.#registry.histograms(
    "apiserver_client_certificate_expiration_seconds",
    "Remaining lifetime of the client certificate of a request",
    lifetimeBounds,
  )();
  #inFlight = 0;
  #onIdle: (() => void) | undefined;

  /** `isServed` reports whether the resource and subresource exist, since clients can name arbitrary ones. */
  constructor(isServed: (info: ResourceRequestInfo) => boolean) {
    this.#isServed = isServed;
    this.#panics.set(0);
    for (const code of [429, 504]) this.#terminations.set(0, `code="${code}"`);
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** Calls `callback` once, when no request is in flight. */
  whenIdle(callback: () => void): void {
    if (this.#inFlight === 0) callback();
    else this.#onIdle = callback;
  }

  /** Call the returned function once, when the response is ready. */
  requestStarted(): (info: RequestInfo | undefined, code: number, durationMs: number) => void {
    this.#inFlight++;
    return (info, code, durationMs) => {
      this.#inFlight--;
      if (this.#inFlight === 0) this.#onIdle?.();
      const isResource = info?.type === "resource" && (code < 400 || this.#isServed(info)) && hasShortNames(info);
      const own = requestLabels(info, isResource);
      const { series } = this.#durations;
      const labels = series.has(own) || series.size < seriesMax ? own : requestLabels(info, false);
      series.getOrInsertComputed(labels, newNativeHistogram).add(durationMs / 1000);
      this.#requests.add(1, `${labels},code="${code}"`);
    };
  }

  /** Call the returned function once, with the reason, when the watch is over. */
  watchStarted(definition: ResourceDefinition): (why: string) => void {
    const { labels, onEnd } = this.#watchCounters.getOrInsertComputed(definition, () => this.#counterOf(definition));
    this.#watches.add(1, labels);
    return onEnd;
  }

  #counterOf({ group, version, plural: resource }: ResourceDefinition): WatchCounter {
    const labels = formatLabels({ group, version, resource });
    const onEnd = (reason: string): void => {
      this.#watches.add(-1, labels);
      this.#watchEnds.add(1, formatLabels({ reason }));
    };
    return { labels, onEnd };
  }

  webhookCalled({ name, type, operation, result, durationMs }: WebhookCallResult): void {
    const labels = formatLabels({ name, type, operation, rejected: String(result === "rejected") });
    const { series } = this.#webhookDurations;
    // Series are never removed, even those of deleted webhooks.
    if (!series.has(labels) && series.size >= seriesMax) return;
    series.getOrInsertComputed(labels, newHistogram).add(durationMs / 1000);
    if (result === "failed open") this.#failedOpen.add(1, formatLabels({ name, type }));
  }

  /** 429 means that the request got no seat, and 504 that it timed out. */
  terminated(code: 429 | 504): void {
    this.#terminations.add(1, `code="${code}"`);
  }

  readonly findNative: FindNativeHistogram = (family, labels) =>
    family === durationsName ? this.#durations.series.get(labels) : undefined;

  panicked(): void {
    this.#panics.add(1);
  }

  /** Prometheus' text format. */
  format(): string {
    this.#inFlightGauge.set(this.#inFlight);
    for (const [labels, histogram] of this.#durations.series) this.#sliDurations.series.set(labels, histogram);
    return this.#registry.format();
  }
}

const newHistogram = (): Histogram => new Histogram(latencyBuckets);
const newNativeHistogram = (): NativeHistogram => new NativeHistogram(latencyBuckets);

const verbs = lookupTable<string>({
  create: "POST",
  delete: "DELETE",
  deletecollection: "DELETECOLLECTION",
  get: "GET",
  list: "LIST",
  patch: "PATCH",
  post: "POST",
  put: "PUT",
  update: "PUT",
  watch: "WATCH",
});

/**
 * Reports whether the names are short enough for metric labels. Clients control these names, and an extension server
 * may respond to any path with 200.
 */
const hasShortNames = ({ group, version, resource, subresource }: ResourceRequestInfo): boolean =>
  group.length + version.length + resource.length + subresource.length <= 512;

const plainNames = /^[\w.-]*$/;
const connecting: ReadonlySet<string> = new Set(["attach", "exec", "portforward", "proxy"]);

/** Labels never include object names, and all non-resource paths share one series per verb. */
function requestLabels(info: RequestInfo | undefined, isResource: boolean): string {
  const verb = verbs[info?.verb ?? ""] ?? "OTHER";
  const component = `component="apiserver"`;
  if (info?.type !== "resource" || !isResource) {
    return `${component},verb="${verb}",group="",version="",resource="",subresource="",scope=""`;
  }
  const { group, version, resource, subresource, name, namespace } = info;
  const scope = name !== "" || info.verb === "create" ? "resource" : namespace === "" ? "cluster" : "namespace";
  // Fast path for plain names, because this runs for every write in a batch.
  const of = plainNames.test(group + version + resource + subresource)
    ? `group="${group}",version="${version}",resource="${resource}",subresource="${subresource}",scope="${scope}"`
    : formatLabels({ group, version, resource, subresource, scope });
  return `${component},verb="${connecting.has(subresource) ? "CONNECT" : verb}",${of}`;
}
