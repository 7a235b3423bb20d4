/** Stops and removes a project's services. It does not need the Compose files. */
import type { KubeObject } from "#api/index.ts";
import {
  cancelReleases,
  deleteHistory,
  deleteObject,
  isClaim,
  isProtectedRoute,
  isWorkload,
  readApplicationState,
  rememberRemovedRoutes,
  deletePullPods,
  findUnusedConfigs,
  isConfig,
} from "#features/releases/api/index.ts";
import { anonymousClaimsOf } from "../convert/anonymous-volumes.ts";
import type { Workload } from "../convert/workload.ts";
import { composeAnnotations, composeLabels, composeServiceOf, projectLabel } from "../names.ts";
import { isInUse } from "./objects.ts";
import { isOneOff, ProjectObserver, type ProjectHandle, takeProjectSnapshot } from "./observer.ts";
import {
  dependsOn,
  inDependencyOrder,
  type ComposeOperation,
  removeWorkload,
  stopWorkload,
  workloadsOf,
} from "./workloads.ts";
import { releaseContextOf } from "./application.ts";

export type StopOptions = Pick<ComposeOperation, "timeoutSeconds">;

export interface DownOptions extends StopOptions {
  /** Defaults to all services. */
  readonly services?: readonly string[] | undefined;
  /** Returns true to delete a claim along with its data. A claim that a remaining service uses is never deleted. */
  readonly isDeleted: (claim: string) => boolean;
  /** Also deletes the anonymous volumes of the removed services. */
  readonly deletesAnonymous?: boolean | undefined;
  /** Also deletes the releases, unless a service remains. */
  readonly deletesHistory?: boolean | undefined;
}

const isNeededBy = (workload: Workload, other: Workload): boolean => dependsOn(other, workload);

/** Returns the names of the claims that were kept. The namespace is kept too, because it may contain other objects. */
export async function down(handle: ProjectHandle, options: DownOptions): Promise<readonly string[]> {
  const { services, isDeleted, deletesAnonymous = false, timeoutSeconds } = options;
  const context = releaseContextOf(handle);
  await cancelReleases(context);
  const [state, before] = await Promise.all([readApplicationState(context), takeProjectSnapshot(handle)]);
  const operation = { handle, observer: new ProjectObserver(handle), before, timeoutSeconds };
  const isChosen = (service: string | undefined) => service === undefined || (services?.includes(service) ?? true);
  const remaining = {
    pods: before.pods.filter((pod) => !isChosen(composeServiceOf(pod))),
    workloads: before.workloads.filter((each) => !isChosen(composeServiceOf(each))),
  };
  const removed = before.workloads.filter((each) => isChosen(composeServiceOf(each)));
  const oneOffs = before.pods.filter((pod) => isOneOff(pod) && isChosen(composeServiceOf(pod)));
  await Promise.all(oneOffs.map((pod) => deleteObject(handle, pod)));
  await inDependencyOrder(removed, isNeededBy, async (workload, name) => {
    await removeWorkload(operation, workload);
    handle.report(name, "Removed");
  });

  const remainingServices = new Set([...remaining.pods, ...remaining.workloads].map(composeServiceOf));
  const isNeeded = (object: KubeObject) =>
    composeServiceOf(object) === undefined
      ? remainingServices.size > 0
      : remainingServices.has(composeServiceOf(object));
  const rest = state.present.filter((object) => !isWorkload(object) && !isClaim(object) && !isNeeded(object));
  if (rest.some(isProtectedRoute)) await rememberRemovedRoutes(context, state, { applied: [], stale: rest });
  await Promise.all(rest.filter((each) => !isConfig(each)).map((each) => deleteObject(handle, each)));
  if (options.deletesHistory && remainingServices.size === 0) await deleteHistory(context);
  await deletePullPods(context, { all: true });
  const isRemoved = (consumer: KubeObject) =>
    consumer.metadata.labels?.[composeLabels.project] === projectLabel(handle.project) &&
    ["Pod", "ReplicaSet", "ControllerRevision"].includes(consumer.kind!) &&
    !isNeeded(consumer);
  const configs = await findUnusedConfigs(context, rest.filter(isConfig), isRemoved);
  await Promise.all(configs.map((each) => deleteObject(handle, each)));

  const released = removed.flatMap(anonymousClaimsOf);
  const isAnonymous = ({ metadata: { name = "", annotations } }: KubeObject) => {
    const service = annotations?.[composeAnnotations.anonymousVolumeOf];
    return released.includes(name) || (service !== undefined && isChosen(service));
  };
  const unused = state.present.filter((each) => isClaim(each) && !isInUse(each, remaining));
  const { deleted = [], kept = [] } = Object.groupBy(unused, (claim) =>
    isDeleted(claim.metadata.name!) || (deletesAnonymous && isAnonymous(claim)) ? "deleted" : "kept",
  );
  await Promise.all(deleted.map((claim) => deleteObject(handle, claim)));
  for (const { metadata } of deleted) handle.report(`volume ${metadata.name}`, "Removed");
  const names = kept.map(({ metadata }) => metadata.name!);
  for (const name of names.filter((each) => released.includes(each)))
    handle.report(`anonymous volume ${name}`, "Detached");
  return names;
}

/** Stops the services until the next `start`, `restart` or `up`. An empty list means all services. */
export async function stop(
  handle: ProjectHandle,
  services: readonly string[],
  { timeoutSeconds }: StopOptions = {},
): Promise<void> {
  await cancelReleases(releaseContextOf(handle));
  const before = await takeProjectSnapshot(handle);
  const operation = { handle, observer: new ProjectObserver(handle), before, timeoutSeconds };
  const isKill = timeoutSeconds === 0;
  await inDependencyOrder(workloadsOf(before, services), isKill ? () => false : isNeededBy, async (workload, name) => {
    await stopWorkload(operation, workload);
    handle.report(name, isKill ? "Killed" : "Stopped");
  });
}
