/**
 * Rules for pods. Each pod has at most one cause, and a workload's pods with the same cause are merged into one
 * problem.
 */
import {
  abbreviateByteQuantity,
  containerOptionsOf,
  controllerOf,
  findCondition,
  imageInspectedReason,
  isConditionTrue,
  pinnedByAnnotation,
  preventsRestart,
  usesVolume,
  volumesMountedReason,
} from "#api/index.ts";
import { hasKeepPodsLabel, isShutDown, isSuspended, shutdownReason } from "#api/kubun/index.ts";
import {
  agentCommandFor,
  eventLastSeen,
  problemObjectOf,
  type ProblemObject,
  type RuleContext,
} from "#api/problems/index.ts";
import type { ContainerStatus, Node, Pod } from "#api/types/core.v1.ts";
import type { BackupState } from "#features/backup/problems/index.ts";
import { unavailableVolumes } from "#features/volumes/problems/rules.ts";
import type { HealthFinding } from "../definitions.ts";
import { findBlockedPods } from "./dead-nodes.ts";
import { imageRestoreOf } from "./images.ts";
import { deletionMsMax } from "./storage.ts";
import { hasAllWorkloads, problemObjectKeyOf, workloadOf } from "./workloads.ts";
import { mayBeRebooting } from "./cluster.ts";

/** `next` is the suggested command, without the leading `agent`. It defaults to describing the pod. */
type Cause = Pick<HealthFinding, "code" | "since" | "parameters" | "detail" | "part" | "node" | "severity"> & {
  readonly next?: string;
};

const namesMax = 5;
/**
 * How long a restarted container counts as crashing after its last exit. The kubelet resets its backoff after the same
 * period.
 */
const recentMs = 600_000;
/** The kubelet's maximum restart backoff. */
const backOffMsMax = 300_000;
/** A running container with fewer restarts is not considered to be in a crash loop. */
const loopRestarts = 3;

export function* podProblems(state: BackupState, context: RuleContext): Iterable<HealthFinding> {
  const { pods = [], nodes = [] } = state;
  const unavailable = unavailableVolumes(state, context);
  const waitingForNodes = new Set(findBlockedPods(state, context).map(({ pod }) => pod));
  const downNodes = new Map(
    nodes
      .filter(({ status }) => !isConditionTrue(status?.conditions, "Ready"))
      .map((node) => [node.metadata.name, node]),
  );
  const areImagesRestoring = imageRestoreOf(state) !== undefined;
  const nodeNames = new Set(nodes.flatMap(({ metadata }) => [metadata.name, metadata.labels?.[hostnameLabel]]));
  const pins = pinsOf(state);
  /** One ready pod per owner. */
  const ready = new Map<string | Pod, Pod>();
  const groups = new Map<string, { object: ProblemObject; members: { name: string; cause: Cause }[] }>();
  for (const pod of pods) {
    const pin = pins.size === 0 ? undefined : pins.get(problemObjectKeyOf(workloadOf(pod)));
    const pinned = pin === undefined ? undefined : pinnedCause(pod, pin, nodes, context);
    const downNode = downNodes.get(pod.spec?.nodeName);
    if (!downNode && isConditionTrue(pod.status?.conditions, "Ready")) ready.set(controllerOf(pod)?.uid ?? pod, pod);
    let cause =
      pinned ?? (downNode ? nodeDownCause(pod, downNode, context) : (hiddenCause(pod, state) ?? causeOf(pod, context)));
    if (cause === undefined) continue;
    // A caller that checks a single object has not tried to read the nodes.
    if (cause.code === "CauseHidden" && !hasAllWorkloads(state)) continue;
    // A pod that waits for an unavailable volume is covered by the volume problem.
    const isWaiting = ["PodUnschedulable", "PodNotStarted", "ContainerNotStarted"].includes(cause.code);
    const mayLackVolume = isWaiting || ["PodNotReady", "HealthCheckFailing", "PodVolumeStale"].includes(cause.code);
    if (mayLackVolume && unavailable.some((volume) => usesVolume(pod, volume))) continue;
    if ((isWaiting || cause.code === "PodNodeDown") && waitingForNodes.has(pod)) continue;
    if (cause.code === "ImageNotPulled" && areImagesRestoring) continue;
    if (cause.code === "PodUnschedulable" && cause.node !== undefined && state.nodes && !nodeNames.has(cause.node))
      cause = { ...cause, code: "PodNodeMissing", parameters: { node: cause.node }, detail: pin };
    if (cause.code === "PodUnschedulable" && nodes.length === 1) {
      const { metadata, spec } = nodes[0]!;
      cause = { ...cause, node: metadata.name, ...(spec?.unschedulable && { next: `uncordon ${metadata.name}` }) };
    }
    const object = workloadOf(pod);
    const key = `${problemObjectKeyOf(object)}/${cause.code}/${cause.part ?? ""}`;
    const group = groups.get(key) ?? { object, members: [] };
    group.members.push({ name: pod.metadata.name ?? "", cause: { node: pod.spec?.nodeName, ...cause } });
    groups.set(key, group);
  }
  const serving = new Set(Array.from(ready.values(), (pod) => problemObjectKeyOf(workloadOf(pod))));
  for (const { object, members } of groups.values()) {
    members.sort((a, b) => context.ageMs(b.cause.since) - context.ageMs(a.cause.since) || (a.name < b.name ? -1 : 1));
    const { next = `describe pod/${members[0]!.name}`, ...cause } = members[0]!.cause;
    // The node's own problem is enough while other replicas serve.
    if (cause.code === "PodNodeDown" && serving.has(problemObjectKeyOf(object))) continue;
    yield {
      ...cause,
      node: members.every((each) => each.cause.node === cause.node) ? cause.node : undefined,
      severity: serving.has(problemObjectKeyOf(object)) ? "warning" : cause.severity,
      object,
      pods: { count: members.length, names: members.slice(0, namesMax).map(({ name }) => name) },
      command: agentCommandFor(object, next),
    };
  }
}

