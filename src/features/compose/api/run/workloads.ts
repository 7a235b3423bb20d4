/**
 * Stops and reruns a single workload. A stopped service keeps its workload, so it can start without the Compose files:
 * a Deployment has no replicas, a Job or CronJob is suspended, and a DaemonSet selects no node.
 */
import {
  filesFromAnnotation,
  formatPredecessors,
  startExitedAnnotation,
  waitingPredecessorsOf,
} from "#api/application/index.ts";
import { undefinedIfNotFound, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { controllerOf, type Draft, gracePeriodAnnotation, isConditionTrue, type KubeObject } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod, Volume } from "#api/types/core.v1.ts";
import type { Workload } from "../convert/workload.ts";
import { composeAnnotations, composeLabels, composeServiceOf } from "../names.ts";
import { desiredPodCount, isUpToDate } from "./conditions.ts";
import { deleteObject, mergePatch } from "#features/releases/api/index.ts";
import {
  type ProjectObserver,
  servicePodsOf,
  type ProjectHandle,
  type ProjectSnapshot,
  podContainerState,
} from "./observer.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

/** The context of one command. */
export interface ComposeOperation {
  readonly handle: ProjectHandle;
  readonly observer: ProjectObserver;
  /** The project's state when the command began. */
  readonly before: ProjectSnapshot;
  /** Overrides `stop_grace_period`. 0 kills the containers. */
  readonly timeoutSeconds?: number | undefined;
  /** Marks the pods of a restart, so that a new leader can tell that it has happened. Defaults to now. */
  readonly restartTime?: string;
}

export const isBatchWorkload = ({ kind }: Workload): boolean => kind === "Job" || kind === "CronJob";

export function isStopped(workload: Workload): boolean {
  if (isBatchWorkload(workload)) return (workload as Job).spec?.suspend === true;
  if (workload.kind === "Deployment") return desiredPodCount(workload) === 0;
  return serviceTemplateOf(workload).spec!.nodeSelector?.[composeLabels.stopped] !== undefined;
}

/** Returns true if the service was stopped, or none of its containers will run again by itself. */
export function isServiceDown(snapshot: ProjectSnapshot, workload: Workload): boolean {
  if (workload.kind === "CronJob") return isStopped(workload);
  const pods = servicePodsOf(snapshot, composeServiceOf(workload)!);
  const hasEnded = workload.kind === "Job" && !(workload as Job).status?.active;
  return isStopped(workload) || ((pods.length > 0 || hasEnded) && pods.every((pod) => hasExited(snapshot, pod)));
}

export const hasExited = (snapshot: ProjectSnapshot, pod: Pod): boolean =>
  ["exited", "failed"].includes(podContainerState(snapshot, pod).type);

/** If no container is healthy, a rolling update protects nothing, and might wait forever. */
export const isServing = (snapshot: ProjectSnapshot, workload: Workload): boolean =>
  !isStopped(workload) &&
  servicePodsOf(snapshot, composeServiceOf(workload)!).some(
    (pod) => podContainerState(snapshot, pod).type === "running",
  );

/** Returns the number of replicas that a Deployment has when it is not stopped. */
export const replicasToRun = (workload: Workload): number =>
  desiredPodCount(workload) || Number(workload.metadata.annotations?.[composeAnnotations.replicas] ?? 1);

/**
 * Stops the workload and waits for its pods. Their nodes keep their files. A Job that has ended keeps its pods, with
 * their logs and exit codes.
 */
export async function stopWorkload(operation: ComposeOperation, workload: Workload): Promise<void> {
  const pods = servicePodsOf(operation.before, composeServiceOf(workload)!);
  if (workload.kind === "Job" && pods.length > 0 && pods.every(hasTerminalPhase)) return;
  await applyStopTimeout(operation, workload);
  const annotations = { [composeAnnotations.replicas]: String(replicasToRun(workload)) };
  const metadata = { annotations: handoverOf(operation.before, workload) };
  const patches: Readonly<Record<string, object>> = {
    Deployment: { metadata: { annotations }, spec: { replicas: 0, template: { metadata } } },
    Job: { metadata, spec: { suspend: true } },
    CronJob: { spec: { suspend: true } },
    DaemonSet: { spec: { template: { metadata, spec: { nodeSelector: { [composeLabels.stopped]: "true" } } } } },
  };
  await mergePatch(operation.handle, workload, patches[workload.kind!]!);
  if (workload.kind === "CronJob") await deleteActiveRuns(operation.handle, workload);
  await untilGone(operation, composeServiceOf(workload)!, (pod) => isBatchWorkload(workload) && hasTerminalPhase(pod));
}

