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
  cancelReleases,
  findDrift,
  listReleases,
  planRollback,
  planScale,
  type Risk,
  type RollbackOptions,
  type SubmitOptions,
  submitRelease,
} from "#features/releases/api/index.ts";

export * from "#features/compose/ui/engine.ts";

/** Returns the operations on one application. */
export function releaseOperationsOf(origin: string, projectHandle: ProjectHandle) {
  const handle = { ...projectHandle, name: projectHandle.project };
  const isCompose = origin === "compose";
  const application = isCompose ? composeApplicationOf(handle) : deployApplicationOf(handle);
  return {
    readHistory: () => listReleases(application),
    findDrift: () => findDrift(application),
    planRollback: (options: RollbackOptions) => planRollback(application, options),
    rollBack: (options: RollbackOptions, accepted: readonly Risk[]) =>
      submitRelease(application, { ...options, action: "Rollback" }, { accepted }),
    planScale: (name: string, replicas: number) => planScale(application, name, replicas),
    scale: (name: string, replicas: number, accepted: readonly Risk[]) =>
      submitRelease(application, { action: "Scale", name, replicas }, { accepted }),
    cancel: () => cancelReleases(application),
    readVariables: () => readStoredVariables(handle),
    changeVariables: (changes: Parameters<typeof changeStoredVariables>[1]) => changeStoredVariables(handle, changes),
    create: (settings: Application, options: SubmitOptions) => createApplication(handle, settings, options),
    remove: (): Promise<unknown> =>
      isCompose ? down(handle, { isDeleted: () => false, deletesHistory: true }) : removeApplication(handle),
  };
}