/** Maps the keys of workloads to the reasons that they give for being pinned. */
function pinsOf({ deployments = [], statefulSets = [], jobs = [] }: BackupState): ReadonlyMap<string, string> {
  const kinds = { Deployment: deployments, StatefulSet: statefulSets, Job: jobs };
  const pins = new Map<string, string>();
  for (const [kind, workloads] of Object.entries(kinds)) {
    for (const { metadata } of workloads) {
      const reason = metadata.annotations?.[pinnedByAnnotation];
      if (reason) pins.set(problemObjectKeyOf(problemObjectOf(kind, metadata)), reason);
    }
  }
  return pins;
}

/** Detects a pod that would run on another node if it were not pinned. */
function pinnedCause(pod: Pod, detail: string, nodes: readonly Node[], context: RuleContext): Cause | undefined {
  const name = pinnedNodeOf(pod);
  const node = nodes.find(({ metadata }) => metadata.name === name);
  if (node === undefined || nodes.length === 1 || pod.metadata.deletionTimestamp) return undefined;
  if (pod.status?.phase === "Succeeded" || pod.status?.phase === "Failed" || isKeptDown(pod)) return undefined;
  const ready = findCondition(node.status?.conditions, "Ready");
  const isDown = ready?.status !== "True";
  const since = isDown ? ready?.lastTransitionTime : pod.metadata.creationTimestamp;
  if (!(isDown || (node.spec?.unschedulable && !pod.spec?.nodeName)) || !context.isOverdue(since)) return undefined;
  const next = isDown ? undefined : `uncordon ${name}`;
  return { code: "PodPinned", since, node: name, parameters: { node: name! }, detail, next };
}

/** Detects a service's pod that no longer receives requests, because its node is down. */
function nodeDownCause(pod: Pod, node: Node, context: RuleContext): Cause | undefined {
  const isService = ["Deployment", "StatefulSet"].includes(workloadOf(pod).kind);
  if (!isService || !isWithdrawnWithNode(pod) || (hasKeepPodsLabel(node) && !isShutDown(node))) return undefined;
  const name = node.metadata.name!;
  return {
    code: "PodNodeDown",
    severity: mayBeRebooting(node, context) || hasKeepPodsLabel(node) ? "warning" : undefined,
    since: findCondition(node.status?.conditions, "Ready")?.lastTransitionTime,
    part: name,
    parameters: { node: name },
  };
}

