/**
 * Computes a PodStatus from the same `PodView` that `plan.ts` uses.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/status
 */
import {
  findCondition,
  formatAmounts,
  formatTime,
  hasPodLevelResources,
  hasResourceClaims,
  podResourceAmounts,
} from "#api/index.ts";
import { closedPortsCondition } from "#api/kubun/index.ts";
import type { ContainerStatus as ApiContainerStatus, Pod, PodCondition, PodStatus } from "#api/types/core.v1.ts";
import { type ContainerStatusInput, containerStatusOf, unknownTerminatedState } from "./container-status.ts";
import { hasInitialized, isContainerLive, type PodView } from "./plan.ts";
import { type ContainerRole, containersOf, isTerminalPhase, qosClassOf, specOf } from "./pod-spec.ts";
import { hasRestartAllRule, restartRoundOf } from "./rounds.ts";

export interface PodStatusInput extends ContainerStatusInput {
  readonly hostIps: readonly string[];
  /** Used as the start time if the status has none yet. */
  readonly acceptedAtMs: number;
  /** The message of `closedPortsCondition`. */
  readonly closedPorts?: string | undefined;
  /** Set if the kubelet has failed the pod. */
  readonly failure?: { readonly reason: string; readonly message: string; readonly isDisruption?: boolean };
}

export function podStatusOf(input: PodStatusInput): PodStatus {
  const { view } = input;
  const { pod } = view;
  const previous = pod.status ?? ({} as PodStatus);
  const roles = containersOf(pod);
  const statuses = new Map(roles.map((target) => [target.container.name, containerStatusOf(input, target)]));
  const ofRole = (...wanted: readonly ContainerRole[]) =>
    roles.filter(({ role }) => wanted.includes(role)).map(({ container }) => statuses.get(container.name)!);

  const phase = phaseOf(input, ofRole);
  const podIps = podIpsOf(input, phase);
  const failure = input.failure ?? (isTerminalPhase(previous.phase) ? previous : undefined);
  const ephemeral = ofRole("ephemeral");
  const init = ofRole("init", "sidecar");
  const isPastInit = hasInitialized(view) || ofRole("init").every(({ ready }) => ready);
  const status: PodStatus = {
    ...previous,
    observedGeneration: pod.metadata.generation,
    phase,
    conditions: conditionsOf(input, { phase, ofRole }),
    reason: failure?.reason,
    message: failure?.message,
    hostIP: input.hostIps[0],
    hostIPs: input.hostIps.map((ip) => ({ ip })),
    podIP: podIps?.[0]?.ip,
    podIPs: podIps,
    startTime: previous.startTime ?? formatTime(input.acceptedAtMs),
    qosClass: previous.qosClass ?? qosClassOf(pod),
    ...podLevelResourcesOf(view),
    initContainerStatuses: phase === "Failed" ? endBegunInit(init) : init,
    containerStatuses: phase === "Failed" && isPastInit ? ofRole("app").map(endWaiting) : ofRole("app"),
    ephemeralContainerStatuses: ephemeral.length > 0 ? ephemeral : undefined,
  };
  if (init.length === 0) delete (status as Partial<PodStatus>).initContainerStatuses;
  // Omit the container statuses, so that kubectl shows the reason why the node rejected the pod.
  const isRefused = failure?.reason && !previous.containerStatuses && view.sandboxes.length === 0;
  if (isRefused) Object.assign(status, { initContainerStatuses: undefined, containerStatuses: undefined });
  return Object.fromEntries(Object.entries(status).filter(([, value]) => value !== undefined)) as unknown as PodStatus;
}

/**
 * Replaces the pod's status with the last status that the kubelet computed. The kubelet needs the previous status
 * to compute the next one, because it carries over details that the runtime no longer has. The pod object lags behind
 * the kubelet's writes, so using the object's own status would make two statuses alternate forever.
 */
export function withLastComputedStatus(pod: Pod, last: PodStatus | undefined): Pod {
  if (last === undefined) return pod;
  const { containerStatuses, initContainerStatuses, ephemeralContainerStatuses, podIPs, resources } = last;
  const history = { containerStatuses, initContainerStatuses, ephemeralContainerStatuses, podIPs, resources };
  return { ...pod, status: { ...pod.status, ...history } };
}

/**
 * A pod that waits for a new sandbox reports no address, because another pod may get its former one, and would inherit
 * its endpoints and NetworkPolicy grants. Offline mode needs that address across a shutdown, to assign it again.
 */
