/**
 * Verifies pod placement against Kubernetes' scheduling rules. Shares no code with the scheduler, so that it can catch
 * the scheduler's bugs.
 */
import {
  aggregateRequests,
  hasUntoleratedTaint,
  parseQuantity,
  type Quantity,
  requirementFromExpression,
  selectorFromLabels,
  selectorFromLabelSelector,
  selectorMatches,
} from "#api/index.ts";
import type {
  Namespace,
  Node,
  NodeSelectorTerm,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  PodAffinityTerm,
  TopologySpreadConstraint,
} from "#api/types/core.v1.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import type { CSINode } from "#api/types/storage.v1.ts";

/** Maximum number of violations listed per rule. */
const shownMax = 5;

export interface ClusterObjects {
  readonly nodes: readonly Node[];
  readonly pods: readonly Pod[];
  readonly namespaces?: readonly Namespace[];
  readonly claims?: readonly PersistentVolumeClaim[];
  readonly volumes?: readonly PersistentVolume[];
  readonly csiNodes?: readonly CSINode[];
  readonly deviceClaims?: readonly ResourceClaim[];
}

export function findViolations(objects: ClusterObjects): readonly string[] {
  const cluster = new Cluster(objects);
  return [
    checkResources,
    checkNodes,
    checkVolumeNodes,
    checkAttachLimits,
    checkDevices,
    checkSharedDevices,
    checkPodAntiAffinity,
    checkPodAffinity,
    checkTopologySpread,
    checkPriorities,
  ].flatMap((check) => {
    const found = [...check(cluster)];
    const rest = found.length - shownMax;
    return rest > 0 ? [...found.slice(0, shownMax), `… and ${rest} more violations of this rule`] : found;
  });
}

interface BoundPod {
  readonly pod: Pod;
  readonly node: Node;
}

class Cluster {
  readonly nodes: readonly Node[];
  readonly bound: readonly BoundPod[];
  readonly pending: readonly Pod[];
  /** All pods that have not terminated. */
  readonly active: readonly Pod[];
  readonly csiNodes: readonly CSINode[];
  readonly deviceClaims: readonly ResourceClaim[];
  readonly #namespaces: ReadonlyMap<string, Namespace>;
  readonly #claims: ReadonlyMap<string, PersistentVolumeClaim>;
  readonly #volumes: ReadonlyMap<string, PersistentVolume>;

  constructor({
    nodes,
    pods,
    namespaces = [],
    claims = [],
    volumes = [],
    csiNodes = [],
    deviceClaims = [],
  }: ClusterObjects) {
    this.csiNodes = csiNodes;
    this.deviceClaims = deviceClaims;
    this.#namespaces = new Map(namespaces.map((each) => [each.metadata.name, each]));
    this.#claims = new Map(claims.map((each) => [nameOf(each), each]));
    this.#volumes = new Map(volumes.map((each) => [each.metadata.name, each]));
    const byName = new Map(nodes.map((node) => [node.metadata.name, node]));
    const active = pods.filter(({ status }) => status?.phase !== "Succeeded" && status?.phase !== "Failed");
    this.nodes = nodes;
    this.active = active;
    this.bound = active.flatMap((pod) => {
      const node = byName.get(pod.spec?.nodeName ?? "");
      return node ? [{ pod, node }] : [];
    });
    this.pending = active.filter((pod) => !pod.spec?.nodeName && !pod.metadata.deletionTimestamp);
  }

