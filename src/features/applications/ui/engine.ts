/** The entry of the engine bundle: the Compose engine, and what else writes or reads releases. */
import type { Application } from "#api/application/index.ts";
import { down, planRollback, type ProjectHandle, releaseContextOf } from "#features/compose/api/index.ts";
import {
  createApplication,
  deployReleaseContextOf,
  planDeployRollback,
  removeApplication,
} from "#features/deploy/api/index.ts";
import {
  applyConfirmedRollback,
  readReleaseHistory,
  type RollbackPlan,
  withDeploymentLock,
} from "#features/releases/api/index.ts";

export * from "#features/compose/ui/engine.ts";

/** Returns the operations on one application. Those that write take the deployment lock. */
export function releaseOperationsOf(origin: string, projectHandle: ProjectHandle) {
  const handle = { ...projectHandle, name: projectHandle.project };
  const isCompose = origin === "compose";
  const context = isCompose ? releaseContextOf(handle) : deployReleaseContextOf(handle);
  const plan = isCompose ? planRollback : planDeployRollback;
  const locked = <T>(work: (own: typeof handle) => Promise<T>) =>
    withDeploymentLock(context, (client) => work({ ...handle, client }));
  return {
    readHistory: () => readReleaseHistory(context),
    planRollback: (number: number) => plan(handle, { number }),
    rollBack: (confirmed: RollbackPlan) =>
      locked(async (own) => applyConfirmedRollback(await plan(own, { number: confirmed.target.number }), confirmed)),
    create: (application: Application, onApplied: () => void) =>
      locked((own) => createApplication(own, application, onApplied)),
    remove: () =>
      locked<unknown>((own) =>
        isCompose ? down(own, { isDeleted: () => false, deletesHistory: true }) : removeApplication(own),
      ),
  };
}
