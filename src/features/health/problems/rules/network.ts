/** Rules for Services. A Service whose pods are unready is not reported, because the pod problem covers it. */
import { composeProjectLabel } from "#api/application/index.ts";
import { backendsOf, isConditionTrue, podTemplateOf } from "#api/index.ts";
import {
  closedPortsOf,
  declaredPortsOf,
  portNumbersByNameOf,
  scrapeTargetOf,
  tcpTargetPortsOf,
  uncheckedServerPathsOf,
} from "#api/kubun/index.ts";
import { type CoreClusterState, withDescribeCommand, type RuleContext } from "#api/problems/index.ts";
import type { Node, Pod, Service } from "#api/types/core.v1.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import type { HealthFinding } from "../definitions.ts";
import { problemObjectKeyOf, workloadOf } from "./workloads.ts";

type Labels = Readonly<Record<string, string>>;

export function* serviceProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const { services = [], pods, deployments = [], statefulSets = [], daemonSets = [], jobs = [] } = state;
  if (services.length === 0) return;
  const selectPods = labelIndex(pods ?? [], ({ metadata }) => metadata.labels);
  // A workload without pods is stopped, has completed, is not due, or is reported separately.
  const workloads = [
    ...deployments,
    ...(state.replicaSets ?? []),
    ...statefulSets,
    ...daemonSets,
    ...jobs,
    ...(state.cronJobs ?? []),
  ];
  const selectWorkloads = labelIndex(workloads, (workload) => podTemplateOf(workload)?.metadata?.labels);
  const behindNat = nodesBehindNat(state.nodes ?? []);
  const ofIngresses = new Set(
    (state.ingresses ?? []).flatMap((ingress) =>
      Array.from(backendsOf(ingress), ({ name }) => `${ingress.metadata.namespace}/${name}`),
    ),
  );
  for (const service of services) {
    const { metadata, spec = {}, status } = service;
    const since = metadata.creationTimestamp;
    const balancer = status?.conditions?.find(({ type }) => type === "kubun.dev/LoadBalancer");
    const isDue = context.isOverdue(since) || balancer?.reason === "PortInUse";
    if (metadata.deletionTimestamp || spec.type === "ExternalName" || !isDue) continue;
    const common = withDescribeCommand("Service", metadata);
    if (spec.type === "LoadBalancer" && !status?.loadBalancer?.ingress?.length) {
      // Other load balancer implementations report only in Events, each with its own reasons.
      const detail = balancer?.message ?? context.warningsOf(metadata)[0]?.message;
      yield { code: "ServiceWithoutAddress", ...common, since, detail };
    }
    if (!context.isOverdue(since)) continue;
    if (balancer?.reason === "Impaired") yield { code: "LoadBalancerDegraded", ...common, detail: balancer.message };
    const pairs = Object.entries(spec.selector ?? {});
    // The endpoints of a component metrics Service are nodes, not pods.
    if (pods === undefined || pairs.length === 0 || scrapeTargetOf(service)) continue;
    const matching = selectPods(metadata.namespace, pairs);
    const selected = matching.filter(({ status: pod }) => pod?.phase !== "Succeeded" && pod?.phase !== "Failed");
    // Compose writes its own selectors, and creates a Service before its workload's dependencies have started.
    const isGenerated = metadata.labels?.[composeProjectLabel] !== undefined;
    if (!isGenerated && matching.length === 0 && selectWorkloads(metadata.namespace, pairs).length === 0) {
      const selector = pairs.map((pair) => pair.join("=")).join(",");
      yield { code: "ServiceWithoutEndpoints", ...common, parameters: { selector } };
    }
    const hidden = selected.find(({ spec: pod }) => {
      const node = pod?.hostNetwork && behindNat.get(pod.nodeName);
      return node && (node.sharesAddress || ofIngresses.has(keyOf(service)));
    });
    if (hidden && spec.internalTrafficPolicy !== "Local") {
      yield {
        code: "ServiceBehindNat",
        ...common,
        parameters: { pod: hidden.metadata.name, node: hidden.spec.nodeName! },
      };
    }
    for (const port of selected.length === 0 ? [] : unknownPortNamesOf(service, selected))
      yield { code: "ServicePortUnknown", ...common, part: port, parameters: { port } };
    yield* closedPortProblems(service, selected, context);
  }
}