/** Without this, a user who may not read nodes would be told to check the pod's readiness probe. */
const hiddenCause = (pod: Pod, { nodes }: BackupState): Cause | undefined =>
  nodes === undefined && isWithdrawnWithNode(pod) ? { code: "CauseHidden", since: unreadySince(pod) } : undefined;

/** Reports whether the pod is unready because its node has failed or shut down, rather than because of its containers. */
function isWithdrawnWithNode(pod: Pod): boolean {
  const { phase, conditions } = pod.status ?? {};
  const ready = findCondition(conditions, "Ready");
  if (phase !== "Running" || ready?.status !== "False") return false;
  const passesChecks = isConditionTrue(conditions, "ContainersReady") && ready.reason !== "ReadinessGatesNotReady";
  return passesChecks || isSuspended(pod);
}

function causeOf(pod: Pod, context: RuleContext): Cause | undefined {
  const { metadata, spec, status } = pod;
  if (metadata.deletionTimestamp) {
    if (context.ageMs(metadata.deletionTimestamp) < deletionMsMax) return undefined;
    const detail = metadata.finalizers?.length ? `finalizers: ${metadata.finalizers.join(", ")}` : undefined;
    return { code: "PodStuckTerminating", since: metadata.deletionTimestamp, detail };
  }
  if (status?.phase === "Succeeded") return undefined;
  if (status?.phase === "Failed") return controllerOf(pod) ? undefined : failureOf(pod);
  if (!spec?.nodeName) {
    const scheduled = findCondition(status?.conditions, "PodScheduled");
    const since = metadata.creationTimestamp;
    if (scheduled?.reason === "SchedulingGated" || !context.isOverdue(since)) return undefined;
    return {
      code: "PodUnschedulable",
      since,
      node: pinnedNodeOf(pod),
      detail: scheduled?.message,
      next: `plan pod/${metadata.name}`,
    };
  }
  if (
    [imageInspectedReason, volumesMountedReason].includes(status?.containerStatuses?.[0]?.state?.waiting?.reason ?? "")
  )
    return undefined;
  if (isKeptDown(pod))
    return status!.containerStatuses!.some(({ state }) => state?.terminated?.exitCode) ? failureOf(pod) : undefined;
  for (const container of [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]) {
    const cause = waitingCause(pod, container) ?? restartCause(pod, container, context);
    if (cause) return missingHostPathCause(pod, cause) ?? cause;
  }
  if (isConditionTrue(status?.conditions, "Ready")) return staleVolumeCause(pod, context);
  const since = unreadySince(pod);
  if (!context.isOverdue(since) || isPartlyCompleted(pod)) return undefined;
  // After a reboot, the phase stays Running while the sandbox fails, init containers run again, or a volume is missing.
  const lacksSandbox = findCondition(status?.conditions, "PodReadyToStartContainers")?.status === "False";
  const reasons = new Set(status?.containerStatuses?.map(({ state }) => state?.waiting?.reason));
  const isInitializing = reasons.has("PodInitializing");
  const hasStarted =
    status?.phase === "Running" && !lacksSandbox && !isInitializing && !reasons.has("ContainerCreating");
  const code = hasStarted ? "PodNotReady" : "PodNotStarted";
  if (hasStarted && isWithdrawnWithNode(pod))
    return { code, since, detail: `waiting for node ${spec.nodeName} to report the pod's status` };
  // Ignore stale NodeNotReady Events: pods on unready nodes never get this far.
  const warning = context.warningsOf(metadata).find(({ reason }) => reason !== "NodeNotReady");
  const detail = warning?.message ?? (isInitializing ? describeInitialization(pod) : undefined);
  const container = code === "PodNotReady" ? checkedByCommand(pod) : undefined;
  return container ? { code: "HealthCheckFailing", since, detail, parameters: { container } } : { code, since, detail };
}

/**
 * Reports whether the pod is unready only because some containers have completed. Tekton, for example, runs each step
 * of a task in its own container.
 */
function isPartlyCompleted(pod: Pod): boolean {
  const unready = pod.status?.containerStatuses?.filter(({ ready }) => !ready) ?? [];
  return (
    unready.length > 0 && unready.every((each) => each.state?.terminated?.exitCode === 0 && !mustKeepRunning(pod, each))
  );
}

