/**
 * metrics.k8s.io: current resource usage of nodes and pods, for `kubectl top` and autoscalers. An APIService for the
 * group, such as metrics-server's, replaces it (`aggregation/`).
 */
import {
  defineResource,
  formatTime,
  groupVersion,
  type KubeObject,
  nameColumn,
  notFound,
  textColumn,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { NodeMetrics, PodMetrics } from "#api/types/metrics.v1beta1.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import { SelectionPredicate } from "../cache/selection.ts";
import { listCacheEntries } from "../handlers/read/list.ts";
import type { ResourceRequest } from "../handlers/request.ts";
import { derivedListResponse, derivedResponse } from "../handlers/response/responses.ts";
import { resourceName } from "../registry/keys.ts";
import { type NodeUsage, podKey, type MetricsUsage } from "./samples.ts";

const group = { group: "metrics.k8s.io", version: "v1beta1", verbs: ["get", "list"] } as const;

const columns = <T extends NodeMetrics | PodMetrics>(usagesOf: (object: T) => readonly Record<string, string>[]) => [
  nameColumn,
  textColumn<T>("cpu", "CPU, in billionths of a core", (object) => `${sumOf(usagesOf(object), "cpu")}n`),
  textColumn<T>("memory", "Working set", (object) => `${sumOf(usagesOf(object), "memory")}Ki`),
  textColumn<T>("Window", "Time over which CPU is averaged", ({ window }) => window),
];

const sumOf = (usages: readonly Record<string, string>[], resource: string): number =>
  usages.reduce((sum, usage) => sum + Number.parseInt(usage[resource]!, 10), 0);

export const nodeMetrics = defineResource<NodeMetrics>({
  ...group,
  kind: "NodeMetrics",
  plural: "nodes",
  namespaced: false,
  columns: columns<NodeMetrics>(({ usage }) => [usage]),
});

export const podMetrics = defineResource<PodMetrics>({
  ...group,
  kind: "PodMetrics",
  plural: "pods",
  namespaced: true,
  columns: columns<PodMetrics>(({ containers }) => containers.map(({ usage }) => usage)),
});

/** Selectors apply to the nodes and pods themselves. Those without a measurement are omitted. */
export async function readMetrics(request: ResourceRequest): Promise<Response> {
  const { parts, context, definition, info } = request;
  const { versions, registry, limits, eventLoop } = parts;
  const measured = versions.find({ group: "", version: "v1", resource: definition.plural })!;
  if (info.verb === "get") {
    const found = await registry.find(measured, info);
    const [metrics] = found ? await metricsOf(request, [registry.decode(measured, found)]) : [];
    if (metrics === undefined) throw notFound(resourceName(definition), info.name);
    return derivedResponse(context, definition, metrics);
  }
  const parameters = context.url.searchParams;
  const selection = new SelectionPredicate({ ...info, definition: measured, versions, parameters });
  const { entries, metadata } = await listCacheEntries({
    ...parts,
    selection,
    parameters,
    pageKeys: limits.listPageKeys,
  });
  const objects: DeepReadonly<KubeObject>[] = [];
  const pause = eventLoop.pauses();
  for (const entry of entries) {
    const pausing = pause(entry.value.length);
    if (pausing !== undefined) await pausing;
    objects.push(versions.read(measured, entry));
  }
  return derivedListResponse(context, definition, await metricsOf(request, objects), metadata);
}

async function metricsOf(
  { parts, definition }: ResourceRequest,
  objects: readonly DeepReadonly<KubeObject>[],
): Promise<readonly KubeObject[]> {
  const isOfNodes = definition === nodeMetrics;
  const names = isOfNodes
    ? objects.map(({ metadata }) => metadata.name!)
    : (objects as readonly Pod[]).flatMap(({ spec }) => spec?.nodeName ?? []);
  const usages = await parts.usage.of(new Set(names));
  const head = { kind: definition.kind, apiVersion: groupVersion(definition) };
  return objects.flatMap((object) => {
    const metrics = isOfNodes ? metricsOfNode(object as Node, usages) : metricsOfPod(object as Pod, usages);
    return metrics === undefined ? [] : [{ ...head, ...metrics }];
  });
}

type Usages = ReadonlyMap<string, NodeUsage>;

function metricsOfNode(node: Node, usages: Usages): NodeMetrics | undefined {
  const usage = usages.get(node.metadata.name)?.node;
  return usage && { ...headOf(node, usage), usage: amountsOf(usage) };
}

function metricsOfPod(pod: Pod, usages: Usages): PodMetrics | undefined {
  const { namespace = "", name = "" } = pod.metadata;
  const containers = usages.get(pod.spec?.nodeName ?? "")?.pods.get(podKey(namespace, name));
  const [first] = containers?.values() ?? [];
  if (containers === undefined || first === undefined) return undefined;
  return {
    ...headOf(pod, first),
    containers: [...containers].map(([container, usage]) => ({ name: container, usage: amountsOf(usage) })),
  };
}

function headOf({ metadata }: KubeObject, { atMs, windowMs }: MetricsUsage) {
  const { name, namespace, labels } = metadata;
  const timestamp = formatTime(atMs);
  return {
    metadata: { name, ...(namespace && { namespace }), ...(labels && { labels }), creationTimestamp: timestamp },
    timestamp,
    window: `${windowMs / 1000}s`,
  } as Pick<NodeMetrics, "metadata" | "timestamp" | "window">;
}

const amountsOf = ({ cpuCores, memoryBytes }: MetricsUsage) => ({
  cpu: `${Math.ceil(cpuCores * 1e9)}n`,
  memory: `${Math.ceil(memoryBytes / 1024)}Ki`,
});
