/** Evaluates whether a service has started, is healthy or has completed, for `depends_on` and `up --wait`. Pure. */
import { findCondition, type KubeObject, parseTime } from "#api/index.ts";
import type { DaemonSet, Deployment } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import { copiedFilesOf } from "../convert/copied-files.ts";
import type { Workload } from "../convert/workload.ts";
import type { ServiceDependency } from "../model.ts";
import { composeAnnotations, composeServiceOf } from "../names.ts";
import type { ContainerState } from "./container-state.ts";
import { servicePodsOf, type ProjectSnapshot, podContainerState } from "./observer.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

/** `settled` means that the service is healthy or has exited successfully. */
export type WaitCondition = ServiceDependency["condition"] | "settled";

/** Undefined means "not yet". */
export type ConditionResult = "met" | { readonly failure: string; readonly isNodeLost?: boolean } | undefined;

/** An application may crash a few times while its dependencies are starting. */
const maxRestarts = 3;
const loadBalancerPatienceMs = 5_000;

export function evaluateWaitCondition(
  snapshot: ProjectSnapshot,
  service: string,
  condition: WaitCondition,
): ConditionResult {
  const workload = snapshot.workloads.find((each) => composeServiceOf(each) === service);
  if (workload === undefined) return { failure: "it was removed" };
  if (workload.kind === "CronJob") return "met";
  const all = servicePodsOf(snapshot, service).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const current = all.filter((pod) => isUpToDate(pod, workload));
  const results = current.map((pod) => resultOf(podContainerState(snapshot, pod), condition));
  const failure =
    results.find((each) => typeof each === "object") ??
    refusalOf(snapshot, workload, current.length) ??
    blockageOf(snapshot, workload);
  if (failure !== undefined) return failure;
  const isReplaced = all.every((pod) => current.includes(pod) || pod.status?.phase === "Failed");
  // A rolling update keeps the old pods until the new ones are ready, which an exited container never becomes.
  const exited = current.map((pod) => podContainerState(snapshot, pod)).find((state) => state.type === "exited");
  if (!isReplaced && exited)
    return { failure: `it exited with code ${exited.exitCode}, so the old container was kept` };
  const isMet = isReplaced && results.length === desiredPodCount(workload) && results.every((each) => each === "met");
  return isMet ? portsResult(snapshot, service) : undefined;
}

export function isUpToDate(pod: PodTemplateSpec, workload: Workload): boolean {
  const template = serviceTemplateOf(workload);
  const restartOf = ({ metadata }: PodTemplateSpec) => metadata?.annotations?.[composeAnnotations.restartedAt];
  return revisionOf(pod) === revisionOf(template) && restartOf(pod) === restartOf(template);
}

/** Identifies a pod's configuration. The hash omits the variables and copied files, which can be replaced on their own. */
export function revisionOf({ metadata, spec }: PodTemplateSpec): string {
  const variables = spec?.containers[0]?.envFrom?.[0]?.secretRef?.name;
  return [metadata?.annotations?.[composeAnnotations.templateHash], variables, ...copiedFilesOf(spec).values()].join();
}

/** A service that stops before its replacement starts cannot be replaced while its node may still be running it. */
function blockageOf(snapshot: ProjectSnapshot, workload: Workload): ConditionResult {
  if ((workload as Deployment).spec?.strategy?.type !== "Recreate") return undefined;
  const states = servicePodsOf(snapshot, composeServiceOf(workload)!).map((pod) => podContainerState(snapshot, pod));
  const unknown = states.find((state) => state.type === "unknown");
  return unknown && states.every(({ type }) => type === "unknown") ? resultOf(unknown, "settled") : undefined;
}

/** Returns the desired number of pods. For a DaemonSet, it is undefined until the controller has counted the nodes. */
export function desiredPodCount(workload: Workload): number | undefined {
  if (workload.kind === "Job") return (workload as Job).spec?.completions;
  if (workload.kind === "Deployment") return (workload as Deployment).spec?.replicas;
  const { metadata, status } = workload as DaemonSet;
  return status?.observedGeneration === metadata.generation ? status?.desiredNumberScheduled : undefined;
}

function resultOf(state: ContainerState, condition: WaitCondition): ConditionResult {
  if (state.type === "failed") return { failure: state.detail };
  if (state.type === "unknown") return { failure: `${state.detail}; see "agent status"`, isNodeLost: true };
  if (state.type === "created") return undefined;
  if (state.type === "exited") {
    const isSuccess = condition === "service_started" || (state.exitCode === 0 && condition !== "service_healthy");
    return isSuccess ? "met" : { failure: `it exited with code ${state.exitCode}` };
  }
  if (condition === "service_started") return "met";
  if (state.type === "restarting" && state.restarts >= maxRestarts) {
    return { failure: `it keeps exiting with code ${state.exitCode}` };
  }
  if (condition === "service_completed_successfully") return undefined;
  if (state.type === "unhealthy") return { failure: `it is unhealthy: ${state.detail}` };
  return state.type === "running" ? "met" : undefined;
}

const warningOf = ({ warnings }: ProjectSnapshot, { metadata }: KubeObject) =>
  warnings.findLast(({ involvedObject }) => involvedObject?.uid === metadata.uid);

/** Detects missing pods: admission may accept a workload but reject its pods, and a failed Job removes its pods. */
function refusalOf(snapshot: ProjectSnapshot, workload: Workload, pods: number): ConditionResult {
  const { metadata, status } = workload as Deployment;
  const isSeen = workload.kind === "Job" || status?.observedGeneration === metadata.generation;
  if (!isSeen || pods >= (desiredPodCount(workload) ?? 0)) return undefined;
  const condition = ["ReplicaFailure", "Failed"]
    .map((type) => findCondition(status?.conditions, type))
    .find((each) => each?.status === "True");
  const event = workload.kind === "Deployment" ? undefined : warningOf(snapshot, workload);
  const failure = condition?.message ?? (event?.reason === "FailedCreate" ? event.message : undefined);
  return failure === undefined ? undefined : { failure };
}

function portsResult(snapshot: ProjectSnapshot, service: string): ConditionResult {
  const pending = snapshot.services.find(
    (each) =>
      composeServiceOf(each) === service &&
      each.spec?.type === "LoadBalancer" &&
      !each.status?.loadBalancer?.ingress?.length,
  );
  if (pending === undefined) return "met";
  const ageMs = snapshot.nowMs - (parseTime(pending.metadata.creationTimestamp) ?? 0);
  if (ageMs < loadBalancerPatienceMs) return undefined;
  return {
    failure: `its ports are not published: ${warningOf(snapshot, pending)?.message ?? "no load balancer serves them"}`,
  };
}
