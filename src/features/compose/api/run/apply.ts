/** The steps that `up` and `rollback` share: checking a set of changes, applying it in a safe order, and cleaning up. */
import { undefinedIfNotFound } from "#api/client/index.ts";
import { isReason, type KubeObject, type Manifest } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { findUnusedConfigs, isConfig, kindNameKey } from "#features/releases/api/index.ts";
import { changeCauseAnnotation } from "#api/application/index.ts";
import { isProtectedRoute } from "../convert/routes.ts";
import type { Workload } from "../convert/workload.ts";
import { ComposeError } from "../diagnostics.ts";
import { composeLabels, composeServiceOf } from "../names.ts";
import { desiredPodCount, isUpToDate, revisionOf } from "./conditions.ts";
import { applyObject, deleteObject, isInUse, isWorkload, resourceOf } from "./objects.ts";
import { type ProjectHandle, type ProjectSnapshot, servicePodsOf } from "./observer.ts";
import { releaseContextOf } from "./releases.ts";
import {
  applyStopTimeout,
  type ComposeOperation,
  hasExited,
  isServing,
  isStopped,
  mergePatch,
  removeWorkload,
  resumeDaemonSetPatch,
  rolloutRestartPatch,
  stopWorkload,
} from "./workloads.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

export interface ChangeSet {
  /** The project's objects in the cluster. */
  readonly present: readonly KubeObject[];
  readonly applied: readonly KubeObject[];
  /** The objects to delete. Never claims. */
  readonly stale: readonly KubeObject[];
}

/**
 * Finds every reason why the changes cannot be applied, with a server-side dry run.
 *
 * @param problems reasons that the caller has found
 * @returns the project's objects as they would be afterwards, including the configuration that is no longer used
 * @throws ComposeError
 */
export async function previewChanges(
  handle: ProjectHandle,
  { present, applied, stale }: ChangeSet,
  problems: readonly string[],
): Promise<readonly KubeObject[]> {
  const { client, namespace } = handle;
  const result = new Map(
    present.filter((each) => isConfig(each) || !stale.includes(each)).map((each) => [kindNameKey(each), each]),
  );
  const preview = async (object: KubeObject): Promise<string | undefined> => {
    const key = kindNameKey(object);
    const old = result.get(key);
    if (old?.metadata.deletionTimestamp) return `the ${key} is still being deleted; try again when it is gone`;
    const foreign = old
      ? undefined
      : await undefinedIfNotFound(client.get(resourceOf(object), { namespace, name: object.metadata.name! }));
    if (foreign) {
      const owner = foreign.metadata.labels?.[composeLabels.project];
      const alternative = owner ? `, or update its project with -p ${owner} -n ${namespace}` : "";
      return `the namespace ${namespace} has a ${key} that is not part of this project; choose another name with -p${alternative}`;
    }
    try {
      // With `up --dry-run`, the namespace may not exist yet.
      result.set(key, (await undefinedIfNotFound(dryRun(handle, object, old))) ?? object);
      return undefined;
    } catch (error) {
      if (!isReason(error, "Invalid", "BadRequest", "Forbidden")) throw error;
      return `${composeServiceOf(object) ?? key}: ${(error as Error).message}`;
    }
  };
  const all = [...(await Promise.all(applied.map(preview))), ...problems].filter((each) => each !== undefined);
  if (all.length > 0) throw new ComposeError([...new Set(all), "No service was changed."].join("\n"));
  return [...result.values()];
}

async function dryRun(handle: ProjectHandle, object: KubeObject, old: KubeObject | undefined): Promise<KubeObject> {
  const { metadata } = object;
  // Jobs are immutable and get replaced, so they are tried under another name.
  if (object.kind === "Job")
    return {
      ...(await applyObject(handle, { ...object, metadata: { ...metadata, name: `${metadata.name}-check` } }, true)),
      metadata,
    };
  if (old && isWorkload(old) && isNewRevision(old as Workload, object as Workload))
    return { ...(await replaceSpec(handle, object as Workload, { dryRun: true })), metadata };
  return applyObject(handle, object, true);
}

const isNewRevision = (old: Workload, next: Workload): boolean =>
  revisionOf(serviceTemplateOf(old)) !== revisionOf(serviceTemplateOf(next)) ||
  (old as Manifest<Deployment>).spec.strategy?.type !== (next as Manifest<Deployment>).spec.strategy?.type;

/** Server-side apply would keep the fields that another manager has set, such as those from `rollout undo`. */
function replaceSpec(
  { client, namespace }: ProjectHandle,
  workload: Workload,
  { dryRun = false, changeCause }: { readonly dryRun?: boolean } & Pick<ComposeOperation, "changeCause">,
): Promise<KubeObject> {
  const cause = {
    op: "add",
    path: `/metadata/annotations/${changeCauseAnnotation.replace("/", "~1")}`,
    value: changeCause,
  };
  const patch = [{ op: "replace", path: "/spec", value: workload.spec }, ...(changeCause ? [cause] : [])];
  const options = { type: "json", fieldManager: "agent-compose", fieldValidation: "Strict", dryRun } as const;
  return client.patch(resourceOf(workload), { namespace, name: workload.metadata.name }, patch, options);
}

