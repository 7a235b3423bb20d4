/** Stops the workloads in a copy of a namespace, and says how to start them. Pure. */
import {
  composeProjectLabel,
  composeReplicasAnnotation,
  replicasBeforeStopAnnotation,
  stoppedNodeLabel,
} from "#api/application/index.ts";
import { controllerOf, type KubeObject, podSpecOf } from "#api/index.ts";
import { suspendedByRestoreAnnotation } from "./backups.ts";

interface Workload extends KubeObject {
  readonly spec?: { replicas?: number; suspend?: boolean };
}

const scaledKinds = ["Deployment", "StatefulSet", "ReplicaSet", "ReplicationController"];
const batchKinds = ["Job", "CronJob"];
const gate = { name: suspendedByRestoreAnnotation };

/** Changes a workload so that it runs no pod. A HorizontalPodAutoscaler leaves a target without replicas alone. */
export function stopWorkload(workload: Workload): void {
  const { kind = "", metadata, spec } = workload;
  const pod = podSpecOf(workload);
  if (spec === undefined || pod === undefined || isStopped(workload)) return;

  const annotations = (metadata.annotations ??= {});
  annotations[suspendedByRestoreAnnotation] = "true";
  if (scaledKinds.includes(kind)) {
    const key = metadata.labels?.[composeProjectLabel] ? composeReplicasAnnotation : replicasBeforeStopAnnotation;
    annotations[key] = String(spec.replicas ?? 1);
    spec.replicas = 0;
  }
  if (batchKinds.includes(kind)) spec.suspend = true;
  if (kind === "DaemonSet") pod.nodeSelector = { ...pod.nodeSelector, [stoppedNodeLabel]: "true" };
  if (kind === "Pod") pod.schedulingGates = [...(pod.schedulingGates ?? []), gate];
}

function isStopped(workload: Workload): boolean {
  const { kind = "", spec } = workload;
  const { nodeSelector = {}, schedulingGates = [] } = podSpecOf(workload) ?? {};
  if (scaledKinds.includes(kind)) return spec?.replicas === 0;
  if (batchKinds.includes(kind)) return spec?.suspend === true;
  if (kind === "DaemonSet") return stoppedNodeLabel in nodeSelector;
  return schedulingGates.some(({ name }) => name === gate.name);
}

/** Returns the shell commands that undo `stopWorkload`. */
export function startCommandsOf(workloads: readonly Workload[]): readonly string[] {
  const stopped = workloads.filter(
    (each) => each.metadata.annotations?.[suspendedByRestoreAnnotation] && isStopped(each) && !controllerOf(each),
  );
  return [...new Set(stopped.map(startCommandOf))];
}

function startCommandOf(workload: Workload): string {
  const { kind = "", metadata } = workload;
  const { name, namespace, labels, annotations } = metadata;
  const target = `${kind.toLowerCase()}/${name} -n ${namespace}`;
  const patch = (body: object) => `agent patch ${target} -p '${JSON.stringify(body)}'`;
  if (kind === "Pod") return patch({ spec: { schedulingGates: [{ ...gate, $patch: "delete" }] } });

  const project = labels?.[composeProjectLabel];
  if (project) return `agent compose -p ${project} -n ${namespace} start`;
  if (batchKinds.includes(kind)) return patch({ spec: { suspend: false } });
  if (kind === "DaemonSet")
    return patch({ spec: { template: { spec: { nodeSelector: { [stoppedNodeLabel]: null } } } } });
  return `agent scale ${target} --replicas ${Number(annotations?.[replicasBeforeStopAnnotation]) || 1}`;
}
