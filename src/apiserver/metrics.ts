/** The metrics of the API server as Prometheus text. Where upstream has the same metric, the name is the same. */
import type { ResourceDefinition } from "#api/index.ts";
import {
  type FindNative,
  formatLabels,
  Histogram,
  latencyBounds,
  NativeHistogram,
  Registry,
} from "#lib/metrics/index.ts";
import type { RequestInfo, ResourceRequestInfo } from "./request-info.ts";

/** `failed open` means that the call has failed, and the webhook has `failurePolicy: Ignore`. */
export interface WebhookCallResult {
  readonly name: string;
  readonly type: "admit" | "validating";
  readonly operation: string;
  readonly result: "allowed" | "rejected" | "failed open";
  readonly durationMs: number;
}

/** Upstream's alerts compare with a day and with a week. */
const lifetimeBounds = [0, 1, 6, 24, 48, 96, 168, 720, 2160, 4320, 8640].map((hours) => hours * 3600);
const durationsName = "apiserver_request_duration_seconds";
const seriesMax = 2_000;

export class Metrics {
  readonly #isServed: (info: ResourceRequestInfo) => boolean;
  readonly #registry = new Registry();
  readonly #requests = this.#registry.counter("apiserver_request_total", "Requests by their response");
  readonly #durations = this.#registry.histogram<NativeHistogram>(durationsName, "Time until the response");
  /** Rules and dashboards read this family. Here it has the same series; upstream leaves out webhooks and queues. */
  readonly #sliDurations = this.#registry.histogram(
    "apiserver_request_sli_duration_seconds",
    "Time until the response",
  );
  readonly #webhookDurations = this.#registry.histogram(
    "apiserver_admission_webhook_admission_duration_seconds",
    "Duration of the calls of an admission webhook",
  );
  readonly #failedOpen = this.#registry.counter(
    "apiserver_admission_webhook_fail_open_count",
    "Failed calls of an admission webhook that were ignored",
  );
  readonly #inFlightGauge = this.#registry.gauge(
    "apiserver_current_inflight_requests",
    "Requests that have no response yet",
  );
  readonly #panics = this.#registry.counter(
    "apiserver_request_panics_total",
    "Requests that failed with an unexpected error",
  );
  readonly #watches = this.#registry.gauge("apiserver_registered_watchers", "Open watches of a resource");
  readonly #watchEnds = this.#registry.counter(
    "apiserver_terminated_watchers_total",
    "Watches that have ended, by the reason",
  );
  readonly #terminations = this.#registry.counter(
    "apiserver_request_terminations_total",
    "Requests that the server has ended to protect itself",
  );
  readonly certificateSeconds = this.#registry.histograms(
    "apiserver_client_certificate_expiration_seconds",
    "Remaining lifetime of the client certificate of a request",
    lifetimeBounds,
  )();
  #inFlight = 0;
  #onIdle: (() => void) | undefined;

  /** `isServed` says whether the resource and subresource exist. Clients can name any others. */
  constructor(isServed: (info: ResourceRequestInfo) => boolean) {
    this.#isServed = isServed;
    this.#panics.set(0);
    for (const code of [429, 504]) this.#terminations.set(0, `code="${code}"`);
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** Calls back once, when no request is in flight. */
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
    const { group, version, plural: resource } = definition;
    const labels = formatLabels({ group, version, resource });
    this.#watches.add(1, labels);
    return (reason) => {
      this.#watches.add(-1, labels);
      this.#watchEnds.add(1, formatLabels({ reason }));
    };
  }

  webhookCalled({ name, type, operation, result, durationMs }: WebhookCallResult): void {
    const labels = formatLabels({ name, type, operation, rejected: String(result === "rejected") });
    const { series } = this.#webhookDurations;
    // Series are never removed, also not those of webhooks that are gone.
    if (!series.has(labels) && series.size >= seriesMax) return;
    series.getOrInsertComputed(labels, newHistogram).add(durationMs / 1000);
    if (result === "failed open") this.#failedOpen.add(1, formatLabels({ name, type }));
  }

  /** With 429, the request has found no seat. With 504, its time is over. */
  terminated(code: 429 | 504): void {
    this.#terminations.add(1, `code="${code}"`);
  }

  readonly findNative: FindNative = (family, labels) =>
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

const newHistogram = (): Histogram => new Histogram(latencyBounds);
const newNativeHistogram = (): NativeHistogram => new NativeHistogram(latencyBounds);

const verbs: Readonly<Record<string, string>> = {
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
};

/** An extension server may answer any path with 200. */
const hasShortNames = ({ group, version, resource, subresource }: ResourceRequestInfo): boolean =>
  group.length + version.length + resource.length + subresource.length <= 512;

const plainNames = /^[\w.-]*$/;
const connecting: ReadonlySet<string> = new Set(["attach", "exec", "portforward", "proxy"]);

/** Labels have no object names, and all paths that are not resources share one series for each verb. */
function requestLabels(info: RequestInfo | undefined, isResource: boolean): string {
  const verb = verbs[info?.verb ?? ""] ?? "OTHER";
  const component = `component="apiserver"`;
  if (info?.type !== "resource" || !isResource) {
    return `${component},verb="${verb}",group="",version="",resource="",subresource="",scope=""`;
  }
  const { group, version, resource, subresource, name, namespace } = info;
  const scope = name !== "" || info.verb === "create" ? "resource" : namespace === "" ? "cluster" : "namespace";
  // Each write of a batch passes here, so plain names take the short way.
  const of = plainNames.test(group + version + resource + subresource)
    ? `group="${group}",version="${version}",resource="${resource}",subresource="${subresource}",scope="${scope}"`
    : formatLabels({ group, version, resource, subresource, scope });
  return `${component},verb="${connecting.has(subresource) ? "CONNECT" : verb}",${of}`;
}
