/** A rollback deploys an older release. It needs no source files, changes no volume, and reruns no migration. */
import {
  findDeletedPodDependencies,
  type Draft,
  type KubeObject,
  type PodDependency,
  podTemplateOf,
} from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { cloneJson } from "#lib/base/index.ts";
import { type ApplicationState, isOwnObject, readApplicationState, resourceOf } from "./application.ts";
import { ReleaseError } from "./context.ts";
import { type DeploymentPlan, type ManagedApplication, planRelease } from "./deployment.ts";
import { restorableManifestsOf } from "./history.ts";
import {
  findObject,
  isClaim,
  isConfig,
  isImmutableConfig,
  isWorkload,
  releaseManifestsOf,
  variableVolumePrefix,
} from "./manifests.ts";
import { redeploymentOf, defaultRollbackTarget, isCompletedRelease, type Release } from "./release.ts";
import type { RollbackOptions } from "./request.ts";
import { persistentMountsOf } from "./persistent-mounts.ts";
import { portRisksOf } from "./port-risks.ts";
import { type Risk, rollbackRisksOf } from "./risks.ts";
import { authorsOf, findAuthorRisks, findHostRisks } from "./tenant-risks.ts";
import { contentHashOf } from "./settings.ts";

export interface RollbackPlan extends DeploymentPlan {
  readonly target: Release;
  /** The release that ran last, if it cannot be read. `risks` then assumes that every image and secret changes. */
  readonly damagedRelease?: number | undefined;
  /** The workloads that run to completion, such as migrations. Their definitions are restored, but they do not run. */
  readonly tasks: readonly KubeObject[];
  /** The risks of going back in time, which an automatic rollback accepts. */
  readonly reverted: readonly Risk[];
}

/** Changes nothing. Rejects with a ReleaseError if the release cannot be restored. */
export async function planRollback(
  application: ManagedApplication,
  { number, keepsVariables, isAutomatic }: RollbackOptions = {},
): Promise<RollbackPlan> {
  const state = await readApplicationState(application);
  const { present, history } = state;
  const read = (release: Release) =>
    restorableManifestsOf(
      application,
      history.find((each) => each.release === release)!,
      present,
      (each) => isOwnObject(application, each),
    );
  const releases = history.map(({ release }) => release);
  const target = findTarget(application, releases, number);
  // After `down`, the last release still determines which secrets are valid.
  const last = present.some(isWorkload) ? undefined : releases.findLast(isCompletedRelease);
  const released = releaseManifestsOf(present);
  const lastRun = last ? await Promise.try(read, last).catch(undefinedIfDamaged) : released;
  const recorded = withDefaultReplicas(read(target), history.at(-1)?.manifests ?? []);
  const manifests = keepsVariables ? withVariablesOf(recorded, lastRun ?? [], state) : recorded;

  // Volumes, and configuration that no release refers to, belong to the application and not to a release.
  const isStale = (object: KubeObject) =>
    !findObject(manifests, object) &&
    !isClaim(object) &&
    (isImmutableConfig(object) || findObject(released, object) !== undefined);
  const plan = await planRelease(application, state, {
    applied: manifests.filter((each) => !isImmutableConfig(each) || !findObject(present, each)),
    stale: present.filter(isStale),
    problems: await describeDeletedDependencies(application, manifests),
    ...redeploymentOf(target, history.length),
    rollbackTo: target.number,
    mixed: target.mixed,
    orphans: target.orphans,
    sourcePaths: manifests
      .flatMap(persistentMountsOf)
      .flatMap(({ location, claimName }) => (claimName ? [] : location)),
    keepsAnonymous: !isAutomatic,
    keptVariables: keepsVariables || undefined,
  });

  const workloads = manifests.filter(isWorkload);
  const tasks = workloads.filter((each) => application.isTask(each, manifests, present));
  const notRerun = tasks.map(({ metadata }) => metadata.name!);
  const reverted = [
    ...rollbackRisksOf(lastRun, plan.manifests),
    ...portRisksOf("open", lastRun ?? [], plan.manifests),
  ].filter(({ name }) => !notRerun.includes(name));
  // An automatic rollback adds nothing if it returns to exactly what was running.
  const failed = releases.findLast(({ rollbackTo }) => rollbackTo === undefined);
  const authors = isAutomatic && failed?.replaces === target.number ? [] : authorsOf(state, target);
  const changed = [...new Set(plan.changes.map(({ name }) => name))];
  const ofOthers = await Promise.all([
    findHostRisks(application, manifests, present),
    findAuthorRisks(application, () => changed.map((name) => [name, authors])),
  ]);
  return {
    ...plan,
    // What was not confirmed keeps its authors.
    draft: ofOthers[1].length > 0 ? plan.draft : { ...plan.draft, authors: authorsOf(state, target) },
    target,
    changes: plan.changes.map((each) => (notRerun.includes(each.name) ? { ...each, restarts: false } : each)),
    risks: [...plan.risks, ...ofOthers.flat(), ...(isAutomatic ? [] : reverted)],
    damagedRelease: lastRun ? undefined : last?.number,
    tasks,
    reverted,
  };
}

