/** Writes a service's workload, and restores the workloads of a recorded release. */
import type { KubeObject, Manifest } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import { applyObject, findObject } from "#features/releases/api/index.ts";
import { serviceTemplateOf } from "../api/convert/pod-template.ts";
import type { Workload } from "../api/convert/workload.ts";
import { ComposeError } from "../api/diagnostics.ts";
import { composeAnnotations, composeServiceOf } from "../api/names.ts";
import { desiredPodCount, isUpToDate, revisionOf } from "../api/run/conditions.ts";
import { servicePodsOf } from "../api/run/observer.ts";
import { restartsWithDependency } from "../api/run/restart.ts";
import {
  applyStopTimeout,
  dependsOn,
  hasExited,
  inDependencyOrder,
  isServiceDown,
  isServing,
  isStopped,
  removeWorkload,
  rerunWorkload,
  startExitedContainers,
  stopWorkload,
} from "../api/run/workloads.ts";
import { type RolloutOperation, verifyRoutes, verifyService } from "./verify.ts";

/** Does not wait for the new pods. Exited containers are restarted, as with Docker Compose. */
export async function applyWorkload(
  operation: RolloutOperation,
  declared: Workload,
  { mustRestart = false, mustRecreate = false }: { readonly mustRestart?: boolean; readonly mustRecreate?: boolean },
): Promise<"Started" | "Updated" | "Running" | "Scheduled"> {
  const { before, rollout } = operation;
  const workload = findObject(rollout.workloads, declared) as Workload;
  const old = findObject(before.workloads, workload);
  if (old === undefined || workload.kind === "CronJob") {
    // A run in progress finishes with the release that started it.
    await rollout.write(workload);
    return workload.kind === "CronJob" ? "Scheduled" : "Started";
  }
  if (rollout.isRenewed(workload) && !isStopped(old)) {
    await rollout.write(workload);
    return "Started";
  }
  const isChanged = rollout.isChanged(workload);
  const pods = servicePodsOf(before, composeServiceOf(old)!).filter((pod) => isUpToDate(pod, old));
  const exited = pods.filter((pod) => hasExited(before, pod));
  const isResized = workload.kind !== "DaemonSet" && desiredPodCount(old) !== desiredPodCount(workload);
  const isReplaced = isChanged || mustRecreate;
  const isSame = !isReplaced && !mustRestart && !isResized && !isStopped(old) && exited.length === 0 && pods.length > 0;
  if (workload.kind === "Job") {
    if (!isSame) await (isReplaced || isResized ? removeWorkload : rerunWorkload)(operation, old);
    await rollout.write(workload);
  } else {
    if (isReplaced) await (isServing(before, old) ? applyStopTimeout : stopWorkload)(operation, old);
    // A manual edit leaves the hash as it was, so only the time of a restart tells the new pods from the old.
    const restarts = isReplaced && revisionOf(serviceTemplateOf(old)) === revisionOf(serviceTemplateOf(workload));
    await rollout.write(workload, { restarts });
    const rerun = mustRestart || isServiceDown(before, old) ? rerunWorkload : startExitedContainers;
    if (!isReplaced && !isStopped(old)) await rerun({ ...operation, restartTime: rollout.startTime }, workload);
  }
  return isChanged ? "Updated" : isSame ? "Running" : "Started";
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
export async function restoreWorkloads(operation: RolloutOperation, tasks: readonly KubeObject[]): Promise<void> {
  await Promise.all(tasks.map((task) => restoreSuspended(operation, task as Manifest<Job>)));
  const workloads = operation.rollout.workloads.filter((each) => !findObject(tasks, each)) as Workload[];
  const renewed: string[] = [];
  const failures: string[] = [];
  await inDependencyOrder(workloads, dependsOn, async (workload, name) => {
    const outcome = await applyWorkload(operation, workload, {
      mustRestart: restartsWithDependency(workload, renewed),
    });
    const isRenewed = outcome === "Started" || outcome === "Updated";
    if (isRenewed) renewed.push(name);
    try {
      await verifyService(operation, name, workload);
      operation.handle.report(name, isRenewed ? "Restored" : outcome);
    } catch (error) {
      if (!(error instanceof ComposeError)) throw error;
      failures.push(error.message);
    }
  });
  if (failures.length === 0)
    await Promise.all(workloads.map((each) => verifyRoutes(operation, composeServiceOf(each)!)));
  else throw new ComposeError(failures.join("\n"));
}