function podIpsOf({ view, plan, hostIps }: PodStatusInput, phase: PodStatus["phase"]): PodStatus["podIPs"] {
  const {
    pod,
    sandboxes: [sandbox],
  } = view;
  if (specOf(pod).hostNetwork) return hostIps.map((ip) => ({ ip }));
  const isEnding = isTerminalPhase(phase) || plan.finished || view.termination || view.shutdown;
  if (sandbox?.state !== "ready" && !isEnding && !view.isStale) return undefined;
  return sandbox?.ips.length ? sandbox.ips.map((ip) => ({ ip })) : pod.status?.podIPs;
}

/** Marks a waiting container of a failed pod as terminated. */
const endWaiting = (status: ApiContainerStatus): ApiContainerStatus =>
  status.state?.waiting ? { ...status, state: { terminated: unknownTerminatedState } } : status;

/** Init containers whose turn never came keep waiting. */
function endBegunInit(statuses: readonly ApiContainerStatus[]): ApiContainerStatus[] {
  const last = statuses.findLastIndex(({ state, lastState }) => !state?.waiting || lastState?.terminated);
  return statuses.map((each, index) => (index <= Math.max(0, last) ? endWaiting(each) : each));
}

/**
 * Only pods with pod-level resources get `resources`. For other pods, the container statuses carry the same
 * information.
 */
function podLevelResourcesOf({ pod, resize }: PodView): Pick<PodStatus, "allocatedResources" | "resources"> {
  const requests = podResourceAmounts(pod, "requests");
  const allocatedResources = requests.size > 0 ? formatAmounts(requests) : undefined;
  if (!hasPodLevelResources(specOf(pod))) return { allocatedResources };
  const resources = (resize.inProgress && pod.status?.resources) || specOf(pod).resources;
  return { allocatedResources, resources };
}

type OfRole = (...roles: readonly ContainerRole[]) => readonly ApiContainerStatus[];

/**
 * The phase becomes Succeeded or Failed only when no container runs and all devices are released. Clients rely on this
 * guarantee.
 */
function phaseOf(input: PodStatusInput, ofRole: OfRole): NonNullable<PodStatus["phase"]> {
  const { view, plan } = input;
  const reported = view.pod.status?.phase;
  if (reported && isTerminalPhase(reported)) return reported;
  const apps = ofRole("app");
  const isUp = view.containers.some(isContainerLive) || view.busy.has("start");
  const hasDevices = hasResourceClaims(view.pod) && view.volumes.type !== "unmounted";
  if ((view.termination || plan.finished) && !isUp && !hasDevices) {
    const succeeded = !input.failure && apps.every(({ state }) => state?.terminated?.exitCode === 0);
    return succeeded ? "Succeeded" : "Failed";
  }
  return apps.some(({ state, lastState }) => state?.waiting && !lastState?.terminated) ? "Pending" : "Running";
}

interface OwnCondition {
  readonly type: string;
  readonly isTrue: boolean;
  readonly reason?: string;
  readonly message?: string | undefined;
  /** Defaults to the pod's generation. */
  readonly generation?: number | undefined;
}

/** The kubelet removes these conditions when they no longer hold. */
export const transientConditions: readonly string[] = ["PodResizePending", "PodResizeInProgress", closedPortsCondition];

/**
 * Returns the kubelet's own conditions. The status writer merges in other clients' conditions, and preserves transition
 * times.
 */
function conditionsOf(input: PodStatusInput, { phase, ofRole }: { phase: string; ofRole: OfRole }): PodCondition[] {
  const { pod, nowMs } = input.view;
  const containersReady = containersReadyCondition(phase, [...ofRole("sidecar"), ...ofRole("app")]);
  const conditions: readonly OwnCondition[] = [
    sandboxCondition(input.view),
    initializedCondition(input, phase, ofRole("init", "sidecar")),
    readyCondition(pod, containersReady),
    containersReady,
    ...disruptionCondition(input),
    ...resizeConditions(input),
    ...restartingCondition(input, phase),
    { type: "PodScheduled", isTrue: true },
    ...(containersReady.isTrue ? portsCondition(input) : []),
  ];
  return conditions.map(({ type, isTrue, reason, message, generation = pod.metadata.generation }) => ({
    type,
    status: isTrue ? "True" : "False",
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    lastTransitionTime: formatTime(nowMs),
    ...(reason ? { reason } : {}),
    ...(message ? { message } : {}),
  }));
}

