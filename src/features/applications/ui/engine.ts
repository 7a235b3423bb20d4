/**
 * The Compose engine, and what else writes or reads releases. It is a separate bundle, so that the many src/api modules
 * that it imports stay out of the dashboard's initial download.
 */
import type { Application } from "#api/application/index.ts";
import { ensureNamespace, resourceReferences } from "#api/client/index.ts";
import {
  changeStoredVariables,
  composeApplicationOf,
  composeLabels,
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
  submitRelease,
} from "#features/releases/api/index.ts";

export { createClient } from "#api/client/index.ts";
export { restart, start, stop } from "#features/compose/api/index.ts";
export { openProject, planDeployment } from "#features/compose/ui/index.ts";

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
    async create(settings: Application) {
      await ensureNamespace(handle);
      await createApplication(handle, settings, {});
    },
    remove: () => (isCompose ? removeProject(handle) : removeApplication(handle)),
  };
}

/** Unlike `agent compose down`, it deletes the stored variables, which no page would show any longer. */
async function removeProject(handle: ProjectHandle): Promise<void> {
  const { client, namespace, project } = handle;
  await down(handle, { isDeleted: () => false, deletesHistory: true });
  const labelSelector = `${composeLabels.variablesOf}=${project}`;
  const { items } = await client.list(resourceReferences.secrets, { namespace, labelSelector });
  for (const { metadata } of items) await client.delete(resourceReferences.secrets, metadata);
}
