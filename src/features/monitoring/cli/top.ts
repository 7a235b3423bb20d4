/** `agent top`: kubectl's command, extended with the metrics history. */
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, parseDuration, UsageError, withProgress } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { showCurrentUsage, topFlags } from "#cli/commands/index.ts";
import { escapeControls, formatBinaryBytes, formatDuration } from "#lib/base/index.ts";
import { type MetricName, type MetricsHistory, metricsHistoryPath } from "../api/index.ts";

const syntax = defineCommand("top [nodes|pods|volumes|routes] [name]", "show CPU, memory, disk usage and requests")
  .option(
    "--since <duration>",
    "show this period, up to 168h, with pods grouped by workload (default for volumes and routes: 1h)",
  )
  .with(topFlags)
  .examples("agent top", "agent top pods -A --since 24h", "agent top routes -n shop");

export const topCommand = syntax.runs("non-destructive", top);

type Values = readonly (number | null)[];
type Column = readonly [heading: string, metric: MetricName, format: (values: Values) => string];

const measured = (values: Values) => values.filter((each) => each !== null);
const total = (values: Values) => measured(values).reduce((sum, each) => sum + each, 0);
const peak = (values: Values) => Math.max(0, ...measured(values));

const course = (heading: string, metric: MetricName, format: (value: number) => string): readonly Column[] => [
  [heading, metric, sparkline],
  ["MAX", metric, (values) => format(peak(values))],
];
const perSecond = (rate: number) => `${Number(rate.toPrecision(2))}/s`;
const usageColumns = [
  ...course("CPU", "cpuCores", (cores) => `${Math.ceil(cores * 1000)}m`),
  ...course("MEMORY", "memoryBytes", formatBinaryBytes),
];

interface View {
  readonly names: readonly string[];
  /** Workloads can be of any kind. */
  readonly kinds?: readonly string[];
  readonly columns: readonly Column[];
}

const nodes: View = {
  names: ["nodes", "node", "no"],
  kinds: ["Node"],
  columns: [...usageColumns, ...course("DISK", "storageBytes", formatBinaryBytes)],
};
const pods: View = {
  names: ["pods", "pod", "po"],
  columns: [...usageColumns, ["RESTARTS", "restarts", (values) => String(total(values))]],
};
const volumes: View = {
  names: ["volumes", "volume", "pvc"],
  kinds: ["PersistentVolumeClaim"],
  columns: course("USED", "storageBytes", formatBinaryBytes),
};
const routes: View = {
  names: ["routes", "route"],
  kinds: ["Ingress", "HTTPRoute", "GRPCRoute"],
  columns: [
    ...course("REQUESTS", "requestsPerSecond", perSecond),
    ...course("5XX", "errorsPerSecond", perSecond),
    ...course("P95 LATENCY", "latencyP95Seconds", (seconds) => `${Math.ceil(seconds * 1000)}ms`),
  ],
};

const sparklineWidth = 24;

async function top(
  io: Io,
  given: string | undefined,
  name: string | undefined,
  options: OptionsOf<typeof syntax>,
): Promise<void> {
  const view = [nodes, pods, volumes, routes].find(({ names }) => names.includes(given ?? "nodes"));
  if (view === undefined) throw new UsageError(`top shows nodes, pods, volumes or routes, not ${given}`);
  if (options.since === undefined && (view === nodes || view === pods))
    return showCurrentUsage(io, given, name, options);
  if (name || options.selector || options.containers || options.sortBy)
    throw new UsageError("a name, -l, --containers and --sort-by apply only to the current usage of nodes and pods");
  const sinceMs = Math.max(0, io.clock.now() - parseDuration(options.since ?? "1h"));
  const session = await openSession(io, options);
  const namespace = view === nodes || options.allNamespaces ? undefined : session.namespace;
  const path = metricsHistoryPath({
    namespace,
    sinceMs,
    objects: view.kinds,
    points: isDataFormat(options.output) ? undefined : sparklineWidth,
  });
  const history = await withProgress(
    io,
    "reading metrics",
    async () => (await (await session.client.raw(path)).json()) as MetricsHistory,
  );
  for (const { node, reason } of history.unavailable)
    io.error(`The history of node ${node} is missing: ${escapeControls(reason)}\n`);
  const series = history.series.filter(
    (each) => (view === nodes || each.namespace) && view.columns.some(([, metric]) => each.values[metric]),
  );
  if (isDataFormat(options.output)) return io.out(formatData({ ...history, series }, options.output));
  if (series.length === 0) return io.error(`No ${view.names[0]} have been measured in this period.\n`);
  const hasNamespaces = view !== nodes && namespace === undefined;
  const rows = series.map(({ object, values, ...each }) => [
    ...(hasNamespaces ? [each.namespace!] : []),
    object.replace(/^\w+\//, (kind) => (view.kinds?.length === 1 ? "" : kind.toLowerCase())),
    ...view.columns.map(([, metric, format]) => (values[metric] ? format(values[metric]) : "-")),
  ]);
  io.out(
    formatTable([...(hasNamespaces ? ["NAMESPACE"] : []), "NAME", ...view.columns.map(([heading]) => heading)], rows, {
      showHead: options.headers,
    }),
  );
  io.error(`Each bar covers ${formatDuration(history.stepMs)}, and the last one is the present.\n`);
}

const bars = "▁▂▃▄▅▆▇█";

/** Draws one bar for each value, from zero to the largest one, and a gap for null. */
export function sparkline(values: Values): string {
  const largest = peak(values) || 1;
  return values.map((each) => (each === null ? " " : bars[Math.ceil((each / largest) * (bars.length - 1))])).join("");
}
