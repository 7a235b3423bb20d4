/** Builds the network diagram: Ingress hosts route to Services, and Services to workload pods. */
import {
  keyOf,
  labelPairs,
  selectorFromLabels,
  selectorMatches,
  virtualIpAnnotation,
  workloadOfPod,
} from "#api/index.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { sortedBy } from "./filter.ts";
import { isPodCompleted, podState, type StatusTone } from "./summaries.ts";

export interface PodGroup {
  readonly id: string;
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** Never empty. */
  readonly pods: readonly Pod[];
}

/** Groups non-terminated pods by workload. */
export function podGroups(pods: readonly Pod[]): readonly PodGroup[] {
  const groups = new Map<string, PodGroup & { pods: Pod[] }>();
  for (const pod of pods) {
    if (isPodCompleted(pod)) continue;
    const { kind, name } = workloadOfPod(pod);
    const namespace = pod.metadata.namespace ?? "";
    const id = `${namespace}/${name}/${kind}`;
    if (!groups.has(id)) groups.set(id, { id, kind, namespace, name, pods: [] });
    groups.get(id)!.pods.push(pod);
  }
  return sortedBy([...groups.values()], ({ id }) => id);
}

export interface TopologyNode {
  readonly id: string;
  /** Column 0 has hosts, column 1 Services, and column 2 workloads. */
  readonly column: 0 | 1 | 2;
  readonly object: { readonly kind: string; readonly namespace: string; readonly name: string };
  readonly title: string;
  /** Paths, ports or ready pods. Undefined for a Service that does not exist. */
  readonly note: string | undefined;
  readonly tone: StatusTone;
  /** IDs of the boxes that requests are forwarded to. */
  readonly targets: readonly string[];
}

export interface NetworkObjects {
  readonly ingresses: readonly Ingress[];
  readonly services: readonly Service[];
  readonly groups: readonly PodGroup[];
}

export function topologyNodesOf({ ingresses, services, groups }: NetworkObjects): readonly TopologyNode[] {
  const byLabel = Map.groupBy(
    groups.flatMap((group) => labelsOf(group).map((pair) => ({ key: `${group.namespace} ${pair}`, group }))),
    ({ key }) => key,
  );
  const candidatesOf = ({ metadata, spec }: Service) =>
    byLabel.get(`${metadata.namespace} ${labelPairs(spec?.selector)[0]}`)?.map(({ group }) => group) ?? [];
  const hosts = ingresses.flatMap(hostBoxes);
  const routed = hosts.flatMap(({ targets }) => targets);
  const existing = withoutVirtualIps(services, routed).map((service) => serviceBox(service, candidatesOf(service)));
  const ids = new Set(existing.map(({ id }) => id));
  const missing = [...new Set(routed)].filter((id) => !ids.has(id)).map(missingBox);
  const selected = new Set(existing.flatMap(({ targets }) => targets));
  return [...hosts, ...existing, ...missing, ...groups.filter(({ id }) => selected.has(id)).map(groupBox)];
}

/** Omits the Services that only supply the cluster IP for another Service's name, unless `kept` has their `namespace/name`. */
export function withoutVirtualIps(services: readonly Service[], kept: readonly string[] = []): readonly Service[] {
  const hidden = new Set(
    services.map(({ metadata }) => `${metadata.namespace}/${metadata.annotations?.[virtualIpAnnotation] ?? ""}`),
  );
  return services.filter((service) => !hidden.has(keyOf(service)) || kept.includes(keyOf(service)));
}

const labelsOf = ({ pods }: PodGroup) => [...new Set(pods.flatMap(({ metadata }) => labelPairs(metadata.labels)))];

export interface IngressRoute {
  /** `*` matches all hosts. */
  readonly host: string;
  readonly path: string;
  readonly service: string;
  readonly port: string;
}