function undefinedIfDamaged(error: unknown): undefined {
  if (error instanceof ReleaseError) return undefined;
  throw error;
}

function findTarget(
  { title, namespace, historyCommand }: ManagedApplication,
  history: readonly Release[],
  number?: number,
): Release {
  const target = number === undefined ? defaultRollbackTarget(history) : history.find((each) => each.number === number);
  if (target) return target;
  const wanted = number === undefined ? "earlier release that succeeded" : `release ${number}`;
  throw new ReleaseError(
    `${title} has no ${wanted} in the namespace ${namespace}; "${historyCommand}" lists its releases`,
  );
}

/** Replicas that are not declared are left alone, but a count that a later release has declared must be undone. Pure. */
function withDefaultReplicas(
  release: readonly Draft<Deployment>[],
  latest: readonly Draft<Deployment>[],
): readonly KubeObject[] {
  return release.map((each) =>
    findObject(latest, each)?.spec?.replicas === undefined ? each : { ...each, spec: { replicas: 1, ...each.spec } },
  );
}

/** A variable that only the old release has is kept too, because the old code may need it. Pure. */
function withVariablesOf(
  release: readonly KubeObject[],
  current: readonly KubeObject[],
  { settings }: ApplicationState,
): readonly KubeObject[] {
  const podOf = (workload: KubeObject | undefined) => workload && podTemplateOf(workload)?.spec;
  const secretIn = (objects: readonly KubeObject[], workload: KubeObject | undefined) => {
    const name = podOf(workload)?.containers[0]?.envFrom?.[0]?.secretRef?.name;
    return findObject(objects, { kind: "Secret", metadata: { name } }) as Draft<Secret> | undefined;
  };
  const objects = cloneJson([...release, ...current.filter(isImmutableConfig)]).flatMap((manifest) => {
    const live = findObject(current, manifest);
    // The passwords and headers of a route.
    if (live?.kind === "Secret" && !isImmutableConfig(live)) return [live];
    for (const volume of podOf(manifest)?.volumes ?? []) {
      const liveVolume = podOf(live)?.volumes?.find(({ name }) => name === volume.name);
      if (liveVolume?.secret && volume.name.startsWith(variableVolumePrefix)) volume.secret = liveVolume.secret;
    }

    const secret = secretIn(current, live);
    if (secret === undefined) return [manifest];
    const data = { ...secretIn(release, manifest)?.data, ...secret.data };
    const name = `${manifest.metadata.name}-env-${contentHashOf(settings.key, data)}`;
    podOf(manifest)!.containers[0]!.envFrom = [{ secretRef: { name } }];
    return [manifest, { ...secret, metadata: { ...secret.metadata, name }, data }];
  });
  return releaseManifestsOf(objects.filter((each) => !isConfig(each) || findObject(objects, each) === each));
}

/** Describes the volumes and the external Secrets and ConfigMaps that the workloads need, but that were deleted. */
async function describeDeletedDependencies(
  { client, namespace }: ManagedApplication,
  manifests: readonly KubeObject[],
): Promise<readonly string[]> {
  const get = async ({ kind, name }: PodDependency) =>
    findObject(manifests, { kind, metadata: { name } }) ?? client.get(resourceOf({ kind }), { namespace, name });
  const checks = manifests.filter(isWorkload).map(async (workload) => {
    const deleted = await findDeletedPodDependencies(podTemplateOf(workload)!.spec!, get);
    return deleted.map(
      (each) => `${workload.metadata.name} needs the ${each}, which was deleted; restore it, or choose another release`,
    );
  });
  return (await Promise.all(checks)).flat();
}
