/** The columns of `kubectl get pods`. The text for STATUS is derived from many fields. */
import { ageColumn, nameColumn, orNone, textColumn } from "#api/kinds/columns.ts";
import { findCondition, isConditionTrue } from "#api/meta/conditions.ts";
import type { Draft } from "#api/meta/object.ts";
import { formatHumanDuration, parseTime } from "#api/meta/time.ts";
import type { TableColumn } from "#api/kinds/resource-definition.ts";
import type { ContainerStateTerminated, ContainerStatus, Pod } from "#api/types/core.v1.ts";
import { isSidecar } from "./sidecar.ts";

export const podColumns: readonly TableColumn<Draft<Pod>>[] = [
  nameColumn,
  textColumn("Ready", "Ready containers and all containers", (pod) => podSummary(pod).ready),
  textColumn("Status", "Status of the pod", (pod) => podSummary(pod).status),
  textColumn("Restarts", "Number of container restarts, and time since the last one", (pod, nowMs) =>
    restartsText(pod, nowMs),
  ),
  ageColumn,
  textColumn("IP", "Address of the pod", (pod) => orNone(pod.status?.podIPs?.[0]?.ip ?? pod.status?.podIP), {
    wide: true,
  }),
  textColumn("Node", "Node the pod is bound to", (pod) => orNone(pod.spec?.nodeName), { wide: true }),
  textColumn(
    "Nominated Node",
    "Node on which pods are being preempted for the pod",
    (pod) => orNone(pod.status?.nominatedNodeName),
    {
      wide: true,
    },
  ),
  textColumn(
    "Readiness Gates",
    "Readiness gates whose condition is true, and all readiness gates",
    readinessGatesText,
    { wide: true },
  ),
];

export interface PodSummary {
  /** For example, `1/2`. */
  readonly ready: string;
  /** For example, `Running`, `Init:0/1`, `CrashLoopBackOff` or `Terminating`. */
  readonly status: string;
  readonly restarts: number;
  readonly lastRestartMs: number | undefined;
}

export function podSummary(pod: Draft<Pod>): PodSummary {
  const tally = new Tally();
  let status = pod.status?.reason || pod.status?.phase || "";
  if (findCondition(pod.status?.conditions, "PodScheduled")?.reason === "SchedulingGated") status = "SchedulingGated";

  const init = initStatus(pod, tally);
  if (init !== undefined) status = init;
  if (init === undefined || isConditionTrue(pod.status?.conditions, "Initialized")) {
    status = containersStatus(pod, tally, status);
  }
  return {
    ready: `${tally.ready}/${containerTotal(pod)}`,
    status: terminatingStatus(pod) ?? status,
    restarts: tally.restarts,
    lastRestartMs: tally.lastRestartMs,
  };
}

class Tally {
  ready = 0;
  restarts = 0;
  lastRestartMs: number | undefined;

  add(container: ContainerStatus): void {
    this.restarts += container.restartCount ?? 0;
    const finished = parseTime(container.lastState?.terminated?.finishedAt);
    if (finished !== undefined && finished > (this.lastRestartMs ?? -Infinity)) this.lastRestartMs = finished;
  }

  reset(): void {
    this.restarts = 0;
    this.lastRestartMs = undefined;
  }
}

/** Returns the status text while the pod waits for an init container; otherwise undefined. */
function initStatus(pod: Draft<Pod>, tally: Tally): string | undefined {
  const specs = new Map((pod.spec?.initContainers ?? []).map((each) => [each.name, each]));
  const sidecars: ContainerStatus[] = [];
  let holding: string | undefined;
  for (const [index, container] of (pod.status?.initContainerStatuses ?? []).entries()) {
    const sidecar = isSidecar(specs.get(container.name));
    tally.add(container);
    if (sidecar) sidecars.push(container);
    const terminated = container.state?.terminated;
    if (terminated && (terminated.exitCode ?? 0) === 0) continue;
    if (sidecar && container.started) {
      if (container.ready) tally.ready++;
      continue;
    }
    const waiting = container.state?.waiting?.reason;
    if (terminated) holding = `Init:${terminatedText(terminated)}`;
    else if (waiting && waiting !== "PodInitializing") holding = `Init:${waiting}`;
    else holding = `Init:${index}/${specs.size}`;
    break;
  }
  if (holding === undefined || isConditionTrue(pod.status?.conditions, "Initialized")) {
    // After initialization, restarts of init containers no longer count, but those of sidecars do.
    tally.reset();
    for (const sidecar of sidecars) tally.add(sidecar);
  }
  return holding;
}

function containersStatus(pod: Draft<Pod>, tally: Tally, before: string): string {
  let status = before;
  let running = false;
  for (const container of [...(pod.status?.containerStatuses ?? [])].reverse()) {
    tally.add(container);
    const { waiting, terminated } = container.state ?? {};
    if (waiting?.reason) status = waiting.reason;
    else if (terminated) status = terminatedText(terminated);
    else if (container.ready && container.state?.running) {
      running = true;
      tally.ready++;
    }
  }
  if (status === "Completed" && running) {
    return isConditionTrue(pod.status?.conditions, "Ready") ? "Running" : "NotReady";
  }
  return status;
}

function terminatedText(terminated: ContainerStateTerminated): string {
  if (terminated.reason) return terminated.reason;
  return terminated.signal ? `Signal:${terminated.signal}` : `ExitCode:${terminated.exitCode ?? 0}`;
}

function terminatingStatus(pod: Draft<Pod>): string | undefined {
  if (!pod.metadata.deletionTimestamp) return undefined;
  if (pod.status?.reason === "NodeLost") return "Unknown";
  const phase = pod.status?.phase;
  return phase === "Failed" || phase === "Succeeded" ? undefined : "Terminating";
}

function containerTotal(pod: Draft<Pod>): number {
  const sidecars = (pod.spec?.initContainers ?? []).filter((each) => isSidecar(each));
  return (pod.spec?.containers?.length ?? 0) + sidecars.length;
}

function restartsText(pod: Draft<Pod>, nowMs: number): string {
  const { restarts, lastRestartMs } = podSummary(pod);
  if (restarts === 0 || lastRestartMs === undefined) return String(restarts);
  return `${restarts} (${formatHumanDuration(nowMs - lastRestartMs)} ago)`;
}

function readinessGatesText(pod: Draft<Pod>): string {
  const gates = pod.spec?.readinessGates ?? [];
  if (gates.length === 0) return "<none>";
  const open = gates.filter((gate) => isConditionTrue(pod.status?.conditions, gate.conditionType));
  return `${open.length}/${gates.length}`;
}
