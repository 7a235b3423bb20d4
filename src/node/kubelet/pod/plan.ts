/**
 * The pod planner: a pure function that decides, from everything known about one pod, what the kubelet should do next.
 *
 * ```
 * bound ──► volumes + sandbox ──► init containers in order (sidecars keep running) ──► app containers
 *                                      │ backoff                                        │ backoff, probes
 * all app containers exited for good, or an init container failed ──► finished ──┐
 * deleted, past its deadline, rejected, gone from the API ───────────────────────┴─► terminating
 * terminating: all hooks, stop apps ──► stop sidecars in reverse ──► stop sandbox ──► tear down volumes ──► terminated
 * node shutdown: keep serving ──► stop containers and sandbox as above ──► unmount claims ──► suspended
 * ```
 *
 * Invariants, each checked by a property test:
 *
 * 1. At most one start is in progress, and never for a container that has a running instance.
 * 2. A container's attempt number only increases.
 * 3. A terminating pod starts nothing.
 * 4. A plan without actions or a wake-up time means that there is nothing to do until something changes.
 *
 * The planner is level-triggered: it depends on state, not on events, so it can run any number of times.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/kuberuntime
 */
import { startExitedAnnotation } from "#api/application/index.ts";
import { shutdownReason } from "#api/kubun/index.ts";
import type { Container, ContainerStatus as ApiContainerStatus, Pod } from "#api/types/core.v1.ts";
import { containerOptionsOf, fenceTimeoutMsOf, parseTime, preventsRestart } from "#api/index.ts";
import type { ContainerStatus, SandboxStatus } from "#node/runtime/index.ts";
import { formatDuration } from "#lib/base/index.ts";
import type { PodResizeState } from "../resize/pod-resize.ts";
import { isResized } from "../resize/sizes.ts";
import { type PodShutdown, shutdownFailure } from "../shutdown/plan.ts";
import { hasRestartAllRule, restartRoundOf } from "./rounds.ts";
import { type Backoff, decideRestart, nextBackoff } from "./restart-backoff.ts";
import type { LastStartAttempt } from "./start-history.ts";
import {
  containerHash,
  containersOf,
  describePod,
  findContainer,
  graceSecondsOf,
  isTerminalPhase,
  type ContainerWithRole,
  shouldRestart,
  specOf,
} from "./pod-spec.ts";

const fenceCheckMs = 1_000;
const waitingForFence = {
  reason: "ContainerCreating",
  message: "the pod has a fence, and starts once a node heartbeat has extended it",
};

export interface PodView {
  readonly nowMs: number;
  /** The pod with its allocated resources. */
  readonly pod: Pod;
  /** The pod object may be older than its containers, so a mismatch between the two must not replace any container. */
  readonly isStale?: boolean;
  /** The pod is fenced even if it has no annotation that says so. */
  readonly hasVolumeFence?: boolean;
  /** The pod is fenced, and its newest sandbox's fence has not expired. */
  readonly holdsFence?: boolean;
  /** When a plan first found that the pod had finished. The pod stays finished even if sidecars exit later. */
  readonly finishedAtMs?: number | undefined;
  /** Set once the pod must terminate: it was deleted, is gone from the API, or was failed by the kubelet. */
  readonly termination: PodTermination | undefined;
  /** Set while the node shuts down. */
  readonly shutdown?: PodShutdown | undefined;
  /** Newest attempt first. */
  readonly sandboxes: readonly SandboxStatus[];
  /** The newest sandbox is replaced even if it is ready. See `shared-network.ts`. */
  readonly isSandboxOutdated?: boolean;
  /** Sandboxes stopped during termination. A sandbox that merely died still holds its IP address and host ports. */
  readonly stoppedSandboxes: ReadonlySet<string>;
  readonly containers: readonly ContainerStatus[];
  /** See `rounds.ts`. */
  readonly round: number;
  /** Keys of the actions in progress. */
  readonly busy: ReadonlySet<string>;
  readonly volumes: VolumesState;
  /** A network or FUSE file system of the pod returns errors, and works only after it is mounted again. */
  readonly hasBrokenMount?: boolean;
  /** When to retry a sandbox that could not be created or stopped. */
  readonly sandboxRetryAtMs: number;
  /** Maximum container restart backoff. Defaults to 5 minutes. */
  readonly restartDelayMsMax?: number | undefined;
  /** Keyed by container name. */
  readonly lastStarts: ReadonlyMap<string, LastStartAttempt>;
  readonly probes: (containerId: string) => ProbeResult;
  readonly resize: PodResizeState;
  /** IDs of the instances that the kubelet stopped in order to restart them, regardless of their exit code. */
  readonly replaced: ReadonlyMap<string, StopReason>;
}

