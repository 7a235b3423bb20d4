/**
 * Rules for pods. Each pod has at most one cause, and a workload's pods with the same cause are merged into one
 * problem.
 */
import {
  containerOptionsOf,
  controllerOf,
  findCondition,
  imageInspectedReason,
  isConditionTrue,
  keyOf,
  pinnedByAnnotation,
  preventsRestart,
  pvcKeysOf,
  usesVolume,
  volumesMountedReason,
} from "#api/index.ts";
import { hasKeepPodsLabel, isShutDown, isSuspended } from "#api/kubun/index.ts";
import {
  agentCommandFor,
  eventLastSeen,
  problemObjectOf,
  type ProblemObject,
  type RuleContext,
} from "#api/problems/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { ContainerStatus, Node, Pod } from "#api/types/core.v1.ts";
import type { BackupState } from "#features/backup/problems/index.ts";
import { unavailableVolumes } from "#features/volumes/problems/rules.ts";
import type { HealthFinding } from "../definitions.ts";
import { publishedWorkloads } from "../effects.ts";
import { type Cause, statusesOf, unreadySince } from "./cause.ts";
import { containerCause, memoryUnitCause, mustKeepRunning, recordedFailureOf } from "./containers.ts";
import { findBlockedPods } from "./dead-nodes.ts";
import { imageRestoreOf } from "./images.ts";
import { unreadyCause } from "./readiness.ts";
import { hostnameLabel, pinnedNodeOf, schedulingCause } from "./scheduling.ts";
import { deletionMsMax, pvcProblems } from "./storage.ts";
import { cronJobsByJob, hasAllWorkloads, problemObjectKeyOf, workloadOf } from "./workloads.ts";
import { mayBeRebooting } from "./cluster.ts";

const namesMax = 5;

type Codes = readonly Cause["code"][];

/** Problems that an unavailable volume can cause, before and after the pod has started. */
const notStartedCodes: Codes = ["PodNotStarted", "ContainerNotCreated", "ContainerNotStarted", "CommandInVolume"];
const degradedCodes: Codes = [
  "PodNotReady",
  "ProbeFailing",
  "HealthCheckFailing",
  "InitContainerRunning",
  "PodVolumeStale",
];
/** Problems that an unbound claim explains. */
const claimCodes: Codes = ["PodWaitsForClaim", "NoMatchingVolume", "PodNotStarted"];

