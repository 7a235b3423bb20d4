/** Wraps a runtime to count and time its calls, with upstream's metric names. */
import type { Runtime } from "#node/runtime/index.ts";
import type { Clock } from "#lib/base/index.ts";
import {
  type MetricFamily,
  formatMetricFamily,
  formatHistograms,
  formatLabels,
  Histogram,
  type MetricSample,
} from "#lib/metrics/index.ts";

const operations = {
  runSandbox: "run_podsandbox",
  stopSandbox: "stop_podsandbox",
  removeSandbox: "remove_podsandbox",
  listSandboxes: "list_podsandbox",
  createContainer: "create_container",
  startContainer: "start_container",
  updateContainerResources: "update_container",
  updateSandboxResources: "update_podsandbox_resources",
  stopContainer: "stop_container",
  removeContainer: "remove_container",
  listContainers: "list_containers",
  exec: "exec",
  attach: "attach",
  dial: "port_forward",
} as const satisfies Partial<Record<keyof Runtime, string>>;

type Operation = (typeof operations)[keyof typeof operations];

const boundsSeconds = [
  0.005, 0.0125, 0.03125, 0.078125, 0.1953125, 0.48828125, 1.220703125, 3.0517578125, 7.62939453125,
];

class Operations extends Histogram {
  errors = 0;
}

export interface InstrumentedRuntime {
  readonly runtime: Runtime;
  formatMetrics(): string;
}

export function instrumentRuntime(runtime: Runtime, clock: Clock): InstrumentedRuntime {
  const all = new Map<Operation, Operations>();
  const measured = (method: (...parameters: unknown[]) => Promise<unknown>, operation: Operation) => {
    const own = new Operations(boundsSeconds);
    all.set(operation, own);
    return async (...parameters: unknown[]) => {
      const startMs = clock.monotonicMs();
      try {
        return await method.apply(runtime, parameters);
      } catch (error) {
        own.errors++;
        throw error;
      } finally {
        own.add((clock.monotonicMs() - startMs) / 1000);
      }
    };
  };
  const methods = new Map<string | symbol, unknown>(
    Object.entries(operations).map(([name, operation]) => [
      name,
      measured(runtime[name as "exec"] as never, operation),
    ]),
  );
  const proxy = new Proxy(runtime, {
    get(target, name) {
      const known = methods.get(name);
      if (known !== undefined) return known;
      const value: unknown = Reflect.get(target, name, target);
      // Bind methods, because private fields are not reachable through a proxy.
      const own = typeof value === "function" ? value.bind(target) : value;
      if (typeof value === "function") methods.set(name, own);
      return own;
    },
  });
  return { runtime: proxy, formatMetrics: () => format(all) };
}

const family = (name: string, type: MetricFamily["type"], help: string): MetricFamily => ({
  name: `kubelet_runtime_operations${name}`,
  type,
  help,
});
const durations = family("_duration_seconds", "histogram", "Duration of runtime operations");

function format(all: ReadonlyMap<Operation, Operations>): string {
  const used = [...all].filter(([, { count }]) => count > 0);
  const labeled = used.map(([name, own]) => ({ labels: formatLabels({ operation_type: name }), own }));
  const values = (of: (own: Operations) => number): readonly MetricSample[] =>
    labeled.map(({ labels, own }) => ({ labels, value: of(own) }));
  return [
    formatMetricFamily(
      family("_total", "counter", "Runtime operations"),
      values(({ count }) => count),
    ),
    formatMetricFamily(
      family("_errors_total", "counter", "Failed runtime operations"),
      values((each) => each.errors),
    ),
    formatHistograms(
      durations,
      labeled.map(({ labels, own }) => ({ labels, histogram: own })),
    ),
  ].join("");
}