/** Suspending a CronJob does not stop the Jobs that it has already started. */
async function deleteActiveRuns(handle: ProjectHandle, { metadata: { uid } }: Workload): Promise<void> {
  const { client, namespace } = handle;
  const { items } = await client.list(resourceReferences.jobs, {
    namespace,
    labelSelector: composeLabels.scheduledRun,
  });
  const hasFinished = ({ status }: Job) =>
    ["Complete", "Failed"].some((type) => isConditionTrue(status?.conditions, type));
  const active = items.filter((job) => controllerOf(job)?.uid === uid && !hasFinished(job));
  await Promise.all(active.map((job) => deleteObject(handle, job)));
}

const hasTerminalPhase = ({ status }: Pod): boolean => status?.phase === "Succeeded" || status?.phase === "Failed";

/** Deletes the workload and waits for its pods. */
export async function removeWorkload(operation: ComposeOperation, workload: Workload): Promise<void> {
  await applyStopTimeout(operation, workload);
  await deleteObject(operation.handle, workload);
  await untilGone(operation, composeServiceOf(workload)!);
}

/**
 * Waits for the pods of workloads that are already deleted, whoever did so, because they may still write to a volume.
 * Returns false if there are none.
 */
export async function awaitRemovedWorkloads(operation: ComposeOperation): Promise<boolean> {
  const { handle, before } = operation;
  const services = new Set(before.pods.flatMap((pod) => composeServiceOf(pod) ?? []));
  const removed = services.difference(new Set(before.workloads.map(composeServiceOf)));
  const waits = [...removed].map(async (name) => {
    const pods = servicePodsOf(before, name).filter((pod) => !hasTerminalPhase(pod));
    const staying = new Set<string>();
    for (const pod of pods)
      if (!pod.metadata.deletionTimestamp && !(await hasLostOwner(handle, pod))) staying.add(pod.metadata.uid);
    if (staying.size === pods.length) return false;
    await untilGone(operation, name, (pod) => hasTerminalPhase(pod) || staying.has(pod.metadata.uid));
    return true;
  });
  return (await Promise.all(waits)).includes(true);
}

/** Reports whether the garbage collector is going to delete the object. It keeps what `--cascade=orphan` has left. */
async function hasLostOwner(handle: ProjectHandle, object: KubeObject): Promise<boolean> {
  const { replicaSets, deployments, daemonSets, jobs, cronJobs } = resourceReferences;
  const resources: readonly ResourceReference<KubeObject>[] = [replicaSets, deployments, daemonSets, jobs, cronJobs];
  const owner = controllerOf(object);
  const resource = resources.find(({ kind }) => kind === owner?.kind);
  if (!owner || !resource) return false;
  const live = await undefinedIfNotFound(
    handle.client.get(resource, { namespace: handle.namespace, name: owner.name }),
  );
  return live?.metadata.uid !== owner.uid || hasLostOwner(handle, live);
}

/**
 * Stops the workload's containers, and then starts new ones with their files. A stopped workload starts too. `volumes`
 * replaces the volumes in its template.
 */
export async function rerunWorkload(
  operation: ComposeOperation,
  workload: Workload,
  volumes?: readonly Volume[],
): Promise<void> {
  const { handle, before } = operation;
  if (workload.kind === "CronJob") {
    const jobTemplate = { spec: { template: { spec: { volumes } } } };
    await mergePatch(handle, workload, { spec: { suspend: false, jobTemplate } });
    return;
  }
  const handover = handoverOf(before, workload);
  if (workload.kind === "Job") {
    await removeWorkload(operation, workload);
    await handle.client.create(resourceReferences.jobs, copyOfJob(workload as Job, handover, volumes));
    return;
  }
  await applyStopTimeout(operation, workload);
  // Two restarts may happen in the same second.
  const restartedAt = operation.restartTime ?? new Date(handle.clock.now()).toISOString();
  const metadata = { annotations: { ...handover, [composeAnnotations.restartedAt]: restartedAt } };
  if (workload.kind === "DaemonSet") {
    const template = { metadata, spec: { volumes, ...resumeDaemonSetPatch } };
    await mergePatch(handle, workload, { spec: { template } });
    return;
  }
  const spec = { template: { metadata, spec: { volumes } }, replicas: replicasToRun(workload) };
  // The Deployment controller stops the pods that hand over their files before it starts their successors.
  await mergePatch(handle, workload, { spec });
}

/** Returns the annotation that gives the files of the workload's current containers to its next pods. */
function handoverOf(snapshot: ProjectSnapshot, workload: Workload): Readonly<Record<string, string>> {
  const pods = servicePodsOf(snapshot, composeServiceOf(workload)!);
  const current = pods
    .filter((pod) => isUpToDate(pod, workload) && !pod.metadata.deletionTimestamp && pod.status?.reason !== "Evicted")
    .flatMap(({ metadata: { uid }, spec: { nodeName } }) => (nodeName ? [{ uid, node: nodeName }] : []));
  const list = formatPredecessors([...current, ...waitingPredecessorsOf(workload, pods)]);
  return list ? { [filesFromAnnotation]: list } : {};
}

/** An older kubelet ignores `startExitedAnnotation`. */
const startExitedMsMax = 20_000;

