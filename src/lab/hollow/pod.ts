/** The lifecycle of a pod without containers: its steps, their timing, and the status that a kubelet would report. */
import { formatTime, isConditionTrue } from "#api/index.ts";
import type { ContainerState, ContainerStatus, Pod, PodCondition, PodStatus } from "#api/types/core.v1.ts";
import { exactBackoffMs } from "#lib/base/index.ts";

/** How long each phase of a simulated pod takes, and how its containers exit. */
export interface HollowPodLifecycle {
  /** Time from binding until the pod is running. */
  readonly startMs: number;
  /** Time from start until the pod is ready. Defaults to 0. Infinity means never. */
  readonly readyMs?: number;
  /** Time from start until the containers exit. If absent, they run until the pod is deleted. */
  readonly runMs?: number;
  /** Defaults to 0. */
  readonly exitCode?: number;
  /** Backoff before a restart. Defaults to the kubelet's: 10 s, doubling each time. */
  readonly restartMs?: number;
  /** Time from when the deletion timestamp is set until the pod is removed. */
  readonly stopMs: number;
}

/** The kubelet's next action for a pod. */
export type PodTransition = "start" | "ready" | "finish" | "restart" | "stop";

export function nextPodTransition(
  { metadata, spec, status }: Pod,
  life: HollowPodLifecycle,
): PodTransition | undefined {
  if (metadata.deletionTimestamp !== undefined) return "stop";
  if (status?.phase === "Succeeded" || status?.phase === "Failed") return undefined;
  if (status?.phase !== "Running") return "start";
  if (status.containerStatuses?.some(({ state }) => state?.waiting)) return "restart";
  const { readyMs = 0, runMs = Number.POSITIVE_INFINITY } = life;
  if (!isConditionTrue(status.conditions, "Ready") && readyMs < runMs) return "ready";
  return Number.isFinite(runMs) && spec ? "finish" : undefined;
}

const restartBackoff = { initialMs: 10_000, maxMs: 300_000 };

export function transitionDelayMs(step: PodTransition, { status }: Pod, life: HollowPodLifecycle): number {
  const { startMs, readyMs = 0, runMs = 0, stopMs } = life;
  switch (step) {
    case "start":
      return startMs;
    case "ready":
      return readyMs;
    case "finish":
      // `runMs` counts from the start, so for a ready pod `readyMs` has already elapsed.
      return isConditionTrue(status?.conditions, "Ready") ? runMs - readyMs : runMs;
    case "restart":
      return life.restartMs ?? exactBackoffMs(restartBackoff, restartsOf(status) - 1);
    case "stop":
      return stopMs;
  }
}

/**
 * Includes only the kubelet's conditions. A strategic merge patch merges conditions by type, which preserves the rest.
 */
export function runningStatus(pod: Pod, nowMs: number, { ip, isReady }: { ip?: string; isReady: boolean }): PodStatus {
  const now = formatTime(nowMs);
  const state = { running: { startedAt: now } };
  return {
    phase: "Running",
    conditions: conditions(now, isReady, isReady ? undefined : "ContainersNotReady"),
    ...(ip === undefined ? {} : { startTime: now, podIP: ip, podIPs: [{ ip }] }),
    containerStatuses: containerStatuses(pod, (known) => ({
      state: known?.state?.running ? known.state : state,
      ready: isReady,
      started: true,
    })),
  };
}

/** Returns the status after the containers exit, honoring the pod's restartPolicy. */
export function finishedStatus(pod: Pod, exitCode: number, nowMs: number): PodStatus {
  const now = formatTime(nowMs);
  const ended = (known: ContainerStatus | undefined): ContainerState => {
    const startedAt = known?.state?.running?.startedAt ?? now;
    const reason = exitCode === 0 ? "Completed" : "Error";
    return { terminated: { exitCode, reason, startedAt, finishedAt: now } };
  };
  if (isRestarted(pod, exitCode)) {
    const waiting = { reason: "CrashLoopBackOff", message: "back-off restarting failed container" };
    return {
      phase: "Running",
      conditions: conditions(now, false, "ContainersNotReady"),
      containerStatuses: containerStatuses(pod, (known) => ({
        state: { waiting },
        lastState: ended(known),
        ready: false,
        started: false,
        restartCount: (known?.restartCount ?? 0) + 1,
      })),
    };
  }
  return {
    phase: exitCode === 0 ? "Succeeded" : "Failed",
    conditions: conditions(now, false, exitCode === 0 ? "PodCompleted" : "PodFailed"),
    containerStatuses: containerStatuses(pod, (known) => ({ state: ended(known), ready: false, started: false })),
  };
}

function isRestarted({ spec }: Pod, exitCode: number): boolean {
  const { restartPolicy = "Always" } = spec ?? {};
  return restartPolicy === "Always" || (restartPolicy === "OnFailure" && exitCode !== 0);
}

const restartsOf = (status: PodStatus | undefined): number => status?.containerStatuses?.[0]?.restartCount ?? 0;

function conditions(now: string, isReady: boolean, reason?: string): PodCondition[] {
  const condition = (type: string, isTrue: boolean): PodCondition => ({
    type,
    status: isTrue ? "True" : "False",
    lastTransitionTime: now,
    ...(isTrue || reason === undefined ? {} : { reason }),
  });
  return [
    condition("PodReadyToStartContainers", isReady || reason === "ContainersNotReady"),
    condition("Initialized", true),
    condition("Ready", isReady),
    condition("ContainersReady", isReady),
  ];
}

/** Applies the same change to every container of the pod. */
function containerStatuses(
  { spec, status }: Pod,
  change: (known: ContainerStatus | undefined) => Partial<ContainerStatus>,
): ContainerStatus[] {
  return spec.containers.map(({ name, image = "" }) => {
    const known = status?.containerStatuses?.find((each) => each.name === name);
    return {
      name,
      image,
      imageID: "",
      lastState: {},
      restartCount: 0,
      ready: false,
      ...known,
      ...change(known),
    };
  });
}

/** Returns the nth address of 10.128.0.0/9, which no real pod uses. */
export function podAddress(n: number): string {
  const host = (n % (2 ** 23 - 2)) + 1;
  return `10.${128 + (host >>> 16)}.${(host >>> 8) & 255}.${host & 255}`;
}
