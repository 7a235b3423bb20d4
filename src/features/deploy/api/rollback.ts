/** Restores the Deployment, the Service and the Ingress of a recorded release. It changes no volume. */
import { resourceReferences } from "#api/client/index.ts";
import { findDeletedPodDependencies, type KubeObject, podTemplateOf } from "#api/index.ts";
import {
  defaultRollbackTarget,
  listReleases,
  readReleaseManifests,
  ReleaseError,
  requireImages,
  type RollbackPlan,
  rollbackRisksOf,
} from "#features/releases/api/index.ts";
import { applyRelease, deployReleaseContextOf } from "./deploy.ts";
import { mergeRelease } from "./merge.ts";
import { type DeployHandle, isReleasedObject, planObjects } from "./objects.ts";
import { waitForDeployment } from "./wait.ts";

const { configMaps, secrets, persistentVolumeClaims } = resourceReferences;

/**
 * Changes nothing. `number` defaults to the last release that succeeded and differs from the current one.
 *
 * @throws ReleaseError if the release cannot be restored
 */
export async function planDeployRollback(
  handle: DeployHandle,
  { number, timeoutMs }: { readonly number?: number | undefined; readonly timeoutMs?: number } = {},
): Promise<RollbackPlan> {
  const { client, namespace, name } = handle;
  const context = deployReleaseContextOf(handle);
  const history = await listReleases(context);
  const target = number === undefined ? defaultRollbackTarget(history) : history.find((each) => each.number === number);
  if (target === undefined) {
    const wanted = number === undefined ? "earlier release that succeeded" : `release ${number}`;
    throw new ReleaseError(
      `${name} has no ${wanted} in the namespace ${namespace}; "agent deploy ${name} --history" lists its releases`,
    );
  }
  const recorded = await readReleaseManifests(context, target, [], (each) => isReleasedObject(handle, each));
  const podSpec = recorded.map(podTemplateOf).find(Boolean)?.spec;
  const missing = podSpec
    ? await findDeletedPodDependencies(podSpec, (source) => {
        const resource = [configMaps, secrets, persistentVolumeClaims].find(({ kind }) => kind === source.kind)!;
        return client.get<KubeObject>(resource, { namespace, name: source.name });
      })
    : ["its Deployment"];
  if (missing.length > 0)
    throw new ReleaseError(
      `release ${target.number} needs ${missing.join(", ")}, which was deleted; restore it, or choose another release`,
    );
  // An Ingress that is applied before its Service would be reported as broken.
  const ordered = recorded.toSorted((a, b) => Number(a.kind === "Ingress") - Number(b.kind === "Ingress"));
  const plan = await planObjects(handle, ordered, mergeRelease);
  return {
    target,
    changes: plan.changes,
    risks: rollbackRisksOf(plan.changes, plan.live, plan.manifests),
    notRerun: [],
    async apply() {
      await requireImages(context, recorded);
      const { commit, source, number: rollbackTo } = target;
      return applyRelease(handle, { ...plan, commit, source, rollbackTo }, () => waitForDeployment(handle, timeoutMs));
    },
  };
}
