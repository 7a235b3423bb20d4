/** `/healthz`, and its metrics at `/metrics/slis`. The checks pass whenever the kubelet responds at all. */
import { formatMetricFamily, formatLabels } from "#lib/metrics/index.ts";

const names = ["ping", "log", "syncloop"] as const;

export class HealthChecks {
  #runs = 0;

  /** Runs the check `name`, or all checks if it is omitted. Returns undefined for an unknown check. */
  run({ name, isVerbose = false }: { readonly name?: string; readonly isVerbose?: boolean } = {}): string | undefined {
    if (name !== undefined && !(names as readonly string[]).includes(name)) return undefined;
    this.#runs++;
    return isVerbose ? `${names.map((each) => `[+]${each} ok\n`).join("")}healthz check passed\n` : "ok";
  }

  formatMetrics(): string {
    this.run();
    const series = (labels: Readonly<Record<string, string>>, value: number) =>
      names.map((name) => ({ labels: formatLabels({ name, ...labels, type: "healthz" }), value }));
    return [
      formatMetricFamily(
        { name: "kubernetes_healthcheck", type: "gauge", help: "1 if the check succeeds" },
        series({}, 1),
      ),
      formatMetricFamily(
        { name: "kubernetes_healthchecks_total", type: "counter", help: "Health check results" },
        series({ status: "success" }, this.#runs),
      ),
    ].join("");
  }
}