/** Old pods need their Secrets, ConfigMaps and NetworkPolicies, so these are deleted only after the pods are gone. */
export const outlastsPods = (object: KubeObject): boolean => isConfig(object) || composeServiceOf(object) === undefined;

/** Applies everything except workloads. Removes first, because other services may take over ports, hosts and volumes. */
export async function applyResources(operation: ComposeOperation, { applied, stale }: ChangeSet): Promise<void> {
  const { handle } = operation;
  const remove = async (object: KubeObject) => {
    if (!isWorkload(object)) return deleteObject(handle, object);
    await removeWorkload(operation, object as Workload);
    handle.report(composeServiceOf(object)!, "Removed");
  };
  await Promise.all(stale.filter((each) => !outlastsPods(each) && !isProtectedRoute(each)).map(remove));
  // An Ingress that is applied before its Service would be reported as broken. A protected route is applied first and
  // deleted last, so that its requests never fall through to an open route.
  const {
    guards = [],
    routes = [],
    others = [],
  } = Object.groupBy(
    applied.filter((object) => !isWorkload(object)),
    (object) => (isProtectedRoute(object) ? "guards" : object.kind === "Ingress" ? "routes" : "others"),
  );
  for (const objects of [others, guards, routes])
    await Promise.all(objects.map((object) => applyObject(handle, object)));
  await Promise.all(stale.filter(isProtectedRoute).map(remove));
}

/** Does not wait for the new pods. Exited containers are restarted, as with Docker Compose. */
export async function applyWorkload(
  operation: ComposeOperation,
  workload: Workload,
  mustRestart: boolean,
): Promise<"Started" | "Updated" | "Running" | "Scheduled"> {
  const { handle, before } = operation;
  const old = before.workloads.find((each) => kindNameKey(each) === kindNameKey(workload));
  if (workload.kind === "CronJob") {
    // A run in progress finishes with the release that started it.
    if (old && (isStopped(old) || isNewRevision(old, workload))) await replaceSpec(handle, workload, operation);
    await applyObject(handle, workload);
    return "Scheduled";
  }
  if (old === undefined) {
    await applyObject(handle, workload);
    // As a part of the applied object, the annotation would be removed by the next unchanged `up`.
    const annotations = { [changeCauseAnnotation]: operation.changeCause };
    if (workload.kind !== "Job") await mergePatch(handle, workload, { metadata: { annotations } });
    return "Started";
  }
  const isChanged = revisionOf(serviceTemplateOf(old)) !== revisionOf(serviceTemplateOf(workload));
  const pods = servicePodsOf(before, composeServiceOf(old)!).filter((pod) => isUpToDate(pod, old));
  const exited = pods.filter((pod) => hasExited(before, pod));
  const isResized = workload.kind !== "DaemonSet" && desiredPodCount(old) !== desiredPodCount(workload);
  const isReplaced = isChanged || mustRestart;
  const isSame = !isReplaced && !isResized && !isStopped(old) && exited.length === 0 && pods.length > 0;
  if (workload.kind === "Job") {
    if (!isSame) await removeWorkload(operation, old);
    await applyObject(handle, workload);
  } else {
    const isRolled = isReplaced && isServing(before, old);
    if (isReplaced) await (isRolled ? applyStopTimeout(operation, old) : stopWorkload(operation, old));
    if (isNewRevision(old, workload)) await replaceSpec(handle, workload, operation);
    await applyObject(handle, workload);
    if (workload.kind === "DaemonSet")
      await mergePatch(handle, old, { spec: { template: { spec: resumeDaemonSetPatch } } });
    if (isRolled && !isChanged) await mergePatch(handle, old, { spec: { template: rolloutRestartPatch(handle) } });
    if (!isReplaced) await Promise.all(exited.map((pod) => deleteObject(handle, pod)));
  }
  return isChanged ? "Updated" : isSame ? "Running" : "Started";
}

/** Deletes the stale NetworkPolicies, Secrets and ConfigMaps that nothing uses any more. */
export async function removeUnused(handle: ProjectHandle, { stale }: ChangeSet, after: ProjectSnapshot): Promise<void> {
  const policies = stale.filter((each) => outlastsPods(each) && !isConfig(each) && !isInUse(each, after));
  const configs = await findUnusedConfigs(releaseContextOf(handle), stale.filter(isConfig));
  await Promise.all([...policies, ...configs].map((each) => deleteObject(handle, each)));
}