export function ingressRoutesOf({ spec }: Ingress): readonly IngressRoute[] {
  const rules = (spec?.rules ?? []).flatMap(({ host = "*", http }) =>
    (http?.paths ?? []).map(({ path = "/", backend }) => ({ host, path, backend })),
  );
  const fallback = spec?.defaultBackend ? [{ host: "*", path: "/", backend: spec.defaultBackend }] : [];
  return [...rules, ...fallback].flatMap(({ host, path, backend: { service } }) =>
    service ? [{ host, path, service: service.name, port: String(service.port?.number ?? service.port?.name) }] : [],
  );
}

function hostBoxes(ingress: Ingress): readonly TopologyNode[] {
  const { namespace = "", name = "" } = ingress.metadata;
  return [...Map.groupBy(ingressRoutesOf(ingress), ({ host }) => host)].map(([host, routes]) => ({
    id: `${namespace}/${name}/Ingress/${host}`,
    column: 0,
    object: { kind: "Ingress", namespace, name },
    title: host,
    note: routes.map(({ path }) => path).join("  "),
    tone: "good",
    targets: [...new Set(routes.map(({ service }) => `${namespace}/${service}`))],
  }));
}

function serviceBox(service: Service, candidates: readonly PodGroup[]): TopologyNode {
  const { namespace = "", name = "" } = service.metadata;
  const selector = selectorFromLabels(service.spec?.selector);
  const isSelected = (pod: Pod) => selectorMatches(selector, pod.metadata.labels);
  const groups = candidates.filter(({ pods }) => pods.some(isSelected));
  const isServed = groups.some(({ pods }) => pods.some((pod) => isSelected(pod) && podState(pod).tone === "good"));
  return {
    id: keyOf(service),
    column: 1,
    object: { kind: "Service", namespace, name },
    title: name,
    note: service.spec?.externalName ?? (service.spec?.ports ?? []).map(({ port }) => `:${port}`).join(" "),
    tone: selector.length === 0 ? "idle" : isServed ? "good" : "bad",
    targets: groups.map(({ id }) => id),
  };
}

function missingBox(id: string): TopologyNode {
  const [namespace = "", name = ""] = id.split("/");
  const object = { kind: "Service", namespace, name };
  return { id, column: 1, object, title: name, note: undefined, tone: "bad", targets: [] };
}

function groupBox({ id, kind, namespace, name, pods }: PodGroup): TopologyNode {
  const ready = pods.filter((pod) => podState(pod).tone === "good").length;
  const tone = ready === pods.length ? "good" : ready === 0 ? "bad" : "busy";
  const note = `${kind} ${ready}/${pods.length}`;
  return { id, column: 2, object: { kind, namespace, name }, title: name, note, tone, targets: [] };
}

export interface PositionedTopologyNode extends TopologyNode {
  readonly row: number;
}

/**
 * Lays out connected boxes side by side, starting with those that have a host. A connected component is kept only if
 * `isWanted` accepts one of its boxes.
 */
export function layOutTopology(
  boxes: readonly TopologyNode[],
  isWanted: (box: TopologyNode) => boolean,
): readonly PositionedTopologyNode[] {
  const byId = new Map(boxes.map((box) => [box.id, box]));
  const sources = Map.groupBy(
    boxes.flatMap((box) => box.targets.map((target) => ({ target, box }))),
    ({ target }) => target,
  );
  const placed = [] as PositionedTopologyNode[];
  const seen = new Set<TopologyNode>();
  let firstRow = 0;
  for (const start of boxes) {
    if (seen.has(start)) continue;
    const connected = new Set([start]);
    for (const box of connected) {
      seen.add(box);
      for (const id of box.targets) connected.add(byId.get(id)!);
      for (const source of sources.get(box.id) ?? []) connected.add(source.box);
    }
    if (![...connected].some(isWanted)) continue;
    const columns = [...Map.groupBy(connected, ({ column }) => column).values()];
    const height = Math.max(...columns.map(({ length }) => length));
    for (const column of columns) {
      placed.push(...column.map((box, at) => ({ ...box, row: firstRow + at + (height - column.length) / 2 })));
    }
    firstRow += height;
  }
  return placed;
}
