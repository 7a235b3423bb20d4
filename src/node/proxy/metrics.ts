/** Service proxy metrics, with the same names as in kube-proxy. */
import { exponentialBuckets, Registry } from "#lib/metrics/index.ts";

const bounds = exponentialBuckets({ first: 0.001, factor: 2, count: 17 });

export class ProxyMetrics {
  readonly #registry = new Registry();
  readonly syncSeconds = this.#registry.histograms(
    "kubeproxy_sync_proxy_rules_duration_seconds",
    "Time to plan and apply a rule change",
    bounds,
  )();
  /**
   * kube-proxy measures from a timestamp that the controller writes to the EndpointSlice. kubun's slices have no such
   * timestamp.
   */
  readonly programmingSeconds = this.#registry.histograms(
    "kubeproxy_network_programming_duration_seconds",
    "Time from a change arriving at the node until its rules are applied",
    bounds,
  )();
  readonly lastSync = this.#registry.gauge(
    "kubeproxy_sync_proxy_rules_last_timestamp_seconds",
    "Time of the last rule change, in seconds since the Unix epoch",
  );

  format(): string {
    return this.#registry.format();
  }
}