const portsCondition = ({ closedPorts: message }: PodStatusInput): readonly OwnCondition[] =>
  message ? [{ type: closedPortsCondition, isTrue: true, reason: "ConnectionRefused", message }] : [];

/** Controllers and pod failure policies rely on this condition. */
function disruptionCondition({ failure }: PodStatusInput): readonly OwnCondition[] {
  if (!failure?.isDisruption) return [];
  return [{ type: "DisruptionTarget", isTrue: true, reason: "TerminationByKubelet", message: failure.message }];
}

function resizeConditions({ view: { resize, termination }, plan }: PodStatusInput): readonly OwnCondition[] {
  if (termination || plan.finished) return [];
  const { pending, inProgress } = resize;
  const failure = inProgress?.error === undefined ? {} : { reason: "Error", message: inProgress.error };
  return [
    ...(pending ? [{ type: "PodResizePending", isTrue: true, ...pending }] : []),
    ...(inProgress
      ? [{ type: "PodResizeInProgress", isTrue: true, generation: inProgress.generation, ...failure }]
      : []),
  ];
}

/** True from the exit that ends a round (see `rounds.ts`) until the first container of the next round is created. */
function restartingCondition({ view, plan }: PodStatusInput, phase: string): readonly OwnCondition[] {
  if (!hasRestartAllRule(view.pod)) return [];
  const type = "AllContainersRestarting";
  if (isTerminalPhase(phase)) return [terminalCondition(type, phase)];
  const { round } = view;
  const isRestarting = round > 0 && !view.containers.some((each) => restartRoundOf(each) === round);
  if (!isRestarting || view.termination || plan.finished) return [{ type, isTrue: false }];
  const message = "container exited with restart policy rule";
  return [{ type, isTrue: true, reason: "RestartAllContainersStarted", message }];
}

function sandboxCondition({ pod, sandboxes: [sandbox] }: PodView): OwnCondition {
  const isTrue = sandbox?.state === "ready" && (sandbox.ips.length > 0 || specOf(pod).hostNetwork === true);
  return { type: "PodReadyToStartContainers", isTrue, ...(!isTrue && { reason: "PodSandboxNotReady" }) };
}

function initializedCondition(
  input: PodStatusInput,
  phase: string,
  statuses: readonly ApiContainerStatus[],
): OwnCondition {
  const type = "Initialized";
  if (phase === "Succeeded") return { type, isTrue: true, reason: "PodCompleted" };
  const sidecars = new Set(
    containersOf(input.view.pod).flatMap(({ container, role }) => (role === "sidecar" ? [container.name] : [])),
  );
  const wasInitialized = findCondition(input.view.pod.status?.conditions, type)?.status === "True";
  if (wasInitialized || hasInitialized(input.view)) return { type, isTrue: true };
  const incomplete = statuses.filter((each) => !(sidecars.has(each.name) ? each.started : each.ready));
  if (incomplete.length === 0) return { type, isTrue: true };
  const message = `containers with incomplete status: [${incomplete.map(({ name }) => name).join(" ")}]`;
  return { type, isTrue: false, reason: "ContainersNotInitialized", message };
}

function containersReadyCondition(phase: string, statuses: readonly ApiContainerStatus[]): OwnCondition {
  const type = "ContainersReady";
  if (isTerminalPhase(phase)) return terminalCondition(type, phase);
  const unready = statuses.filter(({ ready }) => !ready);
  if (unready.length === 0) return { type, isTrue: true };
  const message = `containers with unready status: [${unready.map(({ name }) => name).join(" ")}]`;
  return { type, isTrue: false, reason: "ContainersNotReady", message };
}

const terminalCondition = (type: string, phase: string): OwnCondition => ({
  type,
  isTrue: false,
  reason: phase === "Failed" ? "PodFailed" : "PodCompleted",
});

function readyCondition(pod: Pod, containersReady: OwnCondition): OwnCondition {
  if (!containersReady.isTrue) return { ...containersReady, type: "Ready" };
  const problems = (specOf(pod).readinessGates ?? []).flatMap(({ conditionType }) => {
    const condition = pod.status?.conditions?.find(({ type }) => type === conditionType);
    if (!condition) return [`corresponding condition of pod readiness gate "${conditionType}" does not exist.`];
    if (condition.status === "True") return [];
    return [`the status of pod readiness gate "${conditionType}" is not "True", but ${condition.status}`];
  });
  if (problems.length === 0) return { type: "Ready", isTrue: true };
  return { type: "Ready", isTrue: false, reason: "ReadinessGatesNotReady", message: problems.join(", ") };
}