/** Runs the exited containers of a workload again, without touching its others. Returns false if there are none. */
export async function startExitedContainers(
  { handle, observer, before }: ComposeOperation,
  workload: Workload,
): Promise<boolean> {
  const containerIdOf = (pod: Pod | undefined) => pod?.status?.containerStatuses?.[0]?.containerID;
  const startInPlace = async (pod: Pod): Promise<boolean> => {
    if (hasTerminalPhase(pod) || podContainerState(before, pod).type !== "exited") return false;
    const metadata = { annotations: { [startExitedAnnotation]: containerIdOf(pod) } };
    await undefinedIfNotFound(mergePatch(handle, pod, { metadata }));
    const untilMs = handle.clock.now() + startExitedMsMax;
    return observer.until(({ pods, nowMs }) => {
      const now = pods.find((each) => each.metadata.uid === pod.metadata.uid);
      return containerIdOf(now) !== containerIdOf(pod) || (nowMs > untilMs ? false : undefined);
    });
  };
  const exited = servicePodsOf(before, composeServiceOf(workload)!).filter(
    (pod) => isUpToDate(pod, workload) && hasExited(before, pod),
  );
  await Promise.all(exited.map(async (pod) => (await startInPlace(pod)) || deleteObject(handle, pod)));
  return exited.length > 0;
}

/** The patch for a pod spec that starts a stopped DaemonSet. */
const resumeDaemonSetPatch = { nodeSelector: { [composeLabels.stopped]: null } };

/** Omits the selector and the labels that the API server generated for the old Job. */
function copyOfJob(
  { metadata: { name, namespace, labels, annotations }, spec }: Job,
  handover: Readonly<Record<string, string>>,
  volumes?: readonly Volume[],
): Draft<Job> {
  const { selector: _, suspend: __, template, ...rest } = spec;
  const { [composeAnnotations.skipped]: ___, [filesFromAnnotation]: ____, ...kept } = annotations ?? {};
  const own = Object.entries(template.metadata!.labels!).filter(
    ([key]) => !/(^|\/)(controller-uid|job-name)$/.test(key),
  );
  return {
    metadata: { name, namespace, labels, annotations: kept },
    spec: {
      ...rest,
      template: {
        metadata: {
          ...template.metadata,
          labels: Object.fromEntries(own),
          annotations: { ...template.metadata!.annotations, ...handover },
        },
        spec: { ...template.spec, ...(volumes && { volumes: [...volumes] }) },
      },
    },
  };
}

/** Sets the grace period with which the workload's controller will delete the current pods. */
export async function applyStopTimeout(
  { handle, before, timeoutSeconds }: ComposeOperation,
  workload: Workload,
): Promise<void> {
  if (timeoutSeconds === undefined) return;
  const metadata = { annotations: { [gracePeriodAnnotation]: String(timeoutSeconds) } };
  const pods = servicePodsOf(before, composeServiceOf(workload)!);
  await Promise.all(pods.map((pod) => undefinedIfNotFound(mergePatch(handle, pod, { metadata }))));
}

/** Does not wait for pods on dead nodes, which cannot confirm that their containers have exited. */
async function untilGone(
  { handle, observer }: ComposeOperation,
  name: string,
  isKept: (pod: Pod) => boolean = () => false,
): Promise<void> {
  const left = await observer.until((snapshot) => {
    const pods = servicePodsOf(snapshot, name).filter((pod) => !isKept(pod));
    const isStranded = (pod: Pod) =>
      podContainerState(snapshot, pod).type === "unknown" || snapshot.silentNodes.includes(pod.spec.nodeName!);
    return pods.every(isStranded) ? pods : undefined;
  });
  for (const node of new Set(left.map(({ spec }) => spec.nodeName)))
    handle.warn(`${name} may still be running on ${node}, which is not responding; it stops when the node returns`);
}

/** An empty list means all services. */
export const workloadsOf = ({ workloads }: ProjectSnapshot, services: readonly string[]): readonly Workload[] =>
  workloads.filter((each) => services.length === 0 || services.includes(composeServiceOf(each)!));

export const dependsOn = (workload: Workload, other: Workload): boolean =>
  workload.metadata.annotations?.[composeAnnotations.dependsOn]?.split(",").includes(composeServiceOf(other)!) ?? false;

/**
 * Processes each workload after those that it must follow. Workloads from different versions of a file may form a
 * cycle, whose members are processed together.
 */
export async function inDependencyOrder(
  all: readonly Workload[],
  follows: (workload: Workload, other: Workload) => boolean,
  work: (workload: Workload, service: string) => Promise<void>,
): Promise<void> {
  for (let left = all; left.length > 0;) {
    const free = left.filter((each) => !left.some((other) => follows(each, other)));
    const turn = free.length > 0 ? free : left;
    await Promise.all(turn.map((workload) => work(workload, composeServiceOf(workload)!)));
    left = left.filter((each) => !turn.includes(each));
  }
}
