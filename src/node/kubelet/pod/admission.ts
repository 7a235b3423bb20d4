/**
 * Kubelet admission: checks that a pod fits on this node, and that the node supports the pod's features.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/lifecycle
 */
import { isSidecar, isTolerated, nodePredicateFromSelector, parseQuantity } from "#api/index.ts";
import type { ContainerPort, Node, Pod } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import type { RuntimeVersion } from "#node/runtime/index.ts";
import type { PressureCondition } from "../eviction/pressure.ts";
import { isCriticalPod } from "../eviction/ranking.ts";
import type { ResizeRejection } from "../resize/pod-resize.ts";
import { resourceAmountOf, podRequests, qosClassOf, specOf, parseQuantityValue } from "./pod-spec.ts";
import { type PodRejection, unsupportedField } from "./supported-fields.ts";

export interface NodeCapacity {
  /** The other admitted, non-terminal pods, with their allocated resources. */
  readonly others: readonly Pod[];
  readonly allocatable: Readonly<Record<string, string>>;
}

export interface AdmissionInput extends NodeCapacity {
  readonly pod: Pod;
  readonly pressure: ReadonlySet<PressureCondition>;
  readonly features: RuntimeVersion;
}

/** Upstream's safe sysctls, each of which affects only its own pod. */
const safeSysctls: ReadonlySet<string> = new Set([
  "kernel.shm_rmid_forced",
  "net.ipv4.ip_local_port_range",
  "net.ipv4.tcp_syncookies",
  "net.ipv4.ping_group_range",
  "net.ipv4.ip_unprivileged_port_start",
  "net.ipv4.ip_local_reserved_ports",
  "net.ipv4.tcp_keepalive_time",
  "net.ipv4.tcp_fin_timeout",
  "net.ipv4.tcp_keepalive_intvl",
  "net.ipv4.tcp_keepalive_probes",
  "net.ipv4.tcp_rmem",
  "net.ipv4.tcp_wmem",
  "net.ipv4.tcp_slow_start_after_idle",
  "net.ipv4.tcp_notsent_lowat",
]);

export function admitPod(input: AdmissionInput): PodRejection | undefined {
  const { pod, others, pressure } = input;
  if (!isAcceptedUnder(pressure, pod)) {
    return { reason: "Evicted", message: `The node had condition: [${[...pressure].join(" ")}]. ` };
  }
  const unsupported = forbiddenSysctl(pod) ?? unsupportedField(pod, input.features);
  if (unsupported) return unsupported;
  const shortfall = firstInsufficientResource(pod, input);
  if (shortfall) return { reason: `OutOf${shortfall.name}`, message: describeShortfall(shortfall) };
  if (!hasPortConflict(pod, others)) return undefined;
  return failed("NodePorts", "node(s) didn't have free ports for the requested pod ports");
}

/** Repeats the scheduler's checks, for pods that bypassed the scheduler. Only NoExecute taints are enforced here. */
export function admitToNode(pod: Pod, node: Node): PodRejection | undefined {
  const { nodeSelector = {}, affinity, tolerations } = specOf(pod);
  const required = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const isSelected = Object.entries(nodeSelector).every(([key, value]) => node.metadata.labels?.[key] === value);
  if (!isSelected || (required && !nodePredicateFromSelector(required)(node))) {
    return failed("NodeAffinity", "node(s) didn't match Pod's node affinity/selector");
  }
  const isKeptOut = node.spec?.taints?.some((each) => each.effect === "NoExecute" && !isTolerated(tolerations, each));
  return isKeptOut ? failed("TaintToleration", "node(s) had taints that the pod didn't tolerate") : undefined;
}

/** `pod` has the desired resources. */
export function admitResize(pod: Pod, node: NodeCapacity): ResizeRejection | undefined {
  const shortfalls = shortfallsOf(pod, node).filter(({ name }) => name === "cpu" || name === "memory");
  const beyond = shortfalls.find(({ requested, capacity }) => requested > capacity);
  if (!beyond) return shortfalls[0] && { reason: "Deferred", message: describeShortfall(shortfalls[0]) };
  const message = `Node didn't have enough capacity: ${beyond.name}, requested: ${beyond.requested}, capacity: ${beyond.capacity}`;
  return { reason: "Infeasible", message };
}

