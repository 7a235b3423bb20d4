/** Starts and restarts the services that a project already has. It does not need the Compose files. */
import type { KubeObject } from "#api/index.ts";
import { applyObject } from "#features/releases/api/index.ts";
import type { ConvertedProject } from "../convert/convert.ts";
import { editedFilesOf } from "../convert/copied-files.ts";
import type { Workload } from "../convert/workload.ts";
import { composeAnnotations, composeServiceOf } from "../names.ts";
import { ComposeError } from "../diagnostics.ts";
import { type WaitCondition, evaluateWaitCondition } from "./conditions.ts";
import { ProjectObserver, type ProjectHandle, type ProjectSnapshot, takeProjectSnapshot } from "./observer.ts";
import {
  type ComposeOperation,
  dependsOn,
  inDependencyOrder,
  isBatchWorkload,
  isServiceDown,
  isStopped,
  rerunWorkload,
  startExitedContainers,
  workloadsOf,
} from "./workloads.ts";
import { waitForService } from "./wait.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

type Services = Pick<ConvertedProject, "services">;

export interface StartOptions {
  /** The project as its files are now. Only the contents of mounted files are taken from it, as in Docker. */
  readonly conversion?: Services | undefined;
}

/**
 * Starts the services and their dependencies, unless they are running. An empty list means all services.
 *
 * @throws ComposeError if a service was never deployed, or fails to start
 */
export async function start(
  handle: ProjectHandle,
  services: readonly string[],
  { conversion, waits = false }: StartOptions & { readonly waits?: boolean | undefined } = {},
): Promise<void> {
  const before = await takeProjectSnapshot(handle);
  const operation = { handle, observer: new ProjectObserver(handle), before };
  const missing = services.find((name) => workloadsOf(before, [name]).length === 0);
  if (missing !== undefined || before.workloads.length === 0)
    throw new ComposeError(`${missing ?? handle.project} has no container to start; run "agent compose up" first`);
  const chosen = closureOf(before, workloadsOf(before, services), dependsOn);
  await inDependencyOrder(chosen, dependsOn, async (workload, name) => {
    for (const [other, condition] of awaitedBy(workload)) {
      if (workloadsOf(before, [other]).length === 0)
        throw new ComposeError(`${name} depends on ${other}, which has no container; run "agent compose up ${name}"`);
      await reach(operation, other, condition);
    }
    const isStarted = await startWorkload(operation, workload, conversion);
    await reach(operation, name, waits ? "settled" : "service_started");
    handle.report(name, workload.kind === "CronJob" ? "Scheduled" : isStarted ? "Started" : "Running");
  });
}

/** Runs the containers that are stopped or have exited. Returns false if there are none. */
export async function startWorkload(
  operation: ComposeOperation,
  workload: Workload,
  conversion?: Services,
): Promise<boolean> {
  if (isServiceDown(operation.before, workload)) {
    await rerun(operation, workload, conversion);
    return true;
  }
  return !isBatchWorkload(workload) && startExitedContainers(operation, workload);
}

/**
 * Stops each service's containers, and starts them again with their files. Stopped services start too. An empty list
 * means all services.
 *
 * @throws ComposeError if a service fails to start
 */
export async function restart(
  handle: ProjectHandle,
  services: readonly string[],
  options: StartOptions & Pick<ComposeOperation, "timeoutSeconds"> & { readonly withFollowers?: boolean } = {},
): Promise<void> {
  const { conversion, timeoutSeconds, withFollowers = true } = options;
  const before = await takeProjectSnapshot(handle);
  const operation = { handle, observer: new ProjectObserver(handle), before, timeoutSeconds };
  await inDependencyOrder(workloadsToRestart(before, services, withFollowers), dependsOn, async (workload, name) => {
    await rerun(operation, workload, conversion);
    await reach(operation, name, "settled");
    handle.report(name, workload.kind === "CronJob" ? "Scheduled" : "Restarted");
  });
}

/** Returns the services' workloads, and with `withFollowers` those that restart with them. */
export const workloadsToRestart = (
  snapshot: ProjectSnapshot,
  services: readonly string[],
  withFollowers: boolean,
): readonly Workload[] =>
  closureOf(
    snapshot,
    workloadsOf(snapshot, services),
    (workload, other) => withFollowers && restartsWithDependency(other, [composeServiceOf(workload)!]),
  );

/** Returns the dependencies whose replacement also restarts the workload. */
export const restartDependenciesOf = ({ metadata }: Workload): readonly string[] =>
  metadata.annotations?.[composeAnnotations.restartsWith]?.split(",") ?? [];

/** Returns true if the workload must restart because one of the services got new pods. */
export const restartsWithDependency = (workload: Workload, services: readonly string[]): boolean =>
  !isBatchWorkload(workload) &&
  !isStopped(workload) &&
  restartDependenciesOf(workload).some((name) => services.includes(name));

/** Gives the workload new pods, with the current contents of its mounted files. */
async function rerun(operation: ComposeOperation, workload: Workload, conversion: Services | undefined): Promise<void> {
  const { handle } = operation;
  const next = conversion?.services.get(composeServiceOf(workload)!);
  const edited = next && editedFilesOf(podSpecOf(workload), { pod: podSpecOf(next.workload), objects: next.objects });
  await Promise.all((edited?.objects ?? []).map((object) => applyObject(handle, object)));
  await rerunWorkload(operation, workload, edited?.volumes);
}

const podSpecOf = (workload: Workload) => serviceTemplateOf(workload).spec!;

const reach = (operation: ComposeOperation, service: string, condition: WaitCondition) =>
  waitForService(operation, service, (snapshot) => evaluateWaitCondition(snapshot, service, condition));

/** Returns the services that must reach a condition before the workload starts. */
export const awaitedBy = ({ metadata }: KubeObject) =>
  (metadata.annotations?.[composeAnnotations.awaits]?.split(",") ?? []).map(
    (pair) => pair.split("=") as [string, WaitCondition],
  );

/** Returns `first` and all workloads that they lead to, directly or indirectly. */
function closureOf(
  { workloads }: ProjectSnapshot,
  first: readonly Workload[],
  leadsTo: (workload: Workload, other: Workload) => boolean,
): readonly Workload[] {
  const found = new Set(first);
  for (const each of found) for (const other of workloads) if (leadsTo(each, other)) found.add(other);
  return [...found];
}
