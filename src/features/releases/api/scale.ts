import { composeReplicasAnnotation } from "#api/application/index.ts";
import type { Draft } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { cloneJson } from "#lib/base/index.ts";
import { declaredObjectsOf, isRejectedWorkload, readApplicationState } from "./application.ts";
import { ReleaseError } from "./context.ts";
import { type DeploymentPlan, type ManagedApplication, planRelease } from "./deployment.ts";
import { summarizeChanges } from "./diff.ts";
import { redeploymentOf } from "./release.ts";
import { authorsOf } from "./tenant-risks.ts";

/** Plans a release that changes only a Deployment's replicas. It needs no source files, and changes nothing. */
export async function planScale(
  application: ManagedApplication,
  name: string,
  replicas: number,
): Promise<DeploymentPlan> {
  const state = await readApplicationState(application);
  const declared = declaredObjectsOf(state).find(
    ({ manifest }) => manifest.kind === "Deployment" && manifest.metadata.name === name,
  );
  if (declared === undefined) throw new ReleaseError(`${application.title} has no Deployment ${name}`);
  if (state.autoscaled.includes(name))
    throw new ReleaseError(`a HorizontalPodAutoscaler sets the replicas of ${name}; change its limits instead`);
  const edits = declared.edits.filter(({ fields }) => fields.some(({ path }) => path !== "replicas"));
  if (edits.length > 0)
    throw new ReleaseError(
      `${summarizeChanges(edits)} has changed since its release, and scaling would revert that; deploy or revert it first`,
    );
  const manifest = cloneJson(declared.manifest) as Draft<Deployment>;
  manifest.spec!.replicas = replicas;
  const { annotations = {} } = manifest.metadata;
  if (composeReplicasAnnotation in annotations) annotations[composeReplicasAnnotation] = String(replicas);
  const origin = redeploymentOf(declared.release ?? {}, state.history.length);
  return planRelease(application, state, {
    ...origin,
    mixed: isRejectedWorkload(declared) ? [name] : [],
    authors: authorsOf(state, declared.release),
    applied: [manifest],
    stale: [],
    isPartial: true,
  });
}