export interface PodTermination {
  /** Containers still running at this time are killed. */
  readonly deadlineMs: number;
}

export type VolumesState =
  | { readonly type: "unmounted" }
  | {
      readonly type: "mounted";
      /** A source changed after the content was written. */
      readonly isStale: boolean;
      /** When the content must be refreshed even if no source changes. */
      readonly refreshAtMs?: number;
    }
  | { readonly type: "failed"; readonly retryAtMs: number };

/** The combined result of a container's probes. */
export interface ProbeResult {
  /** The startup probe has succeeded, or there is none. */
  readonly started: boolean;
  readonly ready: boolean;
  /** The probe whose failure requires a restart. */
  readonly failed?: "liveness" | "startup";
}

export type PodAction =
  | { readonly type: "setUpVolumes"; readonly key: "volumes" }
  | { readonly type: "unmountClaims"; readonly key: "volumes" }
  | { readonly type: "tearDownVolumes"; readonly key: "volumes" }
  | { readonly type: "runSandbox"; readonly key: "sandbox"; readonly attempt: number }
  | { readonly type: "stopSandbox"; readonly key: "sandbox"; readonly sandboxId: string }
  | { readonly type: "removeSandbox"; readonly key: string; readonly sandboxId: string }
  /**
   * A resize shares its key with container starts, so that the two never overlap. A new container must fit within the
   * pod's limits.
   */
  | { readonly type: "resize"; readonly key: "start" }
  | {
      readonly type: "startContainer";
      readonly key: "start";
      readonly sandboxId: string;
      readonly target: ContainerWithRole;
      readonly attempt: number;
      readonly round: number;
      /** ID of an instance of this attempt that was created but never started. */
      readonly leftover?: string;
      /** The backoff that applies to the next restart. */
      readonly backoff?: Backoff;
    }
  | ({ readonly type: "stopContainer"; readonly key: string } & StopRequest)
  /** Starts the hook of a sidecar that may not be signaled yet. */
  | ({ readonly type: "runPreStop"; readonly key: string } & StopRequest)
  | { readonly type: "removeContainer"; readonly key: string; readonly containerId: string };

export interface StopRequest {
  readonly containerId: string;
  readonly name: string;
  readonly deadlineMs: number;
  readonly reason: StopReason;
}

/** With `RoundEnded`, there is no preStop hook and no grace period. */
export type StopReason =
  | "SandboxGone"
  | "StateUnknown"
  | "PostStartHookFailed"
  | "StartupProbeFailed"
  | "LivenessProbeFailed"
  | "SpecChanged"
  | "Resized"
  | "RoundEnded"
  | "PodTerminating";

export interface PodPlan {
  readonly actions: readonly PodAction[];
  /** When to plan again if nothing changes before then. */
  readonly wakeAtMs?: number;
  /** Why containers are waiting, by container name. */
  readonly waiting: ReadonlyMap<string, { readonly reason: string; readonly message: string }>;
  /** Exited instances that are in restart backoff. */
  readonly delayed: readonly ContainerStatus[];
  /** Set if the pod must fail. The worker records this, and the next plan terminates the pod. */
  readonly fail?: { readonly reason: string; readonly message: string };
  /** Every container has exited on its own, and none will be restarted. */
  readonly finished: boolean;
  /** Containers, sandbox and volumes are down. Only exited containers, directories and the API object remain. */
  readonly terminated: boolean;
  /** A node shutdown has stopped the containers and the sandbox. The pod keeps its files, and runs again later. */
  readonly suspended: boolean;
}

