/** Parses a kubelet's `/metrics/resource`, and computes the usage between two samples. Pure. */

/** Cumulative CPU time and current memory. */
interface Use {
  readonly atMs: number;
  readonly cpuSeconds: number;
  readonly memoryBytes: number;
}

export interface MetricsSample {
  /** Undefined if the kubelet could not measure it. */
  readonly node: Use | undefined;
  /** Keyed by `podKey`, then by container name. */
  readonly pods: ReadonlyMap<string, ReadonlyMap<string, ContainerUse>>;
}

/** Usage as metrics.k8s.io reports it. */
export interface MetricsUsage {
  readonly atMs: number;
  /** The window over which CPU is averaged. */
  readonly windowMs: number;
  readonly cpuCores: number;
  readonly memoryBytes: number;
}

export interface NodeUsage {
  readonly node: MetricsUsage | undefined;
  readonly pods: ReadonlyMap<string, ReadonlyMap<string, MetricsUsage>>;
}

export const podKey = (namespace: string, name: string): string => `${namespace}/${name}`;

const line =
  /^(node|container)_(cpu_usage_seconds_total|memory_working_set_bytes|start_time_seconds)(?:\{([^}\n\r\u2028\u2029]*)\})? (\S+)(?: (\d+))?$/gm;

type ContainerUse = Use & { readonly startedAtMs: number };

/** Omits entries that lack a CPU or memory measurement. */
export function parseMetricsSample(text: string): MetricsSample {
  const uses = new Map<string, Partial<Record<string, number>>>();
  for (const [, , name = "", labels = "", value, time] of text.matchAll(line)) {
    const found = uses.get(labels) ?? {};
    uses.set(labels, found);
    found[name] = Number(value);
    if (time !== undefined) found["atMs"] = Number(time);
  }
  const complete = [...uses].flatMap(([labels, found]): [string, ContainerUse][] => {
    const { atMs, cpu_usage_seconds_total: cpuSeconds, memory_working_set_bytes: memoryBytes } = found;
    if (atMs === undefined || cpuSeconds === undefined || memoryBytes === undefined) return [];
    return [[labels, { atMs, cpuSeconds, memoryBytes, startedAtMs: (found["start_time_seconds"] ?? 0) * 1000 }]];
  });
  const pods = new Map<string, Map<string, ContainerUse>>();
  for (const [labels, use] of complete) {
    const { namespace = "", pod, container = "" } = labelsOf(labels);
    // The node has no labels.
    if (pod === undefined) continue;
    const key = podKey(namespace, pod);
    pods.set(key, (pods.get(key) ?? new Map<string, ContainerUse>()).set(container, use));
  }
  return { node: complete.find(([labels]) => labels === "")?.[1], pods };
}

/** Kubernetes names contain no characters that need escaping. */
const labelsOf = (text: string): Partial<Record<string, string>> =>
  Object.fromEntries([...text.matchAll(/\b(\w+)="([^"]*)"/g)].map(([, name, value]) => [name, value]));

/** A container that started after `before` is averaged from its start. */
export function usageBetween(before: MetricsSample, now: MetricsSample): NodeUsage {
  const pods = [...now.pods].flatMap(([key, containers]) => {
    const usages = [...containers].flatMap(([name, container]) => {
      const { startedAtMs } = container;
      const old = before.pods.get(key)?.get(name);
      const isSame = old !== undefined && old.startedAtMs === startedAtMs;
      const usage = averageOf(isSame ? old : { atMs: startedAtMs, cpuSeconds: 0 }, container);
      return usage === undefined ? [] : [[name, usage] as const];
    });
    // Omit incomplete pods, whose partial sum would understate their usage.
    return usages.length === containers.size ? [[key, new Map(usages)] as const] : [];
  });
  return { node: before.node && now.node && averageOf(before.node, now.node), pods: new Map(pods) };
}

function averageOf(before: Pick<Use, "atMs" | "cpuSeconds">, now: Use): MetricsUsage | undefined {
  const windowMs = now.atMs - before.atMs;
  if (windowMs <= 0 || now.cpuSeconds < before.cpuSeconds) return undefined;
  const cpuCores = ((now.cpuSeconds - before.cpuSeconds) * 1000) / windowMs;
  return { atMs: now.atMs, windowMs, cpuCores, memoryBytes: now.memoryBytes };
}
