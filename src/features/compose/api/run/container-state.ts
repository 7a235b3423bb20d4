/** Maps a pod's container status to the state that Docker would report. Pure. */
import { containerOptionsOf, findCondition, isConditionTrue, parseTime, preventsRestart } from "#api/index.ts";
import { eventLastSeen } from "#api/problems/index.ts";
import type { ContainerStatus, Event, Pod } from "#api/types/core.v1.ts";

export type ContainerState =
  | { readonly type: "created" }
  /** Running, but not yet healthy. */
  | { readonly type: "starting" }
  /** Running, and either healthy or without a health check. */
  | { readonly type: "running" }
  | { readonly type: "unhealthy"; readonly detail: string }
  | { readonly type: "restarting"; readonly exitCode: number; readonly restarts: number }
  | { readonly type: "exited"; readonly exitCode: number }
  /** Cannot start, and waiting will not help. */
  | { readonly type: "failed"; readonly detail: string }
  /** Its node does not respond, so the status is out of date. */
  | { readonly type: "unknown"; readonly detail: string };

/** How long a pod may wait for a node or a volume, which another pod may be about to release. */
const patienceMs = 15_000;

/**
 * @param warnings the namespace's Warning Events
 * @param silentNodes the names of the nodes that do not respond. Without them, a dead node is detected only for pods
 *   that were ready.
 */
export function containerStateOf(
  pod: Pod,
  warnings: readonly Event[],
  nowMs: number,
  silentNodes: readonly string[] = [],
): ContainerState {
  const state = reportedStateOf(pod, warnings, nowMs);
  const node = pod.spec?.nodeName ?? "";
  // The node controller clears only the Ready condition. The kubelet always changes both.
  const { conditions } = pod.status ?? {};
  const isMarked = isConditionTrue(conditions, "ContainersReady") && !isConditionTrue(conditions, "Ready");
  const isStale = state.type !== "exited" && (isMarked || silentNodes.includes(node));
  return isStale ? { type: "unknown", detail: `its node ${node} is not responding` } : state;
}

function reportedStateOf(pod: Pod, warnings: readonly Event[], nowMs: number): ContainerState {
  const { metadata, status } = pod;
  const [container] = status?.containerStatuses ?? [];
  const { running, waiting, terminated } = container?.state ?? {};
  // Events outlive the container that they describe.
  const isCurrent = (event: Event) =>
    (parseTime(eventLastSeen(event)) ?? nowMs) >= (parseTime(running?.startedAt) ?? 0);
  const warningOf = (reason: string) =>
    warnings
      .findLast((each) => each.involvedObject?.uid === metadata.uid && each.reason === reason && isCurrent(each))
      ?.message?.trim();
  if (running && container!.ready) return { type: "running" };
  if (running) {
    const detail = warningOf("Unhealthy");
    return detail === undefined ? { type: "starting" } : { type: "unhealthy", detail };
  }
  const ended = terminated ?? container?.lastState?.terminated;
  if (ended?.reason === "StartError")
    return { type: "failed", detail: ended.message ?? "the process cannot be started" };
  if (waiting && /Err|ImagePullBackOff|InvalidImageName/.test(waiting.reason ?? "")) {
    return { type: "failed", detail: waiting.message ?? waiting.reason! };
  }
  if (ended) {
    const { exitCode } = ended;
    return isOver(pod, container!)
      ? { type: "exited", exitCode }
      : { type: "restarting", exitCode, restarts: container!.restartCount };
  }
  if (status?.phase === "Failed") return { type: "failed", detail: status.message ?? "its node rejected it" };
  const scheduled = findCondition(status?.conditions, "PodScheduled");
  const isOverdue = nowMs - (parseTime(metadata.creationTimestamp) ?? nowMs) > patienceMs;
  const persistent = scheduled?.reason === "Unschedulable" ? scheduled.message : warningOf("FailedMount");
  const detail = warningOf("FailedCreatePodSandBox") ?? (isOverdue ? persistent : undefined);
  return detail === undefined ? { type: "created" } : { type: "failed", detail };
}

function isOver(pod: Pod, { name, state, restartCount: restarts }: ContainerStatus): boolean {
  if (state?.terminated === undefined) return false;
  const { exitCode, reason } = state.terminated;
  const policy = pod.spec?.restartPolicy;
  if (policy === "Never" || (policy === "OnFailure" && exitCode === 0)) return true;
  return preventsRestart(containerOptionsOf(pod, name), { exitCode, reason, restarts });
}

/** Returns the port that a running container's readiness probe has been waiting on for a long time, if any. */
export function closedPortOf({ spec, status }: Pod, nowMs: number): string | number | undefined {
  const { ready, state } = status?.containerStatuses?.[0] ?? {};
  const isLate = !ready && nowMs - (parseTime(state?.running?.startedAt) ?? nowMs) > patienceMs;
  return isLate ? spec?.containers[0]?.readinessProbe?.tcpSocket?.port : undefined;
}