/** Minimum time between SIGTERM and SIGKILL, even after the deadline. */
export const graceSecondsMin = 2;

/** Exited instances kept per container in addition to the newest, for `kubectl logs --previous` and `lastState`. */
const previousInstancesKept = 1;

export function planPod(view: PodView): PodPlan {
  const builder = new PlanBuilder(view);
  if (view.termination) planTermination(builder, view.termination.deadlineMs);
  else if (view.finishedAtMs !== undefined || isTerminalPhase(view.pod.status?.phase)) planFinish(builder);
  else if (isEndedByShutdown(view)) builder.fail = shutdownFailure;
  else if (!isOutOfTime(builder)) planRunning(builder);
  return builder.plan();
}

/** Returns instances of one container, newest attempt first. */
export function containerInstancesOf(containers: readonly ContainerStatus[], name: string): readonly ContainerStatus[] {
  return containers.filter((each) => each.name === name).sort((a, b) => b.attempt - a.attempt);
}

const stopKey = ({ id }: Pick<ContainerStatus, "id">): string => `stop:${id}`;

export const isContainerLive = (container: ContainerStatus): boolean =>
  container.state === "running" || container.state === "unknown";

/** Returns whether the container is restarted after this instance has exited. */
export function willRestart(view: PodView, target: ContainerWithRole, exited: ContainerStatus): boolean {
  if (target.role === "ephemeral") return false;
  return (
    shouldRestart(view.pod, target, exitCodeOf(target, exited)) ||
    view.replaced.has(exited.id) ||
    isFromPastRestartRound(view, exited)
  );
}

export const killedExitCode = 137;

/** A script can exit with 0 although one of its commands was OOM-killed, and then it has not initialized the pod. */
const exitCodeOf = ({ role }: ContainerWithRole, { exitCode, reason }: ContainerStatus): number =>
  exitCode === 0 && role === "init" && reason === "OOMKilled" ? killedExitCode : exitCode;

/**
 * Returns whether an app container has exited and will not run again, not even in a new sandbox. If the runtime has lost
 * the container's record, its reported status decides.
 */
export function isContainerFinished(view: PodView, target: ContainerWithRole): boolean {
  const latest = containerInstancesOf(view.containers, target.container.name)[0];
  if (latest) return latest.state === "exited" && !willRestart(view, target, latest);
  const state = reportedStatus(view.pod, target.container.name)?.state;
  const exitCode = state?.running ? killedExitCode : state?.terminated?.exitCode;
  return exitCode !== undefined && view.round === 0 && !shouldRestart(view.pod, target, exitCode);
}

export const isFromPastRestartRound = ({ pod, round }: PodView, instance: ContainerStatus): boolean =>
  restartRoundOf(instance) < round && findContainer(pod, instance.name)?.role !== "ephemeral";

class PlanBuilder {
  readonly view: PodView;
  readonly actions: PodAction[] = [];
  readonly waiting = new Map<string, { reason: string; message: string }>();
  readonly delayed: ContainerStatus[] = [];
  fail: PodPlan["fail"];
  finished = false;
  terminated = false;
  suspended = false;
  #wakeAtMs = Number.POSITIVE_INFINITY;

  constructor(view: PodView) {
    this.view = view;
  }

  /** Allows one action per key at a time. Stops are exempt, because a later stop may have an earlier deadline. */
  push(action: PodAction): void {
    if (action.type !== "stopContainer" && this.isBusy(action.key)) return;
    this.actions.push(action);
  }

  stop({ id, name }: ContainerStatus, how: { readonly deadlineMs: number; readonly reason: StopReason }): void {
    this.push({ type: "stopContainer", key: stopKey({ id }), containerId: id, name, ...how });
  }

  isBusy(key: string): boolean {
    return this.view.busy.has(key) || this.actions.some((action) => action.key === key);
  }

  wakeAt(ms: number): void {
    this.#wakeAtMs = Math.min(this.#wakeAtMs, ms);
  }

