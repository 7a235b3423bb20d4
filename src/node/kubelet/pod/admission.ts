/** Admission of pods to this node: whether there is room, and whether the node supports them. Pure. */
import { isTolerated } from "../../../api/index.ts";
import type { Pod } from "../../../api/types/core.v1.ts";
import type { PressureCondition } from "../eviction/pressure.ts";
import { isCritical } from "../eviction/ranking.ts";
import { milli, podRequests, qosClassOf, specOf, units } from "./pod-spec.ts";

export interface AdmissionInput {
  readonly pod: Pod;
  /** Admitted pods that are not over. */
  readonly others: readonly Pod[];
  readonly allocatable: Readonly<Record<string, string>>;
  /** Of the node. */
  readonly pressure: ReadonlySet<PressureCondition>;
}

export interface Refusal {
  readonly reason: string;
  readonly message: string;
}

/** Upstream's list of safe sysctls: each affects only its own pod. */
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

export function admitPod({ pod, others, allocatable, pressure }: AdmissionInput): Refusal | undefined {
  if (!isAcceptedUnder(pressure, pod)) {
    return { reason: "Evicted", message: `The node had condition: [${[...pressure].join(" ")}]. ` };
  }
  const forbidden = (specOf(pod).securityContext?.sysctls ?? []).find(({ name }) => !safeSysctls.has(name!));
  if (forbidden) {
    return {
      reason: "SysctlForbidden",
      message: `forbidden sysctl: ${JSON.stringify(forbidden.name)} not allowlisted`,
    };
  }
  if (specOf(pod).os && specOf(pod).os!.name !== "linux") {
    return { reason: "PodOSNotSupported", message: "Failed to admit pod as the OS field doesn't match node OS" };
  }
  const podsMax = units(allocatable.pods);
  if (podsMax > 0 && others.length + 1 > podsMax) return lack("pods", 1, others.length, podsMax);

  const wanted = podRequests(pod);
  const used = others.map(podRequests);
  const sum = (amount: (requests: ReturnType<typeof podRequests>) => number) =>
    used.reduce((total, each) => total + amount(each), 0);
  const checks = [
    { name: "cpu", want: wanted.milliCpu, use: sum(({ milliCpu }) => milliCpu), have: milli(allocatable.cpu) },
    {
      name: "memory",
      want: wanted.memoryBytes,
      use: sum(({ memoryBytes }) => memoryBytes),
      have: units(allocatable.memory),
    },
    {
      name: "ephemeral-storage",
      want: wanted.ephemeralStorageBytes,
      use: sum(({ ephemeralStorageBytes }) => ephemeralStorageBytes),
      have: units(allocatable["ephemeral-storage"]),
    },
  ];
  const short = checks.find(({ want, use, have }) => want > 0 && use + want > have);
  return short && lack(short.name, short.want, short.use, short.have);
}

/**
 * Under memory pressure alone, only pods without any request are refused, unless they tolerate it. All other pressure is
 * a reason to refuse all pods that are not critical.
 */
function isAcceptedUnder(pressure: ReadonlySet<PressureCondition>, pod: Pod): boolean {
  if (pressure.size === 0 || isCritical(pod)) return true;
  if (pressure.size > 1 || !pressure.has("MemoryPressure")) return false;
  const taint = { key: "node.kubernetes.io/memory-pressure", effect: "NoSchedule" } as const;
  return qosClassOf(pod) !== "BestEffort" || isTolerated(specOf(pod).tolerations, taint);
}

const lack = (name: string, requested: number, used: number, capacity: number): Refusal => ({
  reason: `OutOf${name}`,
  message: `Node didn't have enough resource: ${name}, requested: ${requested}, used: ${used}, capacity: ${capacity}`,
});
