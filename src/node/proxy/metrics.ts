/** The metrics of the Service proxy, under the names that kube-proxy gives them. */
import { exponentialBounds, Registry } from "#lib/metrics/index.ts";

const bounds = exponentialBounds({ first: 0.001, factor: 2, count: 17 });

export class ProxyMetrics {
  readonly #registry = new Registry();
  readonly syncSeconds = this.#registry.histograms(
    "kubeproxy_sync_proxy_rules_duration_seconds",
    "Time of planning and applying a change of the rules",
    bounds,
  )();
  /** kube-proxy begins at a time that the controller has written into the EndpointSlice. kubun's slices have none. */
  readonly programmingSeconds = this.#registry.histograms(
    "kubeproxy_network_programming_duration_seconds",
    "Time from the arrival of a change at the node until its rules are in force",
    bounds,
  )();
  readonly lastSync = this.#registry.gauge(
    "kubeproxy_sync_proxy_rules_last_timestamp_seconds",
    "Last change of the rules, in seconds since 1970",
  );

  format(): string {
    return this.#registry.format();
  }
}
