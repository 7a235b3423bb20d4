/** Writes the history, with the controller's own permissions. */
import * as v from "valibot";
import { mixedReleaseAnnotation, releaseOfLabel, retainedImagesAnnotation } from "#api/application/index.ts";
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { formatTime, isReason, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { cloneJson, equalJson, shortLine } from "#lib/base/index.ts";
import {
  configDigestsOf,
  contentIdOf,
  defaultRollbackTarget,
  deleteReleases,
  type DeploymentPlan,
  diffManifests,
  expiredReleases,
  findObject,
  type History,
  isCompletedRelease,
  isImmutableConfig,
  isWorkload,
  listReleases,
  mergePatch,
  readRecordedReleases,
  recordNameOf,
  type Release,
  ReleaseError,
  releaseManifestOf,
  releaseSchema,
  resourceOf,
  summarizeChanges,
  workloadImagesOf,
} from "../api/index.ts";

const { configMaps, secrets } = resourceReferences;

/**
 * Records a release before its first change. A deployment without changes is recorded only if it completes a failed one,
 * if the history does not describe what runs, or if its user has confirmed the settings of another.
 */
export async function beginRelease(
  context: History,
  { state: { history }, draft, manifests, risks }: DeploymentPlan,
  { request, user, nowMs }: { readonly request: string; readonly user: string; readonly nowMs: number },
): Promise<Release | undefined> {
  const { client, application } = context;
  const configs = manifests.filter(isImmutableConfig);
  const twin = [
    history.findLast(({ release }) => isCompletedRelease(release)),
    history.find(({ release }) => release.number === draft.rollbackTo),
  ].find((each) => each?.manifests && diffManifests([...each.manifests, ...configs], manifests).length === 0);
  const isRecorded = twin !== undefined && twin === history.at(-1) && twin.release.status === "Succeeded";
  const isConfirmation = risks.some(({ type }) => type === "author");
  if (draft.changes.length === 0 && !isConfirmation && (isRecorded || draft.isPartial)) return undefined;
  const release = v.parse(releaseSchema, {
    ...draft,
    number: (history.at(-1)?.release.number ?? 0) + 1,
    time: formatTime(nowMs),
    user,
    request,
    status: "Deploying",
    message: undefined,
    authors: orUndefined(draft.authors.filter((each) => each !== user)),
    inputs:
      Object.keys(draft.inputs ?? {}).length > 0 || history.some((each) => each.release.inputs)
        ? draft.inputs
        : undefined,
    orphans: orUndefined(draft.orphans),
    sameAs: twin && contentIdOf(twin.release),
    configNames: configs.map(({ metadata }) => metadata.name!),
  });
  const metadata = { ...recordNameOf(context, release), labels: { [releaseOfLabel]: application } };
  const annotations = { [retainedImagesAnnotation]: [...new Set(manifests.flatMap(workloadImagesOf))].join() };
  // The ConfigMap comes last, so that each record has its manifests, wherever a leader stops.
  await undefinedIfNotFound(client.delete(secrets, metadata));
  const stringData = {
    manifests: JSON.stringify(manifests.filter((each) => !isImmutableConfig(each))),
    digests: JSON.stringify(configDigestsOf(configs, history)),
  };
  await client.create(secrets, { metadata, immutable: true, stringData });
  const record = await client
    .create(configMaps, { metadata: { ...metadata, annotations }, data: dataOf(release) })
    .catch(async (error: unknown) => {
      if (isReason(error, "Forbidden")) await client.delete(secrets, metadata);
      throw error;
    });
  const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: metadata.name, uid: record.metadata.uid }];
  await client.patch(secrets, metadata, { metadata: { ownerReferences } }, { type: "merge" });
  return release;
}

/**
 * Keeps a resumed release from applying objects that its record lacks, and whose risks nobody has checked. Pure.
 *
 * @throws ReleaseError if the plan differs from the record
 */
export function requireRecordedPlan({ number }: Release, { state: { history }, manifests }: DeploymentPlan): void {
  const recorded = history.find(({ release }) => release.number === number)?.manifests ?? [];
  const differences = diffManifests([...recorded, ...manifests.filter(isImmutableConfig)], manifests);
  if (differences.length > 0)
    throw new ReleaseError(`${summarizeChanges(differences)} changed during the deployment; deploy again`);
}