  /** Returns the volumes bound to a pod's PVCs, with undefined for an unbound PVC. */
  volumesOf({ metadata, spec }: Pod): readonly (PersistentVolume | undefined)[] {
    return (spec.volumes ?? []).flatMap(({ persistentVolumeClaim }) => {
      if (!persistentVolumeClaim) return [];
      const claim = this.#claims.get(`${metadata.namespace}/${persistentVolumeClaim.claimName}`);
      return [this.#volumes.get(claim?.spec?.volumeName ?? "")];
    });
  }

  /** `namespace` is the namespace of the pod that specifies the term. */
  matches(term: PodAffinityTerm, namespace: string, { metadata }: Pod): boolean {
    const { namespaces = [], namespaceSelector, labelSelector } = term;
    const named = namespaces.length > 0 || namespaceSelector ? namespaces : [namespace];
    const isSelected = () => {
      const { labels } = this.#namespaces.get(metadata.namespace)?.metadata ?? {};
      return namespaceSelector && selectorMatches(selectorFromLabelSelector(namespaceSelector), labels);
    };
    return (
      selectorMatches(selectorFromLabelSelector(labelSelector), metadata.labels) &&
      (named.includes(metadata.namespace) || isSelected() === true)
    );
  }
}

/** Amounts by resource name, in milli-units. */
type Amounts = Map<string, number>;

const milli = ({ nanos }: Quantity): number => Number(nanos) / 1e6;

function requestsOf({ spec }: Pod): Amounts {
  const requests = [...aggregateRequests(spec)].map(([name, amount]) => [name, milli(amount)] as const);
  return new Map([...requests, ["pods", 1_000]]);
}

function allocatableOf({ status }: Node): Amounts {
  return new Map(
    Object.entries(status?.allocatable ?? {}).map(([name, amount]) => [name, milli(parseQuantity(amount))]),
  );
}

function add(to: Amounts, amounts: Amounts): void {
  for (const [name, amount] of amounts) to.set(name, (to.get(name) ?? 0) + amount);
}

/** Compares pod requests with each node's allocatable resources. Pods are added one at a time to save memory. */
export class NodeUsage {
  readonly #nodes: ReadonlyMap<string, { readonly allocatable: Amounts; readonly used: Amounts }>;
  readonly #missingNodes: string[] = [];

  constructor(nodes: readonly Node[]) {
    this.#nodes = new Map(
      nodes.map((node) => [node.metadata.name, { allocatable: allocatableOf(node), used: new Map() }]),
    );
  }

  add(pod: Pod): void {
    const { nodeName } = pod.spec;
    if (!nodeName) return;
    const node = this.#nodes.get(nodeName);
    if (node === undefined) this.#missingNodes.push(`${nameOf(pod)} is bound to ${nodeName}, which does not exist`);
    else add(node.used, requestsOf(pod));
  }

  *violations(): Iterable<string> {
    yield* this.#missingNodes;
    for (const [name, { allocatable, used }] of this.#nodes) {
      for (const [resource, amount] of used) {
        const available = allocatable.get(resource) ?? 0;
        if (amount > available) {
          yield `${name} has ${available / 1_000} ${resource}, and its pods request ${amount / 1_000}`;
        }
      }
    }
  }
}

function* checkResources({ nodes, active }: Cluster): Iterable<string> {
  const usage = new NodeUsage(nodes);
  for (const pod of active) usage.add(pod);
  yield* usage.violations();
}

function* checkNodes({ bound }: Cluster): Iterable<string> {
  for (const { pod, node } of bound) {
    if (!selectsNode(pod, node)) yield `the node selector or affinity of ${nameOf(pod)} excludes ${node.metadata.name}`;
    if (hasUntoleratedTaint(node, pod.spec.tolerations ?? []))
      yield `${nameOf(pod)} does not tolerate the taints of ${node.metadata.name}`;
  }
}

function selectsNode({ spec }: Pod, node: Node): boolean {
  const { affinity, nodeSelector } = spec;
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return (
    selectorMatches(selectorFromLabels(nodeSelector), node.metadata.labels) &&
    (terms === undefined || terms.some((term) => isSelected(term, node)))
  );
}

function isSelected({ matchExpressions = [], matchFields = [] }: NodeSelectorTerm, { metadata }: Node): boolean {
  return (
    selectorMatches(matchExpressions.map(requirementFromExpression), metadata.labels) &&
    selectorMatches(matchFields.map(requirementFromExpression), { "metadata.name": metadata.name })
  );
}

function* checkVolumeNodes(cluster: Cluster): Iterable<string> {
  for (const { pod, node } of cluster.bound) {
    for (const volume of cluster.volumesOf(pod)) {
      const terms = volume?.spec?.nodeAffinity?.required?.nodeSelectorTerms;
      if (!volume) yield `${nameOf(pod)} is bound, but one of its PVCs has no volume`;
      else if (terms && !terms.some((term) => isSelected(term, node)))
        yield `${nameOf(pod)} cannot reach its volume ${volume.metadata.name} from ${node.metadata.name}`;
    }
  }
}

