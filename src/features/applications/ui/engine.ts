/** The entry of the engine bundle: the Compose engine, and what else writes or reads releases. */
import type { Application } from "#api/application/index.ts";
import {
  changeStoredVariables,
  composeApplicationOf,
  down,
  type ProjectHandle,
  readStoredVariables,
} from "#features/compose/api/index.ts";
import { createApplication, deployApplicationOf, removeApplication } from "#features/deploy/api/index.ts";
import {
  findDrift,
  planRollback,
  planScale,
  readReleaseHistory,
  type Risk,
  type RollbackOptions,
  withDeploymentLock,
} from "#features/releases/api/index.ts";

export * from "#features/compose/ui/engine.ts";

/** Returns the operations on one application. Those that write take the deployment lock, and plan again with it. */
export function releaseOperationsOf(origin: string, projectHandle: ProjectHandle) {
  const handle = { ...projectHandle, name: projectHandle.project };
  const isCompose = origin === "compose";
  const applicationOf = (own: typeof handle) => (isCompose ? composeApplicationOf(own) : deployApplicationOf(own));
  const application = applicationOf(handle);
  const locked = <T>(work: (own: typeof handle) => Promise<T>) =>
    withDeploymentLock(application, (client) => work({ ...handle, client }));
  return {
    readHistory: () => readReleaseHistory(application),
    findDrift: () => findDrift(application),
    planRollback: (options: RollbackOptions) => planRollback(application, options),
    rollBack: (options: RollbackOptions, accepted: readonly Risk[]) =>
      locked(async (own) => (await planRollback(applicationOf(own), options)).apply(accepted)),
    planScale: (name: string, replicas: number) => planScale(application, name, replicas),
    scale: (name: string, replicas: number, accepted: readonly Risk[]) =>
      locked(async (own) => (await planScale(applicationOf(own), name, replicas)).apply(accepted)),
    readVariables: () => readStoredVariables(handle),
    changeVariables: (changes: Parameters<typeof changeStoredVariables>[1]) => changeStoredVariables(handle, changes),
    create: (settings: Application, onApplied: () => void) =>
      locked((own) => createApplication(own, settings, onApplied)),
    remove: () =>
      locked<unknown>((own) =>
        isCompose ? down(own, { isDeleted: () => false, deletesHistory: true }) : removeApplication(own),
      ),
  };
}
