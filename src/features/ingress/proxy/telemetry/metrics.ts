/** Request metrics per Ingress or route. No label comes from the client, so clients cannot inflate cardinality. */
import {
  type MetricFamily,
  formatMetricFamily,
  formatHistograms,
  formatLabels,
  Histogram,
} from "#lib/metrics/index.ts";
import type { ClientLimits } from "#lib/http/index.ts";
import { latencyBucketOf, type RouteTraffic } from "../../api/route-traffic.ts";
import type { RequestRecord } from "./recorded-stream.ts";

const boundsSeconds = [0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 60];

const noTraffic = () => ({ requests: 0, errors: 0, latency: {} as Record<number, number> });

class Series {
  readonly labels: string;
  readonly byStatus = new Map<number, number>();
  readonly durations = new Histogram(boundsSeconds);
  receivedBytes = 0;
  sentBytes = 0;
  readonly route: Pick<RouteTraffic, "kind" | "namespace" | "name">;
  /** Since the last call of `takeTraffic`. */
  recent = noTraffic();

  /** `owner` is a string such as `Ingress shop/web`, or empty for unrouted requests. */
  constructor(owner: string) {
    const [kind = "", namespace = "", name = ""] = owner.split(/[ /]/);
    this.route = { kind, namespace, name };
    this.labels = formatLabels(this.route);
  }
}

export class IngressMetrics {
  readonly #series = new Map<string, Series>();

  add({ owner = "", status, receivedBytes, sentBytes, durationMs }: RequestRecord): void {
    let series = this.#series.get(owner);
    if (series === undefined) this.#series.set(owner, (series = new Series(owner)));
    series.byStatus.set(status, (series.byStatus.get(status) ?? 0) + 1);
    series.receivedBytes += receivedBytes;
    series.sentBytes += sentBytes;
    const { recent } = series;
    recent.requests++;
    if (status >= 500) recent.errors++;
    // WebSocket durations are up to the user and would skew the histogram.
    if (status === 101) return;
    series.durations.add(durationMs / 1000);
    const bucket = latencyBucketOf(durationMs);
    recent.latency[bucket] = (recent.latency[bucket] ?? 0) + 1;
  }

  /** Returns the traffic since the previous call, for the routes that had any. */
  takeTraffic(): readonly RouteTraffic[] {
    const traffic: RouteTraffic[] = [];
    for (const [owner, series] of this.#series) {
      if (owner === "" || series.recent.requests === 0) continue;
      traffic.push({ ...series.route, ...series.recent });
      series.recent = noTraffic();
    }
    return traffic;
  }

  /** Removes the series of deleted objects. */
  keep(owners: ReadonlySet<string>): void {
    for (const owner of this.#series.keys()) if (owner !== "" && !owners.has(owner)) this.#series.delete(owner);
  }

  /** Returns the Prometheus text format. */
  format({ connections, heldBytes, terminated }: ClientLimits["usage"]): string {
    const all = [...this.#series.values()];
    const each = (key: "receivedBytes" | "sentBytes") => all.map((own) => ({ labels: own.labels, value: own[key] }));
    const one = (value: number) => [{ labels: "", value }];
    const requests = all.flatMap(({ labels, byStatus }) =>
      [...byStatus].map(([status, value]) => ({ labels: `${labels},code="${status}"`, value })),
    );
    return [
      formatMetricFamily(family("kubun_ingress_requests_total", "counter", "Requests by response code"), requests),
      formatHistograms(
        family("kubun_ingress_request_duration_seconds", "histogram", "Time until the end of the response"),
        all.map(({ labels, durations }) => ({ labels, histogram: durations })),
      ),
      formatMetricFamily(
        family("kubun_ingress_received_bytes_total", "counter", "Request body bytes received"),
        each("receivedBytes"),
      ),
      formatMetricFamily(
        family("kubun_ingress_sent_bytes_total", "counter", "Response body bytes sent"),
        each("sentBytes"),
      ),
      formatMetricFamily(family("kubun_ingress_connections", "gauge", "Open client connections"), one(connections)),
      formatMetricFamily(
        family("kubun_ingress_connection_memory_bytes", "gauge", "Memory held by client connections"),
        one(heldBytes),
      ),
      formatMetricFamily(
        family("kubun_ingress_shed_connections_total", "counter", "Connections closed because a limit was exceeded"),
        one(terminated),
      ),
    ].join("");
  }
}

const family = (name: string, type: MetricFamily["type"], help: string): MetricFamily => ({ name, type, help });
