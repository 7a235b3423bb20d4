/** Describes a project to the release engine, and rolls out its workloads. */
import type { KubeObject, Manifest } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import {
  applyObject,
  type ApplicationRef,
  deleteObject,
  findObject,
  kindNameKey,
  type ManagedApplication,
  type Rollout,
} from "#features/releases/api/index.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";
import type { Workload } from "../convert/workload.ts";
import { ComposeError } from "../diagnostics.ts";
import { composeAnnotations, composeLabels, composeServiceOf, projectLabel, shortHash, toDnsLabel } from "../names.ts";
import { desiredPodCount, evaluateWaitCondition, isUpToDate, revisionOf } from "./conditions.ts";
import { isPublic } from "./objects.ts";
import { type ProjectHandle, ProjectObserver, servicePodsOf, takeProjectSnapshot } from "./observer.ts";
import { awaitedBy, restartsWithDependency } from "./restart.ts";
import { waitForService } from "./wait.ts";
import {
  applyStopTimeout,
  type ComposeOperation,
  dependsOn,
  hasExited,
  inDependencyOrder,
  isServing,
  isStopped,
  removeWorkload,
  stopWorkload,
} from "./workloads.ts";

export function releaseContextOf(handle: ProjectHandle): ApplicationRef {
  const label = projectLabel(handle.project);
  // The projects `a_b` and `a-b` can share a namespace.
  const name = toDnsLabel(label) === label ? label : `${toDnsLabel(label)}-${shortHash(label)}`;
  return { ...handle, application: `compose-${name}`, labels: { [composeLabels.project]: label } };
}

export function composeApplicationOf(handle: ProjectHandle, timeoutSeconds?: number): ManagedApplication {
  const { project, namespace } = handle;
  const begin = async () => ({
    handle,
    timeoutSeconds,
    observer: new ProjectObserver(handle),
    before: await takeProjectSnapshot(handle),
  });
  return {
    ...releaseContextOf(handle),
    title: `the project ${project}`,
    commands: { history: "agent compose history", rollback: "agent compose rollback" },
    describeConflict(foreign) {
      const owner = foreign.metadata.labels?.[composeLabels.project];
      const alternative = owner ? `, or update its project with -p ${owner} -n ${namespace}` : "";
      return `the namespace ${namespace} has a ${kindNameKey(foreign)} that is not part of this project; choose another name with -p${alternative}`;
    },
    async removeWorkload(workload) {
      await removeWorkload(await begin(), workload as Workload);
      handle.report(composeServiceOf(workload)!, "Removed");
    },
    isTask: runsToCompletion,
    async restore(rollout, tasks) {
      const operation = { ...(await begin()), rollout };
      await Promise.all(tasks.map((task) => restoreSuspended(operation, task as Manifest<Job>)));
      await restoreWorkloads(operation, rollout.workloads.filter((each) => !findObject(tasks, each)) as Workload[]);
    },
  };
}

export interface RolloutOperation extends ComposeOperation {
  readonly rollout: Rollout;
}

/** Does not wait for the new pods. Exited containers are restarted, as with Docker Compose. */
export async function applyWorkload(
  operation: RolloutOperation,
  declared: Workload,
  mustRestart: boolean,
): Promise<"Started" | "Updated" | "Running" | "Scheduled"> {
  const { handle, before, rollout } = operation;
  const workload = findObject(rollout.workloads, declared) as Workload;
  const old = findObject(before.workloads, workload);
  if (old === undefined || workload.kind === "CronJob") {
    // A run in progress finishes with the release that started it.
    await rollout.write(workload);
    return workload.kind === "CronJob" ? "Scheduled" : "Started";
  }
  const isChanged = rollout.isChanged(workload);
  const pods = servicePodsOf(before, composeServiceOf(old)!).filter((pod) => isUpToDate(pod, old));
  const exited = pods.filter((pod) => hasExited(before, pod));
  const isResized = workload.kind !== "DaemonSet" && desiredPodCount(old) !== desiredPodCount(workload);
  const isReplaced = isChanged || mustRestart;
  const isSame = !isReplaced && !isResized && !isStopped(old) && exited.length === 0 && pods.length > 0;
  if (workload.kind === "Job") {
    if (!isSame) await removeWorkload(operation, old);
    await rollout.write(workload);
  } else {
    if (isReplaced) await (isServing(before, old) ? applyStopTimeout : stopWorkload)(operation, old);
    // A manual edit leaves the hash as it was, so only the time of a restart tells the new pods from the old.
    const restarts = isReplaced && revisionOf(serviceTemplateOf(old)) === revisionOf(serviceTemplateOf(workload));
    await rollout.write(workload, { restarts });
    if (!isReplaced) await Promise.all(exited.map((pod) => deleteObject(handle, pod)));
  }
  return isChanged ? "Updated" : isSame ? "Running" : "Started";
}

/** A server with `restart: "no"` is a Job too. It is recognized by its ports, or by the fact that it is still running. */
function runsToCompletion(workload: KubeObject, release: readonly KubeObject[], live: readonly KubeObject[]): boolean {
  if (workload.kind !== "Job") return false;
  const name = composeServiceOf(workload);
  const isAwaited = [...release, ...live].some((each) =>
    awaitedBy(each).some(([other, condition]) => other === name && condition === "service_completed_successfully"),
  );
  const isRunning = (findObject(live, workload) as Manifest<Job> | undefined)?.status?.active;
  return isAwaited || !(isRunning || release.some((each) => composeServiceOf(each) === name && isPublic(each)));
}

/** Replaces a Job without running it, so that neither a retry nor `start` runs the code that was rolled back. */
async function restoreSuspended(operation: RolloutOperation, job: Manifest<Job>): Promise<void> {
  const { handle, before, rollout } = operation;
  const old = findObject(before.workloads, job);
  const isKept =
    old && !rollout.isChanged(job) && !(old as Job).status?.failed && desiredPodCount(old) === desiredPodCount(job);
  if (isKept && !isStopped(old)) return rollout.write(job);
  if (old && !isKept) await removeWorkload(operation, old);
  const metadata = {
    ...job.metadata,
    annotations: { ...job.metadata.annotations, [composeAnnotations.skipped]: "true" },
  };
  await applyObject(handle, { ...job, metadata, spec: { ...job.spec, suspend: true } } as Manifest<Job>);
}

/** A service that fails does not hold up the others, because a rollback is usually urgent. */
async function restoreWorkloads(operation: RolloutOperation, workloads: readonly Workload[]): Promise<void> {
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
