/** Restores a recorded release. It needs no Compose files, changes no volume, and reruns no migration. */
import {
  findDeletedPodDependencies,
  type KubeObject,
  type Manifest,
  type PodDependency,
  podTemplateOf,
} from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import {
  defaultHistoryLimit,
  defaultRollbackTarget,
  diffManifests,
  ImagePins,
  isCompletedRelease,
  isConfig,
  isImmutableConfig,
  kindNameKey,
  listReleases,
  readReleaseManifests,
  recordRelease,
  type Release,
  type ReleaseChange,
  ReleaseError,
  requireImages,
  type RollbackPlan,
  rollbackRisksOf,
  workloadImagesOf,
  worstCaseBaselineOf,
} from "#features/releases/api/index.ts";
import type { Workload } from "../convert/workload.ts";
import { ComposeError } from "../diagnostics.ts";
import { composeAnnotations, composeLabels, composeServiceOf, projectLabel } from "../names.ts";
import { applyResources, applyWorkload, type ChangeSet, previewChanges, removeUnused } from "./apply.ts";
import { evaluateWaitCondition, revisionOf } from "./conditions.ts";
import { applyObject, isClaim, isProjectKind, isPublic, isWorkload, listObjects, resourceOf } from "./objects.ts";
import { type ProjectHandle, ProjectObserver, takeProjectSnapshot } from "./observer.ts";
import { projectManifestsOf, releaseContextOf } from "./releases.ts";
import { awaitedBy, restartsWithDependency } from "./restart.ts";
import { waitForService } from "./wait.ts";
import { type ComposeOperation, dependsOn, inDependencyOrder, removeWorkload } from "./workloads.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

export interface RollbackOptions {
  /** Defaults to the last release that succeeded and differs from the current one. */
  readonly number?: number | undefined;
  /** Defaults to the whole project. */
  readonly services?: readonly string[];
}

/** Changes nothing. Rejects with a ComposeError or a ReleaseError if the release cannot be restored. */
export async function planRollback(
  handle: ProjectHandle,
  { number, services }: RollbackOptions = {},
): Promise<RollbackPlan> {
  const context = releaseContextOf(handle);
  const [history, present, before] = await Promise.all([
    listReleases(context),
    listObjects(handle),
    takeProjectSnapshot(handle),
  ]);
  const target = findTarget(handle, history, number);
  const isOfProject = (object: KubeObject) =>
    isProjectKind(object) && object.metadata.labels?.[composeLabels.project] === projectLabel(handle.project);
  const recorded = await readReleaseManifests(context, target, present, isOfProject);
  for (const manifest of recorded.filter(isWorkload)) keepPinnedNode(manifest, before.workloads);
  const changeSet = changeSetOf(present, recorded, services);
  const missing = await describeDeletedDependencies(handle, changeSet.applied, recorded);
  const manifests = projectManifestsOf(await previewChanges(handle, changeSet, missing));
  const live = projectManifestsOf(present);
  // After `down`, the last release still determines which secrets are valid, and where the data is.
  const last = before.workloads.length === 0 ? history.findLast(isCompletedRelease) : undefined;
  const lastRun = last
    ? await readReleaseManifests(context, last, present, isOfProject).catch(undefinedIfDamaged)
    : live;
  const baseline = lastRun ?? worstCaseBaselineOf(manifests);

  const workloads = changeSet.applied.filter(isWorkload) as Workload[];
  const tasks = workloads.filter((each) => runsToCompletion(each, recorded, before.workloads));
  const started = workloads.filter((each) => !tasks.includes(each));
  const isOfTask = ({ kind, name }: ReleaseChange) => tasks.some((each) => kindNameKey(each) === `${kind}/${name}`);
  const changes = diffManifests(live, manifests).map((each) => (isOfTask(each) ? { ...each, restarts: false } : each));
  return {
    target,
    changes,
    risks: rollbackRisksOf(
      diffManifests(baseline, manifests).filter((each) => !isOfTask(each)),
      baseline,
      manifests,
    ),
    damagedRelease: lastRun ? undefined : last?.number,
    notRerun: tasks.map((each) => composeServiceOf(each)!),
    async apply() {
      const operation = { handle, observer: new ProjectObserver(handle), before };
      await requireImages(context, started);
      const { commit, source } = target;
      // The limit is in the files, so a rollback keeps as many releases as it finds.
      const historyLimit = Math.max(defaultHistoryLimit, history.length);
      const draft = { manifests, changes, commit, source, rollbackTo: target.number, historyLimit };
      const release = await recordRelease(context, draft, async (changeCause) => {
        // After `failure_action`, another `up` must retry the new image instead of succeeding with the old one.
        if (!services) await (await ImagePins.read(context)).rollBack(context, workloads.flatMap(workloadImagesOf));
        await applyResources(operation, changeSet);
        await Promise.all(tasks.map((task) => restoreSuspended(operation, task as Manifest<Job>)));
        await restoreWorkloads({ ...operation, changeCause }, started);
      });
      await removeUnused(handle, changeSet, await takeProjectSnapshot(handle, before.silentNodes));
      return release;
    },
  };
}

function undefinedIfDamaged(error: unknown): undefined {
  if (error instanceof ReleaseError) return undefined;
  throw error;
}

