/** The patches and objects behind the action buttons. They match what kubectl sends. */
import type { PatchType } from "#api/client/index.ts";
import { formatTime, controllerOf, type Draft, isControlledBy, isMirrorPod, type KubeObject } from "#api/index.ts";
import type { ControllerRevision, ReplicaSet } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import type { Pod, PodTemplateSpec } from "#api/types/core.v1.ts";
import { changeCauseAnnotation } from "#api/application/index.ts";
import { sortedBy } from "./filter.ts";
import { isPodCompleted } from "./summaries.ts";

export interface Patch {
  readonly type: PatchType;
  readonly body: unknown;
}

export const specPatch = (spec: object): Patch => ({ type: "merge", body: { spec } });

/** Makes the server refuse the patch unless the object still has this version. */
export function withPrecondition({ type, body }: Patch, resourceVersion: string | undefined): Patch {
  if (Array.isArray(body))
    return { type, body: [...body, { op: "replace", path: "/metadata/resourceVersion", value: resourceVersion }] };
  return {
    type,
    body: { ...(body as object), metadata: { ...(body as Partial<KubeObject>).metadata, resourceVersion } },
  };
}

const restartedAt = "kubectl.kubernetes.io/restartedAt";

export function restartPatch(nowMs: number): Patch {
  const annotations = { [restartedAt]: new Date(nowMs).toISOString() };
  return specPatch({ template: { metadata: { annotations } } });
}

/** `images` is keyed by container name. */
export function imagePatch(kind: string, images: Readonly<Record<string, string>>): Patch {
  const containers = Object.entries(images).map(([name, image]) => ({ name, image: image.trim() }));
  const spec = { template: { spec: { containers } } };
  return { type: "strategic", body: { spec: kind === "CronJob" ? { jobTemplate: { spec } } : spec } };
}

export interface Revision {
  readonly number: number;
  readonly object: KubeObject;
  readonly template: PodTemplateSpec | undefined;
  readonly cause: string | undefined;
  /** The patch that makes this revision current. */
  readonly rollback: Patch;
}

/**
 * Returns revisions newest first. `candidates` are ReplicaSets for a Deployment, and ControllerRevisions for other
 * workloads.
 */
export function revisionsOf(owner: KubeObject, candidates: readonly (ReplicaSet | ControllerRevision)[]) {
  const revisions = candidates
    .filter((each) => isControlledBy(each, owner))
    .map((object): Revision => ({
      ...("revision" in object ? ofControllerRevision(object) : ofReplicaSet(object, owner)),
      object,
      cause: object.metadata.annotations?.[changeCauseAnnotation],
    }));
  return sortedBy(revisions, ({ number }) => number, true);
}

/** Returns the newest revision that differs from the current one by more than a restart. `revisions` is newest first. */
export function previousVersionOf(revisions: readonly Revision[]): Revision | undefined {
  const contentOf = ({ template }: Revision) => {
    const { [restartedAt]: _, ...annotations } = template?.metadata?.annotations ?? {};
    return JSON.stringify([annotations, template?.metadata?.labels, template?.spec]);
  };
  return revisions.find((each) => contentOf(each) !== contentOf(revisions[0]!));
}

function ofReplicaSet({ metadata, spec }: Draft<ReplicaSet>, owner: KubeObject) {
  const { "pod-template-hash": _, ...labels } = spec?.template?.metadata?.labels ?? {};
  const template = { ...spec?.template, metadata: { ...spec?.template?.metadata, labels } };
  const cause = metadata.annotations?.[changeCauseAnnotation];
  const body: object[] = [{ op: "replace", path: "/spec/template", value: template }];
  if (cause !== owner.metadata.annotations?.[changeCauseAnnotation])
    body.push({
      op: "add",
      path: "/metadata/annotations",
      value: { ...owner.metadata.annotations, [changeCauseAnnotation]: cause },
    });
  const rollback: Patch = { type: "json", body };
  return { number: Number(metadata.annotations?.["deployment.kubernetes.io/revision"] ?? 0), template, rollback };
}

/** Its `data` is the strategic merge patch that restores it. */
function ofControllerRevision({ revision = 0, data }: ControllerRevision) {
  const template = (data as { spec?: { template?: PodTemplateSpec } } | undefined)?.spec?.template;
  return { number: Number(revision), template, rollback: { type: "strategic", body: data } satisfies Patch };
}

/**
 * Names and annotates the Job as the controller does, after the last minute that none of `jobs` has. The concurrency
 * policy then covers it, and of two simultaneous requests only one succeeds.
 */
export function jobFromCronJob({ metadata, spec }: CronJob, jobs: readonly Job[], nowMs: number): Draft<Job> {
  const { name = "", namespace, uid = "" } = metadata;
  const { labels, annotations } = spec?.jobTemplate.metadata ?? {};
  const names = new Set(jobs.map((job) => job.metadata.name));
  let minute = Math.floor(nowMs / 60_000);
  while (names.has(`${name}-${minute}`)) minute -= 1;
  return {
    metadata: {
      name: `${name}-${minute}`,
      namespace,
      labels,
      annotations: {
        ...annotations,
        "batch.kubernetes.io/cronjob-scheduled-timestamp": formatTime(minute * 60_000),
        "cronjob.kubernetes.io/instantiate": "manual",
      },
      ownerReferences: [{ apiVersion: "batch/v1", kind: "CronJob", name, uid, controller: true }],
    },
    spec: spec?.jobTemplate.spec,
  };
}

/** Returns the pods that a drain evicts, and as `lost` those among them that no controller will recreate. */
export function drainPlan(pods: readonly Pod[]): { readonly evicted: readonly Pod[]; readonly lost: readonly Pod[] } {
  const stays = (pod: Pod) => controllerOf(pod)?.kind === "DaemonSet" || isMirrorPod(pod) || isPodCompleted(pod);
  const evicted = pods.filter((pod) => !stays(pod) && !pod.metadata.deletionTimestamp);
  return { evicted, lost: evicted.filter((pod) => !controllerOf(pod)) };
}

/**
 * Returns the object without server-managed metadata, for editors and diffs. `apiVersion` and `kind` come first, as in
 * a manifest.
 */
export function withoutServerMetadata(object: KubeObject, status: "with status" | "without status"): KubeObject {
  const { apiVersion, kind, metadata, status: state, ...rest } = object as KubeObject & { status?: unknown };
  const { managedFields: _fields, resourceVersion: _version, generation: _generation, ...kept } = metadata;
  const annotations = visibleAnnotations(object);
  if (annotations) kept.annotations = annotations;
  else delete kept.annotations;
  return { apiVersion, kind, metadata: kept, ...rest, ...(status === "with status" && state ? { status: state } : {}) };
}

/**
 * Omits kubectl's last-applied-configuration, which can contain Secret values. Returns undefined if no annotation is
 * left.
 */
export function visibleAnnotations({ metadata }: KubeObject): Record<string, string> | undefined {
  const { "kubectl.kubernetes.io/last-applied-configuration": _, ...others } = metadata.annotations ?? {};
  return Object.keys(others).length > 0 ? others : undefined;
}