  plan(): PodPlan {
    const { actions, waiting, delayed, fail, finished, terminated, suspended } = this;
    const wake = Number.isFinite(this.#wakeAtMs) ? { wakeAtMs: this.#wakeAtMs } : {};
    return { actions, waiting, delayed, finished, terminated, suspended, ...(fail ? { fail } : {}), ...wake };
  }
}

/** Returns whether a node shutdown has interrupted a container that may not run again. */
function isEndedByShutdown(view: PodView): boolean {
  return view.containers.some((instance) => {
    const target = instance.reason === shutdownReason ? findContainer(view.pod, instance.name) : undefined;
    return target !== undefined && target.role !== "ephemeral" && !willRestart(view, target, instance);
  });
}

/** Checks activeDeadlineSeconds, which counts from status.startTime. */
function isOutOfTime(builder: PlanBuilder): boolean {
  const { pod, nowMs } = builder.view;
  const seconds = specOf(pod).activeDeadlineSeconds;
  const startMs = parseTime(pod.status?.startTime);
  if (seconds === undefined || startMs === undefined) return false;
  const deadlineMs = startMs + seconds * 1000;
  if (nowMs < deadlineMs) {
    builder.wakeAt(deadlineMs);
    return false;
  }
  builder.fail = {
    reason: "DeadlineExceeded",
    message: "Pod was active on the node longer than the specified deadline",
  };
  return true;
}

function planRunning(builder: PlanBuilder): void {
  const { view } = builder;
  const sandbox = view.sandboxes[0];
  if (hasEndedForGood(view) || hasFailedInit(view) || hasLostOnlySandbox(view)) return planFinish(builder);
  if (view.shutdown) return planSuspension(builder, view.shutdown);
  if (sandbox?.state !== "ready" || view.isSandboxOutdated) {
    // With Docker and CRI, containers can outlive their sandbox.
    const live = view.containers.filter(isContainerLive);
    if (live.length > 0) return stopInOrder(builder, live, graceEndMs(view, view.nowMs), "SandboxGone");
    planVolumes(builder);
    if (view.nowMs < view.sandboxRetryAtMs) return builder.wakeAt(view.sandboxRetryAtMs);
    return builder.push({ type: "runSandbox", key: "sandbox", attempt: sandbox ? sandbox.attempt + 1 : 0 });
  }

  removeOldSandboxes(builder);
  removeOldInstances(builder);
  planVolumes(builder);
  planResize(builder);
  const ended = view.containers.filter((each) => isContainerLive(each) && isFromPastRestartRound(view, each));
  for (const container of ended) builder.stop(container, { deadlineMs: view.nowMs, reason: "RoundEnded" });
  if (ended.length > 0) return;
  const isInitialized = hasInitialized(view);
  const init = planInitContainers(builder, sandbox, isInitialized);
  if (init === "done" || isInitialized) planAppContainers(builder, sandbox);
  planEphemeralContainers(builder, sandbox);
}

const graceEndMs = ({ pod }: PodView, startMs: number): number => startMs + graceSecondsOf(pod) * 1000;

function planResize(builder: PlanBuilder): void {
  const { resize, nowMs } = builder.view;
  if (resize.dueAtMs === undefined) return;
  if (nowMs < resize.dueAtMs) builder.wakeAt(resize.dueAtMs);
  else builder.push({ type: "resize", key: "start" });
}

/**
 * Returns true after a fence has stopped the pod, because a replacement pod on another node may now use the same
 * claims.
 */
function mustReleaseClaims(view: PodView): boolean {
  const { pod, sandboxes, containers } = view;
  if (!awaitsFence(view) || sandboxes[0]?.state !== "ready" || containers.some(isContainerLive)) return false;
  const hasClaims = specOf(pod).volumes?.some(({ persistentVolumeClaim }) => persistentVolumeClaim) ?? false;
  return hasClaims && containers.some(({ reason }) => reason === "Fenced");
}

const awaitsFence = ({ pod, hasVolumeFence, holdsFence }: PodView): boolean =>
  (hasVolumeFence === true || fenceTimeoutMsOf(pod) !== undefined) && !holdsFence;

/** A running container would keep the old mount, so volumes are remounted only while no container runs or starts. */
const mustRemount = ({ hasBrokenMount = false, volumes, containers, busy }: PodView): boolean =>
  hasBrokenMount && volumes.type === "mounted" && !containers.some(isContainerLive) && !busy.has("start");

function planVolumes(builder: PlanBuilder): void {
  const { volumes, nowMs } = builder.view;
  if (mustReleaseClaims(builder.view)) {
    if (volumes.type === "mounted") builder.push({ type: "unmountClaims", key: "volumes" });
    return builder.wakeAt(nowMs + fenceCheckMs);
  }
  if (mustRemount(builder.view)) return builder.push({ type: "unmountClaims", key: "volumes" });
  if (volumes.type === "mounted" && !volumes.isStale) {
    if (volumes.refreshAtMs === undefined) return;
    if (nowMs < volumes.refreshAtMs) return builder.wakeAt(volumes.refreshAtMs);
  }
  if (volumes.type === "failed" && nowMs < volumes.retryAtMs) return builder.wakeAt(volumes.retryAtMs);
  builder.push({ type: "setUpVolumes", key: "volumes" });
}

const instancesIn = (view: PodView, sandboxId: string | undefined): readonly ContainerStatus[] =>
  view.containers.filter((each) => each.sandboxId === sandboxId);

/**
 * App containers are created only after initialization, so any app container in the current sandbox proves that
 * initialization is complete.
 */
export function hasInitialized(view: PodView): boolean {
  const current = instancesIn(view, view.sandboxes[0]?.id).filter((each) => !isFromPastRestartRound(view, each));
  return specOf(view.pod).containers.some(({ name }) => current.some((each) => each.name === name));
}

/** `blocked` means that app containers may not start yet. */
function planInitContainers(builder: PlanBuilder, sandbox: SandboxStatus, isInitialized: boolean): "done" | "blocked" {
  const { view } = builder;
  const inSandbox = instancesIn(view, sandbox.id);
  const targets = containersOf(view.pod).filter(({ role }) => role === "init" || role === "sidecar");
  const lastBegun = targets.findLastIndex(({ container }) =>
    inSandbox.some((each) => each.name === container.name && !isFromPastRestartRound(view, each)),
  );
  for (const [index, target] of targets.entries()) {
    const isPassed = isInitialized || index < lastBegun;
    const latest = containerInstancesOf(inSandbox, target.container.name)[0];
    if (target.role === "sidecar") {
      planContainer(builder, sandbox, target, latest);
      const isStarted =
        latest?.state === "running" && view.probes(latest.id).started && !isPostStartPending(view, target);
      if (!isStarted && !isPassed) return "blocked";
      continue;
    }
    if (isPassed) continue;
    if (latest?.state === "exited" && !willRestart(view, target, latest)) {
      // The init container succeeded, because `hasFailedInit` has already handled any failure that is not restarted.
      continue;
    }
    planContainer(builder, sandbox, target, latest);
    return "blocked";
  }
  return "done";
}

/** The key that is busy from a container's image pull until its postStart hook has finished. */
export const containerStartKey = (name: string): string => `starting:${name}`;

/** Returns whether the container's postStart hook is still pending. */
export const isPostStartPending = ({ busy }: Pick<PodView, "busy">, { container }: ContainerWithRole): boolean =>
  container.lifecycle?.postStart !== undefined && busy.has(containerStartKey(container.name));

function planAppContainers(builder: PlanBuilder, sandbox: SandboxStatus): void {
  for (const target of containersOf(builder.view.pod)) {
    if (target.role !== "app" || isContainerFinished(builder.view, target)) continue;
    planContainer(builder, sandbox, target, containerInstancesOf(builder.view.containers, target.container.name)[0]);
  }
}

function planEphemeralContainers(builder: PlanBuilder, sandbox: SandboxStatus): void {
  for (const target of containersOf(builder.view.pod)) {
    if (target.role !== "ephemeral") continue;
    const latest = containerInstancesOf(builder.view.containers, target.container.name)[0];
    const isNew = latest
      ? latest.state === "created"
      : !hasRun(reportedStatus(builder.view.pod, target.container.name));
    if (isNew) planContainer(builder, sandbox, target, latest);
  }
}

/** Starts a container that is not running, unless the container must wait. Stops a container that must be replaced. */
function planContainer(
  builder: PlanBuilder,
  sandbox: SandboxStatus,
  target: ContainerWithRole,
  latest: ContainerStatus | undefined,
): void {
  if (latest && isContainerLive(latest)) return planReplacement(builder, target, latest);
  const { view } = builder;
  const { name } = target.container;
  const { failure, backoff: previous } = view.lastStarts.get(name) ?? {};
  if (failure && view.nowMs < failure.retryAtMs) {
    builder.waiting.set(name, { reason: failure.reason, message: failure.message });
    return builder.wakeAt(failure.retryAtMs);
  }
  const backoff = planRestart(builder, target, latest, previous);
  if (backoff === "wait" || view.volumes.type !== "mounted" || mustRemount(view)) return;
  // Without a valid fence, the runtime would reject this start, and the rejection would count as a container failure.
  if (awaitsFence(view)) {
    builder.waiting.set(name, waitingForFence);
    return builder.wakeAt(view.nowMs + fenceCheckMs);
  }
  builder.push({
    type: "startContainer",
    key: "start",
    sandboxId: sandbox.id,
    target,
    attempt: latest?.state === "created" ? latest.attempt : nextAttempt(view, name),
    round: view.round,
    ...(latest?.state === "created" ? { leftover: latest.id } : {}),
    ...(backoff ? { backoff } : {}),
  });
}

function planReplacement(builder: PlanBuilder, target: ContainerWithRole, running: ContainerStatus): void {
  const { view } = builder;
  const { container } = target;
  const reason = replacementReasonOf(view, target, running);
  if (!reason || view.busy.has(containerStartKey(container.name)) || builder.isBusy(stopKey(running))) return;
  const { failed } = view.probes(running.id);
  const probe = failed && container[`${failed}Probe`];
  const graceSeconds = probe?.terminationGracePeriodSeconds ?? specOf(view.pod).terminationGracePeriodSeconds ?? 30;
  builder.stop(running, { deadlineMs: view.nowMs + Number(graceSeconds) * 1000, reason });
}

function replacementReasonOf(
  view: PodView,
  { container, role }: ContainerWithRole,
  running: ContainerStatus,
): StopReason | undefined {
  if (running.state === "unknown") return "StateUnknown";
  // An init container, such as a migration, is not interrupted for a new image.
  if (!view.isStale && role !== "init" && isChanged(container, running)) return "SpecChanged";
  const { failed } = view.probes(running.id);
  if (failed) return failed === "liveness" ? "LivenessProbeFailed" : "StartupProbeFailed";
  return !view.isStale && view.resize.restarts.has(running.id) ? "Resized" : undefined;
}

export const containerHashAnnotation = "io.kubernetes.container.hash";

function isChanged(container: Container, { annotations }: ContainerStatus): boolean {
  const hash = annotations[containerHashAnnotation];
  return hash !== undefined && hash !== containerHash(container);
}

/**
 * Returns `wait` if the container is in backoff or must stay stopped. Otherwise returns the backoff that applies after
 * this start.
 */
function planRestart(
  builder: PlanBuilder,
  { container, role }: ContainerWithRole,
  latest: ContainerStatus | undefined,
  previous: Backoff | undefined,
): Backoff | "wait" | undefined {
  if (latest?.state !== "exited" || role === "ephemeral") return undefined;
  const { view } = builder;
  // Backoff is only for a container that would fail in the same way again.
  const isReplaced = isChanged(container, latest) || view.replaced.get(latest.id) === "Resized";
  const isRequested = view.pod.metadata.annotations?.[startExitedAnnotation]?.endsWith(`//${latest.id}`);
  if (isReplaced || isRequested) return nextBackoff(undefined, latest.finishedAtMs);
  const ended = { ...latest, restarts: latest.attempt };
  if (!view.replaced.has(latest.id) && preventsRestart(containerOptionsOf(view.pod, container.name), ended))
    return "wait";
  if (isResized(container, latest)) return nextBackoff(undefined, latest.finishedAtMs);
  // Being stopped by a fence is not a failure.
  if (latest.reason === "Fenced") return previous ?? nextBackoff(undefined, latest.finishedAtMs);
  // Exiting because of a reboot is not a failure either.
  if (!previous && latest.sandboxId !== view.sandboxes[0]?.id) return nextBackoff(undefined, latest.finishedAtMs);
  const decision = decideRestart(latest, previous, view.nowMs, view.restartDelayMsMax);
  if (decision.type === "restart") return decision.backoff;
  const delay = formatDuration(decision.delayMs);
  const message = `back-off ${delay} restarting failed container=${container.name} pod=${describePod(view.pod)}`;
  builder.waiting.set(container.name, { reason: "CrashLoopBackOff", message });
  builder.delayed.push(latest);
  builder.wakeAt(decision.untilMs);
  return "wait";
}

/** Continues the attempt count from the runtime's records, or from the reported status if there are none. */
export function nextAttempt(view: Pick<PodView, "pod" | "containers">, name: string): number {
  const known = containerInstancesOf(view.containers, name)[0];
  const reported = reportedStatus(view.pod, name);
  const fromStatus = reported ? reported.restartCount + (hasRun(reported) ? 1 : 0) : 0;
  return known ? Math.max(known.attempt + 1, reported?.restartCount ?? 0) : fromStatus;
}

const hasRun = (reported: ApiContainerStatus | undefined): boolean =>
  Boolean(reported?.state?.running ?? reported?.state?.terminated ?? reported?.lastState?.terminated);

export function reportedStatus(pod: Pod, name: string): ApiContainerStatus | undefined {
  const { status } = pod;
  return [
    ...(status?.initContainerStatuses ?? []),
    ...(status?.containerStatuses ?? []),
    ...(status?.ephemeralContainerStatuses ?? []),
  ].find((each) => each.name === name);
}

/** Returns whether every app container has exited and none will be restarted. */
function hasEndedForGood(view: PodView): boolean {
  if (view.busy.has("start")) return false;
  return containersOf(view.pod)
    .filter(({ role }) => role === "app")
    .every((target) => isContainerFinished(view, target));
}

/** A second sandbox would rerun the init containers of a pod in which nothing may run twice. */
function hasLostOnlySandbox({ pod, sandboxes, containers }: PodView): boolean {
  if (sandboxes[0]?.state === "ready" || specOf(pod).restartPolicy !== "Never" || hasRestartAllRule(pod)) return false;
  const targets = containersOf(pod).filter(({ role }) => role !== "sidecar");
  if (targets.some((target) => shouldRestart(pod, target, killedExitCode))) return false;
  return (
    containers.some(({ state }) => state !== "created") ||
    targets.some(({ container }) => hasRun(reportedStatus(pod, container.name)))
  );
}

/**
 * An init container of the newest sandbox failed and will not be restarted. Stays true after the sandbox is stopped.
 */
function hasFailedInit(view: PodView): boolean {
  const sandbox = view.sandboxes[0];
  if (!sandbox || view.busy.has("start")) return false;
  const inSandbox = instancesIn(view, sandbox.id);
  return containersOf(view.pod).some((target) => {
    const latest = target.role === "init" ? containerInstancesOf(inSandbox, target.container.name)[0] : undefined;
    return latest?.state === "exited" && exitCodeOf(target, latest) !== 0 && !willRestart(view, target, latest);
  });
}

/** The pod finished on its own, so its sidecars share the full grace period. */
function planFinish(builder: PlanBuilder): void {
  builder.finished = true;
  const { view } = builder;
  planTermination(builder, graceEndMs(view, view.finishedAtMs ?? view.nowMs));
}

function planTermination(builder: PlanBuilder, deadlineMs: number): void {
  const { shutdown, containers, volumes } = builder.view;
  // A shutdown decides when each pod stops: after its endpoints are withdrawn, and in the order of priority.
  if (shutdown && shutdown.stage !== "stopping" && containers.some(isContainerLive)) return;
  if (!planStop(builder, shutdown?.stage === "stopping" ? shutdown.deadlineMs : deadlineMs)) return;
  if (volumes.type !== "unmounted") return builder.push({ type: "tearDownVolumes", key: "volumes" });
  builder.terminated = true;
}

function planSuspension(builder: PlanBuilder, shutdown: PodShutdown): void {
  if (shutdown.stage !== "stopping" || !planStop(builder, shutdown.deadlineMs)) return;
  if (builder.view.volumes.type === "mounted") return builder.push({ type: "unmountClaims", key: "volumes" });
  builder.suspended = true;
}

/** Stops the containers, and then the sandboxes. Returns true once all have stopped. */
function planStop(builder: PlanBuilder, deadlineMs: number): boolean {
  const { view } = builder;
  for (const container of view.containers) {
    if (container.state === "created" && !view.busy.has("start")) removeInstance(builder, container);
  }
  const live = view.containers.filter(isContainerLive);
  stopInOrder(builder, live, deadlineMs, "PodTerminating");
  if (live.length > 0 || builder.actions.length > 0 || hasBlockingAction(view)) return false;
  const sandbox = view.sandboxes.find(({ id, state }) => state === "ready" || !view.stoppedSandboxes.has(id));
  if (!sandbox) return true;
  if (view.nowMs < view.sandboxRetryAtMs) builder.wakeAt(view.sandboxRetryAtMs);
  else builder.push({ type: "stopSandbox", key: "sandbox", sandboxId: sandbox.id });
  return false;
}

/** The removal of an earlier run may wait for an extension, and must not delay the pod's termination. */
function hasBlockingAction({ busy, containers }: PodView): boolean {
  const removals = containers.filter(({ state }) => state === "exited").map(({ id }) => `remove:${id}`);
  return [...busy].some((key) => !key.startsWith("stop:") && !removals.includes(key));
}

/** Only the signals are ordered. All preStop hooks start at once, because an application may wait for a sidecar's hook. */
function stopInOrder(
  builder: PlanBuilder,
  live: readonly ContainerStatus[],
  deadlineMs: number,
  reason: StopReason,
): void {
  const next = nextToStop(builder.view, live, deadlineMs);
  for (const container of next) builder.stop(container, { deadlineMs, reason });
  for (const { id, name } of live.filter((each) => !next.includes(each))) {
    builder.wakeAt(deadlineMs);
    if (findContainer(builder.view.pod, name)?.container.lifecycle?.preStop)
      builder.push({ type: "runPreStop", key: stopKey({ id }), containerId: id, name, deadlineMs, reason });
  }
}

/** Sidecars stop last, one at a time, in reverse start order. After the deadline, all containers stop together. */
function nextToStop(view: PodView, live: readonly ContainerStatus[], deadlineMs: number): readonly ContainerStatus[] {
  const sidecars = containersOf(view.pod)
    .filter(({ role }) => role === "sidecar")
    .map(({ container }) => container.name);
  const others = live.filter(({ name }) => !sidecars.includes(name));
  if (view.nowMs >= deadlineMs) return live;
  if (others.length > 0) return others;
  const last = [...sidecars].reverse().find((name) => live.some((each) => each.name === name));
  return live.filter(({ name }) => name === last);
}

function removeOldInstances(builder: PlanBuilder): void {
  const names = new Set(builder.view.containers.map(({ name }) => name));
  for (const name of names) {
    const old = containerInstancesOf(builder.view.containers, name).slice(1 + previousInstancesKept);
    for (const instance of old) if (!isContainerLive(instance)) removeInstance(builder, instance);
  }
}

const removeInstance = (builder: PlanBuilder, { id }: ContainerStatus): void =>
  builder.push({ type: "removeContainer", key: `remove:${id}`, containerId: id });

/**
 * Keeps an old sandbox until `removeOldInstances` has removed its last container, because `kubectl logs --previous` may
 * need that container's log.
 */
function removeOldSandboxes(builder: PlanBuilder): void {
  const { view } = builder;
  for (const { id } of view.sandboxes.slice(1)) {
    if (instancesIn(view, id).length === 0)
      builder.push({ type: "removeSandbox", key: `sandbox:${id}`, sandboxId: id });
  }
}