function findTarget({ project, namespace }: ProjectHandle, history: readonly Release[], number?: number): Release {
  if (history.length === 0)
    throw new ComposeError(
      `the project ${project} has no releases in the namespace ${namespace}; "agent compose ls -a" lists the projects`,
    );
  const target = number === undefined ? defaultRollbackTarget(history) : history.find((each) => each.number === number);
  if (target) return target;
  const wanted = number === undefined ? "earlier release that succeeded" : `release ${number}`;
  throw new ComposeError(`the project ${project} has no ${wanted}; "agent compose history" lists its releases`);
}

/** A restore or a volume move may have taken a service's data to another node since the release. Changes `manifest`. */
function keepPinnedNode(manifest: KubeObject, live: readonly Workload[]): void {
  const workload = live.find((each) => kindNameKey(each) === kindNameKey(manifest));
  const current = workload && podTemplateOf(workload)?.spec;
  const recorded = podTemplateOf(manifest)?.spec;
  const hasData = current?.volumes?.some(({ hostPath, persistentVolumeClaim }) => hostPath ?? persistentVolumeClaim);
  if (hasData && recorded?.affinity?.nodeAffinity && current?.affinity?.nodeAffinity)
    recorded.affinity.nodeAffinity = current.affinity.nodeAffinity;
}

function changeSetOf(
  present: readonly KubeObject[],
  recorded: readonly KubeObject[],
  services?: readonly string[],
): ChangeSet {
  const isChosen = (object: KubeObject) => services?.includes(composeServiceOf(object)!) ?? true;
  const wanted = new Set(recorded.map(kindNameKey));
  // Stored variables and image pins belong to the project, and not to a release.
  const isReleased = (object: KubeObject) =>
    !isClaim(object) && !(isConfig(object) && composeServiceOf(object) === undefined);
  return {
    present,
    applied: recorded.filter((each) => isChosen(each) && !isImmutableConfig(each)),
    stale: present.filter((each) => isChosen(each) && isReleased(each) && !wanted.has(kindNameKey(each))),
  };
}

/** Describes the volumes and the external Secrets and ConfigMaps that the workloads need, but that were deleted. */
async function describeDeletedDependencies(
  { client, namespace }: ProjectHandle,
  applied: readonly KubeObject[],
  recorded: readonly KubeObject[],
): Promise<readonly string[]> {
  const get = async ({ kind, name }: PodDependency) =>
    recorded.find((each) => kindNameKey(each) === `${kind}/${name}`) ??
    client.get(resourceOf({ kind }), { namespace, name });
  const checks = applied.filter(isWorkload).map(async (workload) => {
    const deleted = await findDeletedPodDependencies(podTemplateOf(workload)!.spec!, get);
    return deleted.map(
      (each) =>
        `${composeServiceOf(workload)} needs the ${each}, which was deleted; restore it, or choose another release`,
    );
  });
  return (await Promise.all(checks)).flat();
}

/** A server with `restart: "no"` is a Job too. It is recognized by its ports, or by the fact that it is still running. */
function runsToCompletion(workload: Workload, recorded: readonly KubeObject[], live: readonly Workload[]): boolean {
  if (workload.kind !== "Job") return false;
  const name = composeServiceOf(workload);
  const isAwaited = [...recorded, ...live].some((each) =>
    awaitedBy(each).some(([other, condition]) => other === name && condition === "service_completed_successfully"),
  );
  const isRunning = live.some((each) => composeServiceOf(each) === name && (each as Manifest<Job>).status?.active);
  return isAwaited || !(isRunning || recorded.some((each) => composeServiceOf(each) === name && isPublic(each)));
}

/** Replaces a Job without running it, so that neither a retry nor `start` runs the code that was rolled back. */
async function restoreSuspended(operation: ComposeOperation, job: Manifest<Job>): Promise<void> {
  const old = operation.before.workloads.find((each) => kindNameKey(each) === kindNameKey(job));
  if (old && revisionOf(serviceTemplateOf(old)) === revisionOf(serviceTemplateOf(job)) && !(old as Job).status?.failed)
    return;
  if (old) await removeWorkload(operation, old);
  const metadata = {
    ...job.metadata,
    annotations: { ...job.metadata.annotations, [composeAnnotations.skipped]: "true" },
  };
  await applyObject(operation.handle, { ...job, metadata, spec: { ...job.spec, suspend: true } } as Manifest<Job>);
}

/** A service that fails does not hold up the others, because a rollback is usually urgent. */
async function restoreWorkloads(operation: ComposeOperation, workloads: readonly Workload[]): Promise<void> {
  const renewed: string[] = [];
  const failures: string[] = [];
  await inDependencyOrder(workloads, dependsOn, async (workload, name) => {
    const outcome = await applyWorkload(operation, workload, restartsWithDependency(workload, renewed));
    const isRenewed = outcome === "Started" || outcome === "Updated";
    if (isRenewed) renewed.push(name);
    try {
      await waitForService(operation, name, (snapshot) => evaluateWaitCondition(snapshot, name, "settled"), workload);
      operation.handle.report(name, isRenewed ? "Restored" : outcome);
    } catch (error) {
      if (!(error instanceof ComposeError)) throw error;
      failures.push(error.message);
    }
  });
  if (failures.length > 0) throw new ComposeError(failures.join("\n"));
}