/** The `Initialized` condition stays true after a reboot, and then has no message. */
function describeInitialization({ status }: Pod): string | undefined {
  const current = status?.initContainerStatuses?.findLast(({ state, ready }) => state?.running && !ready);
  return (
    findCondition(status?.conditions, "Initialized")?.message ??
    (current && `init container ${current.name} is still running`)
  );
}

/** Returns the name of a running container that is waiting for a command, rather than a port, to report it ready. */
function checkedByCommand(pod: Pod): string | undefined {
  const isWaiting = (status: ContainerStatus) => {
    const probe = specOf(pod, status)?.readinessProbe;
    const isCommand = probe ? probe.exec : containerOptionsOf(pod, status.name)?.healthcheck?.fromImage;
    return isCommand && status.state?.running && status.started !== false && !status.ready;
  };
  return pod.status?.containerStatuses?.find(isWaiting)?.name;
}

/** The kubelet retries a failing volume, and repeats its Event, well within this period. */
const mountFailureMsMax = 180_000;

/**
 * Detects a volume that the kubelet can no longer update, usually because its ConfigMap or Secret was deleted. The pod
 * keeps its files and stays ready, so only the Event shows that the pod could not start again.
 */
function staleVolumeCause(pod: Pod, context: RuleContext): Cause | undefined {
  const failure = context.warningsOf(pod.metadata).find(({ reason }) => reason === "FailedMount");
  if (failure === undefined) return undefined;
  const ageMs = context.ageMs(eventLastSeen(failure));
  const readyForMs = context.ageMs(findCondition(pod.status?.conditions, "Ready")?.lastTransitionTime);
  if (ageMs > mountFailureMsMax || ageMs >= readyForMs || !context.isOverdue(failure.firstTimestamp)) return undefined;
  return { code: "PodVolumeStale", since: failure.firstTimestamp, detail: failure.message };
}

/** Detects a host path that disappeared under a running pod. The runtime reports this only in its error message. */
function missingHostPathCause({ spec }: Pod, cause: Cause): Cause | undefined {
  if (cause.code !== "ContainerNotStarted") return undefined;
  const path = (spec?.volumes ?? [])
    .map(({ hostPath }) => hostPath?.path)
    // Accept only plain paths, because the path appears in a command that an administrator may paste into a shell.
    .find((each) => each && /^[\w./-]+$/.test(each) && cause.detail?.includes(`${each}: no such file`));
  return path
    ? { ...cause, code: "HostPathMissing", part: path, parameters: { path, node: spec!.nodeName! } }
    : undefined;
}

const hostnameLabel = "kubernetes.io/hostname";

/** Returns the only node that the pod's node selector or required affinity allows by name. */
function pinnedNodeOf({ spec }: Pod): string | undefined {
  const terms = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  const requirements =
    terms.length === 1 ? [...(terms[0]!.matchExpressions ?? []), ...(terms[0]!.matchFields ?? [])] : [];
  const byName = requirements.find(
    ({ key, operator, values }) =>
      (key === hostnameLabel || key === "metadata.name") && operator === "In" && values?.length === 1,
  );
  return spec?.nodeSelector?.[hostnameLabel] ?? byName?.values![0];
}

/** Reports whether all containers have exited and their restart options keep them stopped. */
function isKeptDown(pod: Pod): boolean {
  const { containerStatuses = [] } = pod.status ?? {};
  const isDown = ({ name, state, restartCount: restarts }: ContainerStatus) => {
    const { exitCode, reason } = state?.terminated ?? {};
    return exitCode !== undefined && preventsRestart(containerOptionsOf(pod, name), { exitCode, reason, restarts });
  };
  return containerStatuses.length > 0 && containerStatuses.every(isDown);
}

function unreadySince({ metadata, status }: Pod): string | undefined {
  return findCondition(status?.conditions, "Ready")?.lastTransitionTime ?? metadata.creationTimestamp;
}

function failureOf(pod: Pod): Cause {
  const { message, containerStatuses = [] } = pod.status ?? {};
  const ended = containerStatuses.map(({ state }) => state?.terminated).find((each) => each?.exitCode);
  const detail = message ?? (ended && `${ended.reason ?? "Error"}, exit code ${ended.exitCode}`);
  return { code: "PodFailed", since: ended?.finishedAt ?? unreadySince(pod), detail };
}

