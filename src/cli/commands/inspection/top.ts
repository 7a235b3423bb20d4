/** `agent top`: current or recent CPU and memory usage of nodes or pods. */
import { resourceReferences } from "#api/client/index.ts";
import { isConditionTrue, keyOf, type KubeList, parseKey, parseQuantity, parseTime } from "#api/index.ts";
import type { NodeMetrics, PodMetrics } from "#api/types/metrics.v1beta1.ts";
import { parseDuration } from "../../arguments/duration.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { formatData, isDataFormat } from "../../output/format.ts";
import { formatTable } from "../../output/table.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

const syntax = defineCommand("top [nodes|pods]", "show CPU and memory usage")
  .option("-A, --all-namespaces", "show pods in all namespaces")
  .option("--since <duration>", "show usage over this period, up to 6h")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent top", "agent top pods -A --since 1h");

type Options = OptionsOf<typeof syntax>;

export const topCommand = syntax.runs(top);

/** Unix time in milliseconds, CPU cores, and memory in bytes. */
type Point = readonly [number, number, number];

interface Period {
  readonly sinceMs: number;
  readonly nowMs: number;
}

/** Keyed by node name, or by `namespace/name` for pods. */
type Usages = Map<string, readonly Point[]>;

/** Undefined selects nodes. A string selects the pods of this namespace, or of all if it is empty. */
type Scope = string | undefined;

const chartColumns = 20;

async function top(io: Io, given: string | undefined, options: Options): Promise<void> {
  const kind = given ?? "nodes";
  const isOfPods = ["pods", "pod", "po"].includes(kind);
  if (!isOfPods && !["nodes", "node", "no"].includes(kind))
    throw new UsageError(`top shows nodes or pods, not ${kind}`);
  const nowMs = io.clock.now();
  const sinceMs = options.since === undefined ? undefined : nowMs - parseDuration(options.since);
  const session = await openSession(io, options);
  const scope = isOfPods ? (options.allNamespaces ? "" : session.namespace) : undefined;
  const usages = await withProgress(io, "reading metrics", () =>
    sinceMs === undefined ? usageNow(session, scope) : usageSince(io, session, scope, sinceMs),
  );
  const rows = [...usages].sort(([a], [b]) => (a < b ? -1 : 1));
  if (isDataFormat(options.output)) return io.out(formatData(rows.map(dataOf), options.output));
  if (rows.length === 0)
    return io.error(`No ${isOfPods ? "pod" : "node"} has been measured${sinceMs ? " in this time" : ""}.\n`);
  const nameOf = (key: string): string => (scope ? parseKey(key).name : key);
  if (sinceMs === undefined) {
    return io.out(
      formatTable(
        ["NAME", "CPU", "MEMORY"],
        rows.map(([key, [now]]) => [nameOf(key), cores(now![1]), bytes(now![2])]),
      ),
    );
  }
  const cells = rows.map(([key, points]) => [
    nameOf(key),
    ...course(points, 1, { sinceMs, nowMs }),
    ...course(points, 2, { sinceMs, nowMs }),
  ]);
  io.out(formatTable(["NAME", "CPU", "MEAN", "MAX", "MEMORY", "MEAN", "MAX"], cells));
}

async function usageNow({ client }: Session, scope: Scope): Promise<Usages> {
  const path = scope === undefined ? "nodes" : scope === "" ? "pods" : `namespaces/${scope}/pods`;
  const response = await client.raw(`/apis/metrics.k8s.io/v1beta1/${path}`);
  const { items } = (await response.json()) as KubeList<NodeMetrics | PodMetrics>;
  return new Map(
    items.map((each) => {
      const parts = "containers" in each ? each.containers : [each];
      const total = (name: string) =>
        parts.reduce((sum, { usage }) => sum + Number(parseQuantity(usage[name] ?? 0).nanos) / 1e9, 0);
      return [keyOf(each), [[parseTime(each.timestamp) ?? 0, total("cpu"), total("memory")]]];
    }),
  );
}

/** Each kubelet keeps its own node's history. Nodes that do not respond are skipped with a warning. */
async function usageSince(io: Io, { client }: Session, scope: Scope, sinceMs: number): Promise<Usages> {
  const usages: Usages = new Map();
  const { items } = await client.list(resourceReferences.nodes);
  for (const { metadata, status } of items) {
    try {
      if (!isConditionTrue(status?.conditions, "Ready")) throw new Error("it is not ready");
      const response = await client.raw(`/api/v1/nodes/${metadata.name}/proxy/stats/history?since=${sinceMs}`);
      const { node, pods } = (await response.json()) as { node: Point[]; pods: Record<string, Point[]> };
      for (const [key, points] of scope === undefined ? [[metadata.name!, node] as const] : Object.entries(pods)) {
        if (points.length === 0 || (scope && parseKey(key).namespace !== scope)) continue;
        // A pod of a StatefulSet may have been on several nodes.
        usages.set(
          key,
          [...(usages.get(key) ?? []), ...points].sort(([a], [b]) => a - b),
        );
      }
    } catch (error) {
      io.error(`Skipping node ${metadata.name}: ${(error as Error).message}\n`);
    }
  }
  return usages;
}

/** Returns the sparkline, the mean and the maximum. Each bar shows the peak of its interval. */
function course(points: readonly Point[], field: 1 | 2, { sinceMs, nowMs }: Period): readonly string[] {
  const columnMs = Math.max(60_000, (nowMs - sinceMs) / chartColumns);
  const columns = Array<number | undefined>(Math.ceil((nowMs - sinceMs) / columnMs)).fill(undefined);
  for (const point of points) {
    const at = Math.min(columns.length - 1, Math.floor((point[0] - sinceMs) / columnMs));
    columns[at] = Math.max(columns[at] ?? 0, point[field]);
  }
  const values = points.map((each) => each[field]);
  const mean = values.reduce((sum, each) => sum + each) / values.length;
  return [sparkline(columns), ...[mean, Math.max(...values)].map(field === 1 ? cores : bytes)];
}

const cores = (count: number): string => `${Math.ceil(count * 1000)}m`;
const bytes = (count: number): string => `${Math.round(count / 2 ** 20)}Mi`;

const dataOf = ([name, points]: readonly [string, readonly Point[]]) => ({
  name,
  usage: points.map(([atMs, cpuCores, memoryBytes]) => ({ time: new Date(atMs).toISOString(), cpuCores, memoryBytes })),
});

const bars = "▁▂▃▄▅▆▇█";

/** Draws one bar for each value, from zero to the largest one, and a gap for `undefined`. */
export function sparkline(values: readonly (number | undefined)[]): string {
  const top = Math.max(...values.map((each) => each ?? 0)) || 1;
  return values.map((each) => (each === undefined ? " " : bars[Math.ceil((each / top) * (bars.length - 1))])).join("");
}
