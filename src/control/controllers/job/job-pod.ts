/** Builds Job pods and reads their indexes and results. Pure. */
import { type Draft, findCondition, isSidecar, parseTime } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { podFromTemplate } from "../shared/pod-control.ts";

/** Blocks a pod's removal until its Job has counted it. */
export const trackingFinalizer = "batch.kubernetes.io/job-tracking";
const indexAnnotation = "batch.kubernetes.io/job-completion-index";
const failureCountAnnotation = "batch.kubernetes.io/job-index-failure-count";
const ignoredCountAnnotation = "batch.kubernetes.io/job-index-ignored-failure-count";
/** The API server cuts a longer `generateName`, which would remove the index from the pod's name. */
const generateNameLengthMax = 58;

export const isIndexedJob = ({ spec }: Job): boolean => spec?.completionMode === "Indexed";
export const hasTrackingFinalizer = ({ metadata }: Pod): boolean =>
  metadata.finalizers?.includes(trackingFinalizer) ?? false;

interface IndexToRun {
  readonly index: number;
  /** Number of earlier failures for this index. */
  readonly failures: number;
  /** Number of further failures that the podFailurePolicy ignored. */
  readonly ignored?: number;
}

/** `of` is undefined if the Job is not indexed. */
export function newJobPod(job: Job, of: IndexToRun | undefined): Draft<Pod> {
  const pod = podFromTemplate(job, resourceReferences.jobs, job.spec?.template);
  const { metadata } = pod;
  const { name } = job.metadata;
  const finalizers = [...new Set(metadata.finalizers).add(trackingFinalizer)];
  if (!of) return { ...pod, metadata: { ...metadata, finalizers } };
  const index = String(of.index);
  const annotations = {
    ...metadata.annotations,
    [indexAnnotation]: index,
    ...(job.spec?.backoffLimitPerIndex === undefined ? {} : { [failureCountAnnotation]: String(of.failures) }),
    ...(of.ignored ? { [ignoredCountAnnotation]: String(of.ignored) } : {}),
  };
  const labels = { ...metadata.labels, [indexAnnotation]: index };
  const generateName = `${name.slice(0, generateNameLengthMax - `-${index}-`.length)}-${index}-`;
  const spec = pod.spec!;
  return {
    ...pod,
    metadata: { ...metadata, generateName, finalizers, annotations, labels },
    spec: {
      ...spec,
      // With a headless Service, pods find each other by this name.
      hostname: `${name}-${index}`,
      containers: spec.containers.map(withIndex),
      ...(spec.initContainers ? { initContainers: spec.initContainers.map(withIndex) } : {}),
    },
  };
}

function withIndex(container: Container): Container {
  const name = "JOB_COMPLETION_INDEX";
  if (container.env?.some((each) => each.name === name)) return container;
  const fieldRef = { fieldPath: `metadata.labels['${indexAnnotation}']` };
  return { ...container, env: [...(container.env ?? []), { name, valueFrom: { fieldRef } }] };
}

function numberIn({ metadata }: Pod, annotation: string): number | undefined {
  const text = metadata.annotations?.[annotation];
  return text !== undefined && /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}

/** Returns undefined if the pod has no index, or if the Job has since been scaled down below it. */
export function completionIndexOf({ spec }: Job, pod: Pod): number | undefined {
  const index = numberIn(pod, indexAnnotation);
  return index !== undefined && index < (spec?.completions ?? 0) ? index : undefined;
}

export const indexFailureCountOf = (pod: Pod): number => numberIn(pod, failureCountAnnotation) ?? 0;
export const ignoredFailureCountOf = (pod: Pod): number => numberIn(pod, ignoredCountAnnotation) ?? 0;
export const previousAttemptCountOf = (pod: Pod): number => indexFailureCountOf(pod) + ignoredFailureCountOf(pod);

export const isPodSucceeded = ({ status }: Pod): boolean => status?.phase === "Succeeded";

/** A pod deleted before it finishes also counts as failed, unless `podReplacementPolicy` is `Failed`. */
export function isPodFailed(job: Job, pod: Pod): boolean {
  if (pod.status?.phase === "Failed") return true;
  if (job.spec?.podReplacementPolicy === "Failed" || isPodSucceeded(pod)) return false;
  return pod.metadata.deletionTimestamp !== undefined;
}

/** Returns when the last container exited or, if some never did, when the pod became unready or was deleted. */
export function finishedAtMs({ metadata, spec, status }: Pod): number {
  const sidecars = new Set(spec?.initContainers?.filter(isSidecar).map(({ name }) => name));
  const exits = [
    ...(status?.containerStatuses ?? []),
    ...(status?.initContainerStatuses ?? []).filter(({ name }) => sidecars.has(name)),
  ].map(({ state }) => parseTime(state?.terminated?.finishedAt));
  if (exits.length > 0 && exits.every((each) => each !== undefined)) return Math.max(...exits);
  const ready = findCondition(status?.conditions, "Ready");
  const unreadyMs = ready?.status === "False" ? parseTime(ready.lastTransitionTime) : undefined;
  const deadlineMs = parseTime(metadata.deletionTimestamp);
  const deletedMs = deadlineMs && deadlineMs - Number(metadata.deletionGracePeriodSeconds ?? 0) * 1_000;
  return unreadyMs ?? deletedMs ?? parseTime(metadata.creationTimestamp) ?? 0;
}

/** Returns the total container restarts, which count as failures. */
export function restartCountOf({ status }: Pod): number {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return containers.reduce((sum, each) => sum + each.restartCount, 0);
}
