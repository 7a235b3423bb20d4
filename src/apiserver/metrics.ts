/** The metrics of the API server as Prometheus text. Where upstream has the same metric, the name is the same. */
import type { ResourceDefinition } from "#api/index.ts";
import { type Family, formatFamily, formatLabels } from "#lib/base/index.ts";
import type { RequestInfo, ResourceRequestInfo } from "./request-info.ts";

/** One value, or values by their labels. */
export type Gauges = Readonly<Record<string, number | Readonly<Record<string, number>>>>;

interface Series {
  readonly labels: string;
  count: number;
  sumSeconds: number;
  readonly buckets: number[];
}

/** `failed open`: the call has failed, and the webhook has `failurePolicy: Ignore`. */
export interface WebhookCallResult {
  readonly name: string;
  readonly type: "admit" | "validating";
  readonly operation: string;
  readonly result: "allowed" | "rejected" | "failed open";
  readonly durationMs: number;
}

/** Upstream's rules for alerts read those of 1, 5 and 30 seconds. */
const bucketBoundsSeconds = [0.005, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];
const seriesMax = 2_000;

export class Metrics {
  readonly #isServed: (info: ResourceRequestInfo) => boolean;
  readonly #durations = new Map<string, Series>();
  /** By the labels of the duration, and the code. */
  readonly #requests = new Map<string, number>();
  readonly #webhooks = new Map<string, Series>();
  readonly #failedOpen = new Map<string, number>();
  readonly #watches = new Map<string, number>();
  readonly #watchEnds = new Map<string, number>();
  #inFlight = 0;
  #panics = 0;
  #onIdle: (() => void) | undefined;

  /** `isServed`: whether the resource and subresource exist. Clients can name any others. */
  constructor(isServed: (info: ResourceRequestInfo) => boolean) {
    this.#isServed = isServed;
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
      const isResource = info?.type === "resource" && (code < 400 || this.#isServed(info));
      const own = requestLabels(info, isResource);
      const isKnown = this.#durations.has(own) || this.#durations.size < seriesMax;
      const labels = isKnown ? own : requestLabels(info, false);
      observe(this.#durations, labels, durationMs / 1000);
      const withCode = `${labels},code="${code}"`;
      this.#requests.set(withCode, (this.#requests.get(withCode) ?? 0) + 1);
    };
  }

  /** Call the returned function once, with the reason, when the watch is over. */
  watchStarted(definition: ResourceDefinition): (why: string) => void {
    const labels = `group="${definition.group}",version="${definition.version}",resource="${definition.plural}"`;
    this.#watches.set(labels, (this.#watches.get(labels) ?? 0) + 1);
    return (why) => {
      this.#watches.set(labels, this.#watches.get(labels)! - 1);
      const reason = `reason="${why}"`;
      this.#watchEnds.set(reason, (this.#watchEnds.get(reason) ?? 0) + 1);
    };
  }

  webhookCalled({ name, type, operation, result, durationMs }: WebhookCallResult): void {
    const of = `name="${name}",type="${type}"`;
    const labels = `${of},operation="${operation}",rejected="${result === "rejected"}"`;
    // Series are never removed, also not those of webhooks that are gone.
    if (!this.#webhooks.has(labels) && this.#webhooks.size >= seriesMax) return;
    observe(this.#webhooks, labels, durationMs / 1000);
    if (result === "failed open") this.#failedOpen.set(of, (this.#failedOpen.get(of) ?? 0) + 1);
  }

  panicked(): void {
    this.#panics++;
  }

  /** `gauges` come from other parts of the server. */
  render(gauges: Gauges): string {
    const durations = [...this.#durations.values()];
    const requests = [...this.#requests].map(([labels, value]) => ({ labels, value }));
    const lines = [
      formatFamily(requestTotal, requests).trimEnd(),
      ...requestSeconds.flatMap(({ name, help }) => [
        `# HELP ${name} ${help}`,
        `# TYPE ${name} histogram`,
        ...durations.flatMap((series) => histogramLines(name, series)),
      ]),
      `# TYPE ${webhookSeconds} histogram`,
      ...[...this.#webhooks.values()].flatMap((series) => histogramLines(webhookSeconds, series)),
      "# TYPE apiserver_admission_webhook_fail_open_count counter",
      ...[...this.#failedOpen].map(([of, count]) => `apiserver_admission_webhook_fail_open_count{${of}} ${count}`),
      "# TYPE apiserver_current_inflight_requests gauge",
      `apiserver_current_inflight_requests ${this.#inFlight}`,
      "# TYPE apiserver_request_panics_total counter",
      `apiserver_request_panics_total ${this.#panics}`,
      "# TYPE apiserver_registered_watchers gauge",
      ...[...this.#watches].map(([labels, count]) => `apiserver_registered_watchers{${labels}} ${count}`),
      "# TYPE apiserver_terminated_watchers_total counter",
      ...[...this.#watchEnds].map(([labels, count]) => `apiserver_terminated_watchers_total{${labels}} ${count}`),
      ...Object.entries(gauges).flatMap(gaugeLines),
    ];
    return `${lines.join("\n")}\n`;
  }
}

const webhookSeconds = "apiserver_admission_webhook_admission_duration_seconds";

function observe(all: Map<string, Series>, labels: string, seconds: number): void {
  let series = all.get(labels);
  if (series === undefined) {
    series = { labels, count: 0, sumSeconds: 0, buckets: bucketBoundsSeconds.map(() => 0) };
    all.set(labels, series);
  }
  series.count++;
  series.sumSeconds += seconds;
  for (let index = 0; index < series.buckets.length; index++) {
    if (seconds <= bucketBoundsSeconds[index]!) series.buckets[index]!++;
  }
}

function gaugeLines([name, value]: [string, Gauges[string]]): string[] {
  const type = `# TYPE ${name} ${name.endsWith("_total") ? "counter" : "gauge"}`;
  if (typeof value === "number") return [type, `${name} ${value}`];
  return [type, ...Object.entries(value).map(([labels, each]) => `${name}{${labels}} ${each}`)];
}

function histogramLines(name: string, { labels, count, sumSeconds, buckets }: Series): string[] {
  return [
    ...bucketBoundsSeconds.map((bound, index) => `${name}_bucket{${labels},le="${bound}"} ${buckets[index]}`),
    `${name}_bucket{${labels},le="+Inf"} ${count}`,
    `${name}_sum{${labels}} ${sumSeconds}`,
    `${name}_count{${labels}} ${count}`,
  ];
}

const requestTotal: Family = { name: "apiserver_request_total", type: "counter", help: "Requests by their response" };
/** Rules and dashboards read the second one. There, upstream leaves out the time in webhooks and queues. */
const requestSeconds = [
  { name: "apiserver_request_duration_seconds", help: "Time until the response" },
  { name: "apiserver_request_sli_duration_seconds", help: "Time until the response" },
] as const;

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
  const of = formatLabels({ group, version, resource, subresource, scope });
  return `${component},verb="${connecting.has(subresource) ? "CONNECT" : verb}",${of}`;
}