const orUndefined = (names: readonly string[] = []): readonly string[] | undefined =>
  names.length > 0 ? names : undefined;

/** 6773f193d would take a record with an unknown status for damaged. */
const dataOf = (release: Release): Record<string, string> => ({
  release: JSON.stringify(release.status === "Canceled" ? { ...release, status: "Interrupted" } : release),
});

async function updateRelease(context: History, release: Release): Promise<void> {
  const patch = { data: dataOf(release) };
  await undefinedIfNotFound(context.client.patch(configMaps, recordNameOf(context, release), patch, { type: "merge" }));
}

export interface ReleaseOutcome {
  readonly phase: Release["status"];
  readonly message?: string | undefined;
}

/** Without `historyLimit`, it deletes no older release. */
export async function endRelease(
  context: History,
  release: Release,
  { phase, message }: ReleaseOutcome,
  historyLimit?: number,
): Promise<void> {
  await updateRelease(context, {
    ...release,
    status: phase,
    message: message && shortLine(message.split("\n")[0], 500),
  });
  if (historyLimit !== undefined)
    await deleteReleases(context, expiredReleases(await listReleases(context), historyLimit));
}

/** Ends the releases that nothing carries out, as after a restore. A damaged record is left to the next deployment to report. */
export async function closeAbandonedReleases(
  context: History,
  outcome: ReleaseOutcome = { phase: "Canceled", message: "its request is gone" },
  running?: string,
): Promise<void> {
  const history = await listReleases(context).catch((error: unknown) =>
    error instanceof ReleaseError ? [] : Promise.reject(error),
  );
  for (const release of history.filter(
    ({ status, request }) => status === "Deploying" && (!request || request !== running),
  )) {
    await markIfMixed(context, release);
    await endRelease(context, release, release.request ? outcome : { phase: "Canceled" });
  }
}

/**
 * Raises the problem `RollbackStopped` if only some workloads run the version of a release that did not succeed.
 *
 * @param target the release to which an automatic rollback has failed to return, which is a problem in any case
 */
export async function markIfMixed(context: History, failed: Release, target?: number): Promise<void> {
  const history = await readRecordedReleases(context);
  const workloads =
    history.find(({ release }) => release.number === failed.number)?.manifests?.filter(isWorkload) ?? [];
  const live = await Promise.all(
    workloads.map(
      async (each) =>
        (await undefinedIfNotFound(context.client.get(resourceOf(each), { ...context, name: each.metadata.name! }))) ??
        [],
    ),
  );
  const present = live.flat();
  const templateOf = (workload: KubeObject | undefined): unknown =>
    workload && cloneJson(podTemplateOf(releaseManifestOf(workload)));
  const changed = workloads.filter(({ kind, metadata }) =>
    failed.changes.some(
      (each) => each.kind === kind && each.name === metadata.name && (each.restarts || each.action === "create"),
    ),
  );
  const rejected = changed.filter((each) => equalJson(templateOf(each), templateOf(findObject(present, each))));
  const releases = history.map(({ release }) => release);
  const isPartial = changed.length > 1 && rejected.some((each) => hasOldPods(findObject(present, each)!));
  const isMixed = rejected.length > 0 && (rejected.length < changed.length || isPartial);
  const number = target ?? (isMixed ? defaultRollbackTarget(releases)?.number : undefined);
  const marked = rejected[0] ?? present[0];
  if (number === undefined || marked === undefined) return;
  if (target !== undefined)
    await updateRelease(context, { ...releases.at(-1)!, mixed: rejected.map(({ metadata }) => metadata.name!) });
  await undefinedIfNotFound(
    mergePatch(context, marked, { metadata: { annotations: { [mixedReleaseAnnotation]: String(number) } } }),
  );
}

/** A rolling update keeps its old pods for as long as the new ones are unhealthy. */
function hasOldPods(workload: KubeObject): boolean {
  if (workload.kind !== "Deployment") return false;
  const { metadata, status: { observedGeneration, replicas = 0, updatedReplicas = 0 } = {} } = workload as Deployment;
  return replicas > (observedGeneration === metadata.generation ? updatedReplicas : 0);
}