const failed = (reason: string, why: string): PodRejection => ({
  reason,
  message: `Predicate ${reason} failed: ${why}`,
});

function forbiddenSysctl(pod: Pod): PodRejection | undefined {
  const name = specOf(pod).securityContext?.sysctls?.find(
    (each) => !safeSysctls.has(each.name.replaceAll("/", ".")),
  )?.name;
  if (name === undefined) return undefined;
  return { reason: "SysctlForbidden", message: `forbidden sysctl: ${JSON.stringify(name)} not allowlisted` };
}

interface Shortfall {
  readonly name: string;
  readonly requested: number;
  readonly used: number;
  readonly capacity: number;
}

export function firstInsufficientResource(pod: Pod, node: NodeCapacity): Shortfall | undefined {
  const capacity = parseQuantityValue(node.allocatable.pods);
  const used = node.others.length;
  return capacity > 0 && used >= capacity ? { name: "pods", requested: 1, used, capacity } : shortfallsOf(pod, node)[0];
}

/**
 * Skips extended resources that the kubelet does not advertise. Other components, such as device drivers, account for
 * those resources.
 */
function shortfallsOf(pod: Pod, { others, allocatable }: NodeCapacity): readonly Shortfall[] {
  const counted = [...podRequests(pod)].filter(
    ([name, amount]) => amount > 0 && (Object.hasOwn(allocatable, name) || !name.includes("/")),
  );
  const ofOthers = counted.length === 0 ? [] : others.map(podRequests);
  return counted
    .map(([name, requested]) => {
      const used = ofOthers.reduce((sum, each) => sum + (each.get(name) ?? 0), 0);
      return {
        name,
        requested,
        used,
        capacity: resourceAmountOf(name, parseQuantity(getKey(allocatable, name) ?? "0")),
      };
    })
    .filter(({ requested, used, capacity }) => used + requested > capacity);
}

const describeShortfall = ({ name, requested, used, capacity }: Shortfall): string =>
  `Node didn't have enough resource: ${name}, requested: ${requested}, used: ${used}, capacity: ${capacity}`;

export function hasPortConflict(pod: Pod, others: readonly Pod[]): boolean {
  const isEverywhere = ({ hostIP }: ContainerPort) => !hostIP || hostIP === "0.0.0.0";
  const collide = (a: ContainerPort, b: ContainerPort) =>
    a.hostPort === b.hostPort &&
    (a.protocol ?? "TCP") === (b.protocol ?? "TCP") &&
    (isEverywhere(a) || isEverywhere(b) || a.hostIP === b.hostIP);
  return hostPortsOf(pod).some((own) => others.flatMap(hostPortsOf).some((other) => collide(own, other)));
}

function hostPortsOf(pod: Pod): readonly ContainerPort[] {
  const { containers, initContainers = [] } = specOf(pod);
  const ports = [...containers, ...initContainers.filter(isSidecar)].flatMap((each) => each.ports ?? []);
  return ports.filter(({ hostPort }) => hostPort);
}

/**
 * If memory pressure is the only pressure, BestEffort pods are rejected unless they tolerate memory pressure. Under any
 * other pressure, all non-critical pods are rejected.
 */
function isAcceptedUnder(pressure: ReadonlySet<PressureCondition>, pod: Pod): boolean {
  if (pressure.size === 0 || isCriticalPod(pod)) return true;
  if (pressure.size > 1 || !pressure.has("MemoryPressure")) return false;
  const taint = { key: "node.kubernetes.io/memory-pressure", effect: "NoSchedule" } as const;
  return qosClassOf(pod) !== "BestEffort" || isTolerated(specOf(pod).tolerations, taint);
}