function specOf({ spec }: Pod, { name }: ContainerStatus) {
  return [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])].find((each) => each.name === name);
}

function waitingCause(pod: Pod, status: ContainerStatus): Cause | undefined {
  const { name: container = "", state } = status;
  if (!state?.waiting) return undefined;
  const common = { since: unreadySince(pod), detail: state.waiting.message, part: container };
  switch (state.waiting.reason) {
    case "ErrImagePull":
    case "ImagePullBackOff":
    case "ErrImageNeverPull":
    case "InvalidImageName": {
      const image = specOf(pod, status)?.image ?? status.image ?? "";
      return { code: "ImageNotPulled", ...common, part: image, parameters: { image } };
    }
    case "CreateContainerConfigError":
      return { code: "ContainerConfigInvalid", ...common, parameters: { container } };
    case "CreateContainerError":
    case "RunContainerError":
      return { code: "ContainerNotStarted", ...common, parameters: { container } };
    default:
      return undefined;
  }
}

function restartCause(pod: Pod, status: ContainerStatus, context: RuleContext): Cause | undefined {
  const { name: container = "", state, lastState, restartCount: restarts = 0 } = status;
  const ended = state?.terminated ?? lastState?.terminated;
  if (ended === undefined) return undefined;
  const { exitCode = 0, reason, message: detail } = ended;
  const isBackingOff = state?.waiting?.reason === "CrashLoopBackOff";
  // The container stopped with its machine, or its record was lost with a disk. Both count as restarts.
  if (["Unknown", "ContainerStatusUnknown", shutdownReason].includes(reason ?? "") && !isBackingOff) return undefined;
  // Fencing stopped the container, which is reported as a node problem.
  if (reason === "Fenced") return undefined;
  // Init containers and Job containers are expected to exit.
  if (state?.terminated && exitCode === 0 && !mustKeepRunning(pod, status)) return undefined;
  // The time of an exit is optional, but a container that runs again exited before it started.
  const endedAt = ended.finishedAt ?? state?.running?.startedAt;
  if (!isBackingOff && !state?.terminated && context.ageMs(endedAt) >= recentMs) return undefined;
  const [since] = [status.ready ? endedAt : unreadySince(pod), ...backOffsSince(pod, container, context)].sort(
    (a, b) => context.ageMs(b) - context.ageMs(a),
  );
  const next = `logs ${pod.metadata.name} -c ${container} --history`;
  const common = { since, detail, part: container };
  if (reason === "OOMKilled") {
    const limit = specOf(pod, status)?.resources?.limits?.memory ?? "-";
    return {
      code: "PodOutOfMemory",
      ...common,
      parameters: { container, limit: abbreviateByteQuantity(limit), restarts },
    };
  }
  if (reason === "StartError" && !state?.running) {
    return { code: "ContainerNotStarted", ...common, parameters: { container } };
  }
  if (!isBackingOff && restarts < (state?.running ? loopRestarts : 1)) return undefined;
  // A container killed by a failed liveness probe can exit with any code.
  const { livenessProbe, startupProbe } = specOf(pod, status) ?? {};
  const warning = (livenessProbe ?? startupProbe) && context.warningOf(pod.metadata);
  const probe = warning?.reason === "Unhealthy" ? warning.message : undefined;
  const code = exitCode === 0 && probe === undefined ? "PodExiting" : "PodCrashing";
  return { code, ...common, detail: detail ?? probe, parameters: { container, exitCode, restarts }, next };
}

/** A pod can become ready after each restart, so only Events show when a crash loop began. */
function backOffsSince({ metadata }: Pod, container: string, context: RuleContext): readonly (string | undefined)[] {
  return context
    .warningsOf(metadata)
    .filter(
      ({ reason, involvedObject }) => reason === "BackOff" && involvedObject?.fieldPath?.endsWith(`{${container}}`),
    )
    .filter((event) => context.ageMs(eventLastSeen(event)) < backOffMsMax + recentMs)
    .map(({ firstTimestamp, eventTime }) => firstTimestamp ?? eventTime);
}

function mustKeepRunning({ spec }: Pod, { name }: ContainerStatus): boolean {
  const isMain = spec?.containers?.some((each) => each.name === name) ?? false;
  return isMain && (spec?.restartPolicy ?? "Always") === "Always";
}