/** CSI drivers that replace in-tree volume types. */
const migratedDrivers: Readonly<Record<string, string>> = {
  awsElasticBlockStore: "ebs.csi.aws.com",
  gcePersistentDisk: "pd.csi.storage.gke.io",
};

function driverOf({ spec }: PersistentVolume): string | undefined {
  return spec?.csi?.driver ?? Object.entries(migratedDrivers).find(([source]) => source in spec)?.[1];
}

function* checkAttachLimits(cluster: Cluster): Iterable<string> {
  const attached = new Map<string, Set<string>>();
  for (const { pod, node } of cluster.bound) {
    for (const volume of cluster.volumesOf(pod)) {
      const key = `${node.metadata.name} ${volume && driverOf(volume)}`;
      attached.set(key, (attached.get(key) ?? new Set()).add(volume?.metadata.name ?? ""));
    }
  }
  for (const { metadata, spec } of cluster.csiNodes) {
    for (const { name: driver, allocatable } of spec?.drivers ?? []) {
      const count = attached.get(`${metadata.name} ${driver}`)?.size ?? 0;
      if (count > (allocatable?.count ?? Number.POSITIVE_INFINITY))
        yield `${metadata.name} can attach ${allocatable!.count} volumes of ${driver}, and has ${count}`;
    }
  }
}

function* checkDevices({ bound, deviceClaims }: Cluster): Iterable<string> {
  const claims = new Map(deviceClaims.map((each) => [nameOf(each), each]));
  for (const { pod, node } of bound) {
    for (const { name, resourceClaimName } of pod.spec.resourceClaims ?? []) {
      const made = pod.status?.resourceClaimStatuses?.find((each) => each.name === name)?.resourceClaimName;
      const { allocation, reservedFor } =
        claims.get(`${pod.metadata.namespace}/${resourceClaimName ?? made}`)?.status ?? {};
      const terms = allocation?.nodeSelector?.nodeSelectorTerms;
      if (!allocation || !reservedFor?.some(({ uid }) => uid === pod.metadata.uid))
        yield `${nameOf(pod)} is bound, but has no devices for its claim ${name}`;
      else if (terms && !terms.some((term) => isSelected(term, node)))
        yield `${nameOf(pod)} cannot reach its devices from ${node.metadata.name}`;
    }
  }
}

/** Only devices with a `shareID` may belong to several claims. */
function* checkSharedDevices({ deviceClaims }: Cluster): Iterable<string> {
  const owners = new Map<string, string>();
  for (const claim of deviceClaims) {
    for (const { driver, pool, device, shareID, adminAccess } of claim.status?.allocation?.devices?.results ?? []) {
      if (shareID || adminAccess) continue;
      const key = `${driver}/${pool}/${device}`;
      const other = owners.get(key);
      if (other) yield `${key} is allocated to both ${nameOf(claim)} and ${other}`;
      owners.set(key, nameOf(claim));
    }
  }
}

/**
 * Counts the pods that match a term, by topology domain. Pods of one template have the same term, so counts are cached.
 */
class MatchCounts {
  readonly #cluster: Cluster;
  readonly #counts = new Map<string, ReadonlyMap<string, number>>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  of(term: PodAffinityTerm, namespace: string): ReadonlyMap<string, number> {
    const key = JSON.stringify([term, namespace]);
    let counts = this.#counts.get(key);
    if (counts === undefined) this.#counts.set(key, (counts = this.#count(term, namespace)));
    return counts;
  }

  #count(term: PodAffinityTerm, namespace: string): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { pod, node } of this.#cluster.bound) {
      const domain = node.metadata.labels?.[term.topologyKey];
      if (domain === undefined || !this.#cluster.matches(term, namespace, pod)) continue;
      counts.set(domain, (counts.get(domain) ?? 0) + 1);
    }
    return counts;
  }
}

function* checkPodAntiAffinity(cluster: Cluster): Iterable<string> {
  const matches = new MatchCounts(cluster);
  for (const { pod, node } of cluster.bound) {
    const terms = pod.spec.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
    for (const term of terms) {
      const namespace = pod.metadata.namespace;
      const there = matches.of(term, namespace).get(node.metadata.labels?.[term.topologyKey] ?? "") ?? 0;
      if (there > (cluster.matches(term, namespace, pod) ? 1 : 0)) {
        yield `${nameOf(pod)} shares a ${term.topologyKey} with pods that match its anti-affinity`;
      }
    }
  }
}

