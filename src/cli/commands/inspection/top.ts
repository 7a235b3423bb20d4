/** `kubectl top`: the current CPU and memory usage of nodes or pods. The monitoring feature adds the history. */
import { keyOf, type KubeList, parseKey, parseQuantity } from "#api/index.ts";
import type { NodeMetrics, PodMetrics } from "#api/types/metrics.v1beta1.ts";
import { compare } from "#lib/base/index.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { formatData, isDataFormat } from "../../output/format.ts";
import { formatTable } from "../../output/table.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

const syntax = defineCommand("top [nodes|pods]", "show CPU and memory usage")
  .option("-A, --all-namespaces", "show pods in all namespaces")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent top", "agent top pods -A");

export const topCommand = syntax.runs(showCurrentUsage);

export async function showCurrentUsage(
  io: Io,
  given: string | undefined,
  options: OptionsOf<typeof syntax>,
): Promise<void> {
  const kind = given ?? "nodes";
  const isOfPods = ["pods", "pod", "po"].includes(kind);
  if (!isOfPods && !["nodes", "node", "no"].includes(kind))
    throw new UsageError(`top shows nodes or pods, not ${kind}`);
  const { client, namespace } = await openSession(io, options);
  const path = !isOfPods ? "nodes" : options.allNamespaces ? "pods" : `namespaces/${namespace}/pods`;
  const response = await withProgress(io, "reading metrics", () => client.raw(`/apis/metrics.k8s.io/v1beta1/${path}`));
  const { items } = (await response.json()) as KubeList<NodeMetrics | PodMetrics>;
  const usages = items.map(usageOf).sort((a, b) => compare(a.name, b.name));
  if (isDataFormat(options.output)) return io.out(formatData(usages, options.output));
  if (usages.length === 0) return io.error(`No ${isOfPods ? "pod" : "node"} has been measured.\n`);
  const rows = usages.map(({ name, cpuCores, memoryBytes }) => [
    options.allNamespaces ? name : parseKey(name).name,
    `${Math.ceil(cpuCores * 1000)}m`,
    `${Math.round(memoryBytes / 2 ** 20)}Mi`,
  ]);
  io.out(formatTable(["NAME", "CPU", "MEMORY"], rows));
}

function usageOf(metrics: NodeMetrics | PodMetrics) {
  const parts = "containers" in metrics ? metrics.containers : [metrics];
  const total = (name: string) =>
    parts.reduce((sum, { usage }) => sum + Number(parseQuantity(usage[name] ?? 0).nanos) / 1e9, 0);
  return { name: keyOf(metrics), time: metrics.timestamp, cpuCores: total("cpu"), memoryBytes: total("memory") };
}
