/** `kubectl top`: the current CPU and memory usage of nodes or pods. The monitoring feature adds the history. */
import { resourceReferences } from "#api/client/index.ts";
import { keyOf, type KubeList, parseKey, parseQuantity } from "#api/index.ts";
import type { NodeMetrics, PodMetrics } from "#api/types/metrics.v1beta1.ts";
import { compare } from "#lib/base/index.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { formatData, isDataFormat } from "../../output/format.ts";
import { formatTable } from "../../output/table.ts";
import { defineCommand, defineFlags, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

export const topFlags = defineFlags()
  .option("-A, --all-namespaces", "show all namespaces")
  .option("-l, --selector <selector>", "select nodes or pods by label")
  .option("--containers", "show each container of a pod")
  .choice("--sort-by <column>", "cpu or memory, highest first", ["cpu", "memory"])
  .option("--no-headers", "do not print column headers")
  .outputs("table", "json", "yaml")
  .kubectlConnected();

type Options = OptionsOf<typeof topFlags>;

export const topCommand = defineCommand("top [nodes|pods] [name]", "show CPU and memory usage")
  .with(topFlags)
  .examples("agent top", "agent top pods -A")
  .runs("non-destructive", showCurrentUsage);

interface Usage {
  /** `NAMESPACE/NAME` for a pod. */
  readonly name: string;
  readonly container?: string;
  readonly time: string | undefined;
  readonly cpuCores: number;
  readonly memoryBytes: number;
}

export async function showCurrentUsage(
  io: Io,
  given: string | undefined,
  name: string | undefined,
  options: Options,
): Promise<void> {
  const kind = given ?? "nodes";
  const isOfPods = ["pods", "pod", "po"].includes(kind);
  if (!isOfPods && !["nodes", "node", "no"].includes(kind))
    throw new UsageError(`top shows nodes or pods, not ${kind}`);

  const session = await openSession(io, options);
  const collection = !isOfPods ? "nodes" : options.allNamespaces ? "pods" : `namespaces/${session.namespace}/pods`;
  const selection = name
    ? `/${encodeURIComponent(name)}`
    : `?labelSelector=${encodeURIComponent(options.selector ?? "")}`;
  const response = await withProgress(io, "reading metrics", () =>
    session.client.raw(`/apis/metrics.k8s.io/v1beta1/${collection}${selection}`),
  );
  const body = (await response.json()) as KubeList<NodeMetrics | PodMetrics> | NodeMetrics | PodMetrics;

  const rank = (usage: Usage) =>
    ({ cpu: usage.cpuCores, memory: usage.memoryBytes, name: 0 })[options.sortBy ?? "name"];
  const usages = ("items" in body ? body.items : [body])
    .flatMap((metrics) => usagesOf(metrics, options))
    .sort((a, b) => rank(b) - rank(a) || compare(a.name, b.name));
  if (isDataFormat(options.output)) return io.out(formatData(usages, options.output));
  if (usages.length === 0) return io.error(`No ${isOfPods ? "pod" : "node"} has been measured.\n`);
  io.out(isOfPods ? formatPods(usages, options) : await formatNodes(session, usages, options));
}

const amountOf = (quantity: string | number = 0): number => Number(parseQuantity(quantity).nanos) / 1e9;

function usagesOf(metrics: NodeMetrics | PodMetrics, options: Options): readonly Usage[] {
  const sum = (parts: readonly Pick<NodeMetrics, "usage">[]): Usage => ({
    name: keyOf(metrics),
    time: metrics.timestamp,
    cpuCores: parts.reduce((total, { usage }) => total + amountOf(usage["cpu"]), 0),
    memoryBytes: parts.reduce((total, { usage }) => total + amountOf(usage["memory"]), 0),
  });
  if (!("containers" in metrics)) return [sum([metrics])];
  if (!options.containers) return [sum(metrics.containers)];
  return metrics.containers.map((container) => ({ ...sum([container]), container: container.name }));
}

const formatCpu = ({ cpuCores }: Usage): string => `${Math.ceil(cpuCores * 1000)}m`;
const formatMemory = ({ memoryBytes }: Usage): string => `${Math.floor(memoryBytes / 2 ** 20)}Mi`;

function formatPods(usages: readonly Usage[], { allNamespaces, containers, headers }: Options): string {
  const head = [...(allNamespaces ? ["NAMESPACE"] : []), ...(containers ? ["POD"] : []), "NAME"];
  const rows = usages.map((usage) => {
    const { namespace, name } = parseKey(usage.name);
    const names = [allNamespaces && namespace, name, usage.container].filter((each) => each !== undefined);
    return [...names, formatCpu(usage), formatMemory(usage)];
  });
  return formatTable([...head, "CPU(cores)", "MEMORY(bytes)"], rows, { showHead: headers });
}

async function formatNodes({ client }: Session, usages: readonly Usage[], { headers }: Options): Promise<string> {
  const { items } = await client.list(resourceReferences.nodes);
  const allocatable = new Map(items.map(({ metadata, status }) => [metadata.name, status?.allocatable]));
  const share = (used: number, total: number) => (total > 0 ? `${Math.floor((100 * used) / total)}%` : "<unknown>");
  const rows = usages.map((usage) => {
    const { cpu, memory } = allocatable.get(usage.name) ?? {};
    return [
      usage.name,
      formatCpu(usage),
      share(usage.cpuCores, amountOf(cpu)),
      formatMemory(usage),
      share(usage.memoryBytes, amountOf(memory)),
    ];
  });
  return formatTable(["NAME", "CPU(cores)", "CPU(%)", "MEMORY(bytes)", "MEMORY(%)"], rows, { showHead: headers });
}