export function* podProblems(state: BackupState, context: RuleContext): Iterable<HealthFinding> {
  const { pods = [], nodes = [] } = state;
  const unavailable = unavailableVolumes(state, context);
  const waitingForNodes = new Set(findBlockedPods(state, context).map(({ pod }) => pod));
  const downNodes = new Map<string | undefined, Node>(
    nodes
      .filter(({ status }) => !isConditionTrue(status?.conditions, "Ready"))
      .map((node) => [node.metadata.name, node]),
  );
  const areImagesRestoring = imageRestoreOf(state) !== undefined;
  const nodeNames = new Set(nodes.flatMap(({ metadata }) => [metadata.name, metadata.labels?.[hostnameLabel]]));
  const pins = pinsOf(state);
  const cronJobs = cronJobsByJob(state);
  const brokenClaims = new Set(Array.from(pvcProblems(state, context), ({ object }) => keyOf({ metadata: object })));
  /** One ready pod per owner. */
  const ready = new Map<string | Pod, Pod>();
  const groups = new Map<string, { object: ProblemObject; members: { name: string; cause: Cause }[] }>();
  for (const pod of pods) {
    const pin = pins.size === 0 ? undefined : pins.get(problemObjectKeyOf(workloadOf(pod)));
    const pinned = pin === undefined ? undefined : pinnedCause(pod, pin, nodes, context);
    const downNode = downNodes.get(pod.spec?.nodeName);
    if (!downNode && isConditionTrue(pod.status?.conditions, "Ready")) ready.set(controllerOf(pod)?.uid ?? pod, pod);
    let cause =
      pinned ??
      (downNode ? nodeDownCause(pod, downNode, context) : (hiddenCause(pod, state) ?? causeOf(pod, state, context)));
    if (cause === undefined || (isPullPod(pod) && cause.code !== "PodStuckTerminating")) continue;
    // A caller that checks a single object has not tried to read the nodes.
    if (cause.code === "CauseHidden" && !hasAllWorkloads(state)) continue;
    const isUnscheduled = !pod.spec?.nodeName && !pinned && !pod.metadata.deletionTimestamp;
    // A pod that waits for an unavailable volume is covered by the volume problem.
    const isWaiting = isUnscheduled || notStartedCodes.includes(cause.code);
    const mayLackVolume = isWaiting || degradedCodes.includes(cause.code);
    if (mayLackVolume && unavailable.some((volume) => usesVolume(pod, volume))) continue;
    if ((isWaiting || cause.code === "PodNodeDown") && waitingForNodes.has(pod)) continue;
    // The scheduler records nothing while it waits for a claim to be provisioned.
    const mayLackClaim = claimCodes.includes(cause.code) || (cause.code === "PodUnschedulable" && !cause.detail);
    if (mayLackClaim && pvcKeysOf(pod).some((key) => brokenClaims.has(key))) continue;
    if (["ImageNotPulled", "ImageNotPresent"].includes(cause.code) && areImagesRestoring) continue;
    const node = isWaiting && !pod.status?.startTime ? pod.spec?.nodeName || pinnedNodeOf(pod) : undefined;
    if (node !== undefined && state.nodes && !nodeNames.has(node))
      cause = { ...cause, code: "PodNodeMissing", node, parameters: { node }, detail: pin };
    const workload = workloadOf(pod);
    const object = cronJobs.get(problemObjectKeyOf(workload)) ?? workload;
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

/** Such a pod only obtains an image for a deployment, which reports the outcome itself. */
const isPullPod = (pod: Pod): boolean =>
  pod.spec?.containers?.every(({ name }) => containerOptionsOf(pod, name)?.inspectImage) === true;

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
  const name = node.metadata.name;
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

function causeOf(pod: Pod, state: BackupState, context: RuleContext): Cause | undefined {
  const { metadata, spec, status } = pod;
  if (metadata.deletionTimestamp) {
    if (context.ageMs(metadata.deletionTimestamp) < deletionMsMax) return undefined;
    const detail = metadata.finalizers?.length ? `finalizers: ${metadata.finalizers.join(", ")}` : undefined;
    return { code: "PodStuckTerminating", since: metadata.deletionTimestamp, detail };
  }
  if (status?.phase === "Succeeded") return undefined;
  if (status?.phase === "Failed") return controllerOf(pod) ? undefined : failureOf(pod);
  if (!spec?.nodeName) return schedulingCause(pod, state.nodes, context);
  if (
    [imageInspectedReason, volumesMountedReason].includes(status?.containerStatuses?.[0]?.state?.waiting?.reason ?? "")
  )
    return undefined;
  if (isKeptDown(pod)) return keptDownCause(pod, state);

  const cause = memoryUnitCause(pod, "limits") ?? containerCause(pod, context);
  if (cause) return cause;
  if (isConditionTrue(status?.conditions, "Ready"))
    return staleVolumeCause(pod, context) ?? memoryUnitCause(pod, "requests");

  const since = unreadySince(pod);
  if (!context.isOverdue(since) || isPartlyCompleted(pod)) return undefined;
  const unready = { ...unreadyCause(pod, context), since };
  if (unready.code === "PodNotStarted" || !isWithdrawnWithNode(pod)) return unready;
  return { code: "PodNotReady", since, detail: `waiting for node ${spec.nodeName} to report the pod's status` };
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

/** The kubelet retries a failing volume, and repeats its Event, well within this period. */
const mountFailureMsMax = 180_000;

/**
 * Detects a volume that the kubelet can no longer update, usually because its ConfigMap or Secret was deleted. The pod
 * keeps its files and stays ready, so only the Event shows that the pod could not start again.
 */
function staleVolumeCause(pod: Pod, context: RuleContext): Cause | undefined {
  const failure = context.warningOf(pod.metadata, ["FailedMount"]);
  if (failure === undefined) return undefined;
  const ageMs = context.ageMs(eventLastSeen(failure));
  const readyForMs = context.ageMs(findCondition(pod.status?.conditions, "Ready")?.lastTransitionTime);
  if (ageMs > mountFailureMsMax || ageMs >= readyForMs || !context.isOverdue(failure.firstTimestamp)) return undefined;
  return { code: "PodVolumeStale", since: failure.firstTimestamp, detail: failure.message };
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

/** A service that exits with 0 may be a script, unless it is published. */
function keptDownCause(pod: Pod, state: BackupState): Cause | undefined {
  const { kind, name, namespace } = workloadOf(pod);
  const isOwner = ({ metadata }: Deployment) => metadata.name === name && metadata.namespace === namespace;
  const hasFailed = statusesOf(pod).some((each) => each.state?.terminated?.exitCode);
  if (kind !== "Deployment") return hasFailed ? failureOf(pod) : undefined;
  const isDown = hasFailed || publishedWorkloads(state, state.deployments?.filter(isOwner) ?? []).size > 0;
  return isDown ? { ...failureOf(pod), severity: "critical" } : undefined;
}

function failureOf(pod: Pod): Cause {
  const exited = statusesOf(pod).filter(({ state }) => state?.terminated);
  const failed = exited.find(({ state }) => state!.terminated!.exitCode) ?? (isKeptDown(pod) ? exited[0] : undefined);
  const ended = failed?.state?.terminated;
  const since = ended?.finishedAt ?? unreadySince(pod);
  const recorded = recordedFailureOf(pod);
  if (recorded) return { ...recorded, since, severity: "warning" };

  const detail = pod.status?.message ?? (ended && `${ended.reason ?? "Error"}, exit code ${ended.exitCode}`);
  return { code: "PodFailed", since, detail, ...(failed && { next: `logs ${pod.metadata.name} -c ${failed.name}` }) };
}