function* checkPodAffinity(cluster: Cluster): Iterable<string> {
  const matches = new MatchCounts(cluster);
  for (const { pod, node } of cluster.bound) {
    const terms = pod.spec.affinity?.podAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
    for (const term of terms) {
      const there = matches.of(term, pod.metadata.namespace).get(node.metadata.labels?.[term.topologyKey] ?? "") ?? 0;
      if (there === 0) yield `${nameOf(pod)} is in a ${term.topologyKey} with no pods that match its affinity`;
    }
  }
}

/** Valid only if no matching pods were deleted, because the scheduler does not rebalance. */
function* checkTopologySpread(cluster: Cluster): Iterable<string> {
  const seen = new Set<string>();
  const matches = new MatchCounts(cluster);
  for (const { pod } of cluster.bound) {
    for (const constraint of pod.spec.topologySpreadConstraints ?? []) {
      const { topologyKey, labelSelector, maxSkew, whenUnsatisfiable } = constraint;
      const namespace = pod.metadata.namespace;
      const key = JSON.stringify([constraint, namespace]);
      if (whenUnsatisfiable !== "DoNotSchedule" || seen.has(key)) continue;
      seen.add(key);
      const counted = cluster.nodes.filter((node) => isCounted(constraint, pod, node));
      const domains = new Set(counted.flatMap(({ metadata }) => metadata.labels?.[topologyKey] ?? []));
      const there = matches.of({ topologyKey, labelSelector }, namespace);
      const counts = [...domains].map((domain) => there.get(domain) ?? 0);
      const skew = Math.max(...counts) - Math.min(...counts);
      if (skew > maxSkew) {
        yield `pods like ${nameOf(pod)} have a skew of ${skew} over ${topologyKey}; the limit is ${maxSkew}`;
      }
    }
  }
}

function isCounted(constraint: TopologySpreadConstraint, pod: Pod, node: Node): boolean {
  const { nodeAffinityPolicy, nodeTaintsPolicy } = constraint;
  return (
    (nodeAffinityPolicy === "Ignore" || selectsNode(pod, node)) &&
    (nodeTaintsPolicy !== "Honor" || !hasUntoleratedTaint(node, pod.spec.tolerations ?? []))
  );
}

/** No pod may be pending if preempting lower-priority pods would make it fit. */
function* checkPriorities({ bound, nodes, pending }: Cluster): Iterable<string> {
  const nodesWithVictims = new Set<string | undefined>(
    bound.flatMap(({ pod, node }) => (pod.metadata.deletionTimestamp ? node.metadata.name : [])),
  );
  const priorities = new Set(pending.map(priorityOf));
  for (const priority of priorities) {
    const others = new Map<Node, Amounts>(nodes.map((node) => [node, new Map()]));
    const hasLowerPriority = new Set<Node>();
    for (const { pod, node } of bound) {
      if (priorityOf(pod) < priority) hasLowerPriority.add(node);
      else add(others.get(node)!, requestsOf(pod));
    }
    const candidates = [...hasLowerPriority].map((node) => ({
      allocatable: allocatableOf(node),
      taken: others.get(node)!,
    }));
    for (const pod of pending) {
      if (priorityOf(pod) !== priority || pod.spec?.schedulingGates?.length) continue;
      // The scheduler has already preempted pods for this one, and they are terminating.
      if (nodesWithVictims.has(pod.status?.nominatedNodeName)) continue;
      const requests = [...requestsOf(pod)];
      const fits = candidates.some(({ allocatable, taken }) =>
        requests.every(([name, amount]) => (taken.get(name) ?? 0) + amount <= (allocatable.get(name) ?? 0)),
      );
      if (fits) yield `${nameOf(pod)} with priority ${priority} is pending, but would fit after a preemption`;
    }
  }
}

const priorityOf = ({ spec }: Pod): number => spec?.priority ?? 0;
const nameOf = ({ metadata }: Pod | PersistentVolumeClaim | ResourceClaim): string =>
  `${metadata.namespace}/${metadata.name}`;