/** Reports the target ports that ready pods refuse, as observed by the kubelets. */
function* closedPortProblems(service: Service, pods: readonly Pod[], context: RuleContext): Iterable<HealthFinding> {
  const ready = pods.filter(({ status }) => isConditionTrue(status?.conditions, "Ready"));
  const pod = ready.find((each) => context.isOverdue(closedPortsOf(each)?.since));
  const observed = pod && closedPortsOf(pod);
  if (!pod || !observed) return;

  const targets = tcpTargetPortsOf(service, pod);
  const closed = targets.filter((port) => observed.ports.includes(port));
  const isPartlyOpen = closed.length < targets.length;
  for (const port of closed) {
    // Charts often declare optional ports, such as one for TLS, in both the pod and the Service.
    if (isPartlyOpen && declaredPortsOf(pod).some(({ containerPort }) => containerPort === port)) continue;

    // Standby replicas may keep a port closed on purpose.
    const serving = ready.filter((each) => !closedPortsOf(each)?.ports.includes(port));
    if (serving.some((each) => workloadKeyOf(each) === workloadKeyOf(pod))) continue;

    const isOnAllPods = serving.length === 0;
    const code = observed.loopbackPorts.includes(port) ? "ServicePortOnLoopback" : "ServicePortClosed";
    yield {
      code: isOnAllPods ? code : "ServicePortPartlyClosed",
      ...withDescribeCommand("Service", service.metadata),
      severity: isPartlyOpen || !isOnAllPods ? "warning" : "critical",
      since: observed.since,
      detail: observed.message,
      part: String(port),
      parameters: { port, pod: pod.metadata.name ?? "" },
    };
  }
}

/**
 * Returns the nodes behind NAT. Pods at other sites can reach such a node's address only if no other node has the same
 * address. The HTTP proxy can never reach that address.
 */
function nodesBehindNat(nodes: readonly Node[]): ReadonlyMap<string | undefined, { readonly sharesAddress: boolean }> {
  const addressOf = ({ status }: Node) => status?.addresses?.find(({ type }) => type === "InternalIP")?.address;
  const addresses = new Map<string | undefined, string | undefined>(
    nodes.map((node) => [node.metadata.name, addressOf(node)]),
  );
  const differs = (name: string | undefined, address: unknown) =>
    typeof address === "string" && address !== addresses.get(name) && !/^127\.|:/.test(address);
  const names = nodes.flatMap((node) =>
    uncheckedServerPathsOf(node).flatMap(({ server, address, observedAddress, reachableAddress }) => [
      ...(differs(node.metadata.name, observedAddress) && reachableAddress !== addressOf(node)
        ? [node.metadata.name]
        : []),
      ...(differs(server, address) ? [server] : []),
    ]),
  );
  const byAddress = Map.groupBy(nodes, addressOf);
  return new Map(names.map((name) => [name, { sharesAddress: (byAddress.get(addresses.get(name))?.length ?? 0) > 1 }]));
}

const workloadKeyOf = (pod: Pod): string => problemObjectKeyOf(workloadOf(pod));

/** A Service and its pods can each have thousands of ports. */
const unknownPortsMax = 5;

function unknownPortNamesOf({ spec }: Service, pods: readonly Pod[]): readonly string[] {
  let names = (spec?.ports ?? []).flatMap(({ targetPort }) => (typeof targetPort === "string" ? targetPort : []));
  for (const pod of pods) {
    if (names.length === 0) break;
    const declared = portNumbersByNameOf(pod);
    names = names.filter((name) => !declared.has(name));
  }
  return [...new Set(names)].slice(0, unknownPortsMax);
}

/** For each namespace. Selectors, objects and labels multiply, and the leader scans beside its API server. */
const comparisonsMax = 2_000_000;

/**
 * Returns a function that finds the objects of a namespace with all given labels. It starts from the rarest label, and
 * throws once the namespace has needed too many comparisons.
 */
export function labelIndex<T extends { readonly metadata: ObjectMeta }>(
  objects: readonly T[],
  labelsOf: (object: T) => Labels | undefined,
) {
  // Nested maps, because building a joined key for each label of 10,000 pods would dominate the run time of all rules.
  const index = new Map<string | undefined, Map<string, Map<string, T[]>>>();
  for (const object of objects) {
    const labels = labelsOf(object) ?? {};
    const byName = entryOf(index, object.metadata.namespace, () => new Map());
    for (const name in labels)
      entryOf(
        entryOf(byName, name, () => new Map()),
        labels[name]!,
        () => [],
      ).push(object);
  }
  const comparisons = new Map<string | undefined, number>();
  return (namespace: string | undefined, pairs: readonly (readonly [string, string])[]): readonly T[] => {
    const candidates = pairs
      .map(([name, value]) => index.get(namespace)?.get(name)?.get(value) ?? [])
      .reduce((a, b) => (b.length < a.length ? b : a));
    const count = (comparisons.get(namespace) ?? 0) + candidates.length * pairs.length;
    if (count > comparisonsMax) throw new RangeError("its Services select too many objects by too many labels");
    comparisons.set(namespace, count);
    return candidates.filter((object) => pairs.every(([name, value]) => labelsOf(object)?.[name] === value));
  };
}

function entryOf<K, V>(map: Map<K, V>, key: K, create: () => NoInfer<V>): V {
  return map.get(key) ?? map.set(key, create()).get(key)!;
}

const keyOf = ({ metadata }: { readonly metadata: ObjectMeta }): string => `${metadata.namespace}/${metadata.name}`;
