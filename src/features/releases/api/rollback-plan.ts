import { ReleaseError } from "./context.ts";
import type { Release, ReleaseChange } from "./release.ts";
import type { RollbackRisk } from "./rollback-risks.ts";

export interface RollbackPlan {
  readonly target: Release;
  readonly changes: readonly ReleaseChange[];
  readonly risks: readonly RollbackRisk[];
  /** The release that ran last, if it cannot be read. `risks` then assumes that every image and secret changes. */
  readonly damagedRelease?: number | undefined;
  /** The services that run to completion, such as migrations. Their definitions are restored, but they do not run. */
  readonly notRerun: readonly string[];
  /**
   * Checks the images, restores the release, and waits until its services are healthy. The plan's handle must hold
   * the deployment lock. Resolves to the new release, or to undefined if there was nothing to restore.
   */
  apply(): Promise<Release | undefined>;
}

/**
 * The user reviews a plan without the lock, so that an unanswered question blocks nobody. This applies the plan that
 * was made again with the lock, unless it has a risk that the user has not confirmed.
 */
export async function applyConfirmedRollback(
  current: RollbackPlan,
  confirmed: RollbackPlan,
): Promise<Release | undefined> {
  const known = new Set(confirmed.risks.map((risk) => JSON.stringify(risk)));
  if (current.risks.some((risk) => !known.has(JSON.stringify(risk))))
    throw new ReleaseError("another deployment has changed the application; start the rollback again to review it");
  return current.apply();
}
