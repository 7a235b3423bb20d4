/**
 * The engine behind every deployment, whether its objects come from Compose files, from flags or from a release.
 *
 *     check risks ─► dry run ─► record ─► remove and apply ─► roll out and wait ─► verify ─► record the outcome
 */
import { changeCauseAnnotation, mixedReleaseAnnotation, restartedAtAnnotation } from "#api/application/index.ts";
import { undefinedIfNotFound } from "#api/client/index.ts";
import { compareByCreationTime, type Draft, isReason, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { cloneJson, equalJson } from "#lib/base/index.ts";
import {
  type ApplicationRef,
  type ApplicationState,
  applyObject,
  type DeclaredObject,
  declaredObjectsOf,
  deleteObject,
  isRejectedWorkload,
  listApplicationObjects,
  mergePatch,
  removedManifestsOf,
  resourceOf,
} from "./application.ts";
import { ReleaseError } from "./context.ts";
import { diffManifests, summarizeChanges } from "./diff.ts";
import { declaredPartOf, fieldManager, findEdits, isMoved, threeWayPatchOf, withControlledFields } from "./drift.ts";
import { recordRelease, type ReleaseDraft } from "./history.ts";
import { adoptImportedClaims } from "./imported-claims.ts";
import {
  findObject,
  isClaim,
  isConfig,
  isImmutableConfig,
  isWorkload,
  kindNameKey,
  releaseManifestOf,
  releaseManifestsOf,
} from "./manifests.ts";
import { assignedNodeOf, persistentMountsOf } from "./persistent-mounts.ts";
import { findUnusedConfigs, findUnusedPolicies } from "./references.ts";
import { isCompletedRelease, type Release, type ReleaseChange } from "./release.ts";
import { type AcceptedRisks, describeRisk, type Risk, unacceptedRisksOf } from "./risks.ts";
import { isProtectedRoute, routeRisksOf } from "./route-risks.ts";
import { type ApplicationSettings, writeSettings } from "./settings.ts";
import { type Blanks, variableRisksOf } from "./variable-risks.ts";
import { type VolumeComparison, volumeRisksOf } from "./volume-risks.ts";

/** What differs between `agent compose` and `agent deploy`. */
export interface ManagedApplication extends ApplicationRef {
  /** For messages, as in `the project shop`. */
  readonly title: string;
  /** The command lines that list the releases, and that roll back. */
  readonly commands: { readonly history: string; readonly rollback: string };
  /** Explains that an object which is not the application's has one of its names. */
  describeConflict(foreign: KubeObject): string;
  /** Deletes a workload, and waits until its pods are gone. */
  removeWorkload(workload: KubeObject): Promise<void>;
  /** Reports whether a workload of a release runs to completion, like a migration, so that a rollback must not run it. */
  isTask(workload: KubeObject, release: readonly KubeObject[], present: readonly KubeObject[]): boolean;
  /** Writes the workloads of a recorded release, and waits until they are healthy. */
  restore(rollout: Rollout, tasks: readonly KubeObject[]): Promise<void>;
}

/** The objects that stay out of both lists remain as their last release declared them. */
export interface Declaration
  extends Omit<ReleaseDraft, "manifests" | "changes">, Pick<VolumeComparison, "sourcePaths"> {
  readonly applied: readonly KubeObject[];
  /** The objects to delete. Never claims. */
  readonly stale: readonly KubeObject[];
  /** Reasons for refusing the deployment that the caller has found. */
  readonly problems?: readonly string[];
  /** Workloads that the source does not enable, and whose failure therefore does not make this release mixed. */
  readonly disabled?: readonly string[];
  /** Risks that only the caller can see. */
  readonly risks?: readonly Risk[];
  readonly blanks?: Blanks;
  readonly settings?: Partial<ApplicationSettings>;
}

export interface Rollout {
  /** With the replicas and nodes that controllers own. */
  readonly workloads: readonly KubeObject[];
  /** Reports whether a workload's pods differ from the live ones, also if that is due to a manual edit. */
  isChanged(workload: KubeObject): boolean;
  /** Does not wait for the pods. */
  write(workload: KubeObject, options?: { readonly restarts?: boolean }): Promise<void>;
}

export interface DeploymentPlan {
  /** The whole application afterwards. */
  readonly manifests: readonly KubeObject[];
  /** The differences from what is running, including new claims. */
  readonly changes: readonly ReleaseChange[];
  readonly risks: readonly Risk[];
  /** The manual edits that the deployment reverts. */
  readonly edits: readonly ReleaseChange[];
  /**
   * The caller holds the deployment lock, and held it while planning.
   *
   * @param rollOut writes the workloads, and waits for their pods
   * @returns the new release, or undefined if nothing changed
   */
  apply(accepted: AcceptedRisks, rollOut: (rollout: Rollout) => Promise<void>): Promise<Release | undefined>;
}

/** Sends no request, so the user can be asked before the deployment takes the lock. */
export function findRisks(state: ApplicationState, declaration: Declaration): readonly Risk[] {
  const { present, neighbors, settings } = state;
  const current = declaredObjectsOf(state);
  const written = objectsToWrite(state, declaration).map((object) => withForeignAnnotations(object, present, current));
  const kept = present.filter((each) => !declaration.stale.includes(each) && !findObject(written, each));
  const completed = state.history.filter(({ release }) => isCompletedRelease(release)).toReversed();
  // A stopped workload is expected to start again, unless it is an orphan that only a rollback would start.
  const { orphans = [] } = state.history.at(-1)?.release ?? {};
  const isRollback = declaration.rollbackTo !== undefined;
  const before = [
    ...neighbors,
    ...present.map((each) => (isRollback && orphans.includes(each.metadata.name!) ? each : releaseManifestOf(each))),
  ];
  const after = [...neighbors, ...[...kept, ...written].map(releaseManifestOf)];
  // A rollback's own release proves nothing, because its sharing may have been a mistake that was corrected since.
  const accepted = isRollback ? completed.slice(0, present.some(isWorkload) ? 0 : 1) : completed;
  const releases = accepted.map(({ manifests = [] }) => manifests);
  const missing = (state.history.at(-1)?.manifests ?? []).filter((each) => !findObject(present, each));
  // Of two Ingresses with the same host and path, the older one serves the requests.
  const byAge = [...neighbors, ...present].toSorted(compareByCreationTime).map(kindNameKey);
  const rankOf = (object: KubeObject) => byAge.indexOf(kindNameKey(object)) + 1 || byAge.length + 1;
  const ingressesOf = (objects: readonly KubeObject[]) =>
    objects.filter(({ kind }) => kind === "Ingress").sort((a, b) => rankOf(a) - rankOf(b));
  const removed = removedManifestsOf(state);
  return [
    ...(declaration.risks ?? []),
    ...volumeRisksOf({ ...declaration, before, after, releases, removed }),
    // A rollback asks about every variable that it reverts.
    ...(isRollback ? [] : variableRisksOf([...present, ...removed], written, declaration.blanks)),
    ...routeRisksOf(ingressesOf(before), ingressesOf(after), [...missing, ...settings.removedRoutes]),
  ];
}

const recentManifestsOf = (current: readonly DeclaredObject[], object: KubeObject): readonly KubeObject[] =>
  current.find(({ manifest }) => kindNameKey(manifest) === kindNameKey(object))?.recent ?? [];

/** Predicts the annotations after a write, which keeps those that no recent release has declared. */
function withForeignAnnotations(
  object: KubeObject,
  present: readonly KubeObject[],
  current: readonly DeclaredObject[],
): KubeObject {
  const recent = recentManifestsOf(current, object);
  const live = recent.length > 0 ? findObject(present, object)?.metadata.annotations : undefined;
  const foreign = Object.entries(live ?? {}).filter(
    ([key]) => !recent.some(({ metadata }) => metadata.annotations?.[key] !== undefined),
  );
  const annotations = { ...Object.fromEntries(foreign), ...object.metadata.annotations };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

function objectsToWrite(state: ApplicationState, { applied, rollbackTo }: Declaration): readonly KubeObject[] {
  const completed = state.history.flatMap(({ release, manifests = [] }) =>
    isCompletedRelease(release) ? manifests : [],
  );
  return applied.map((manifest) => {
    const live = findObject(state.present, manifest);
    if (live === undefined || !isWorkload(live)) return manifest;
    const isEarlierNode = completed.some(
      (each) => kindNameKey(each) === kindNameKey(live) && assignedNodeOf(each) === assignedNodeOf(manifest),
    );
    // A rollback does not move a claim, and `agent volume move` does not change the workload.
    const hasClaim = persistentMountsOf(live).some(({ claimName }) => claimName !== undefined);
    const keepsNode = rollbackTo === undefined ? isEarlierNode && isMoved(live) : hasClaim || isMoved(live);
    return withControlledFields(manifest, live, { ...state, keepsNode });
  });
}

/** Writes everything except an existing workload's spec. */
type ObjectWriter = (object: KubeObject, dryRun?: boolean) => Promise<KubeObject>;

const objectWriterOf =
  (application: ApplicationRef, current: readonly DeclaredObject[]): ObjectWriter =>
  (object, dryRun) => {
    const recent = recentManifestsOf(current, object);
    if (recent.length === 0 || object.kind === "Job") return applyObject(application, object, dryRun);
    const partOf = (each: KubeObject) => (isWorkload(each) ? { metadata: each.metadata } : each);
    const patch = threeWayPatchOf(cloneJson(recent.map(partOf)), cloneJson(partOf(object)));
    return mergePatch(application, object, patch as object, dryRun);
  };

/**
 * Checks a declaration with a server-side dry run. Changes nothing.
 *
 * @throws ReleaseError with every reason why it cannot be applied
 */
export async function planRelease(
  application: ManagedApplication,
  found: ApplicationState,
  given: Declaration,
): Promise<DeploymentPlan> {
  const { state, applied } = adoptImportedClaims(found, given.applied, application.warn);
  const declaration = { ...given, applied };
  const { stale } = declaration;
  const written = objectsToWrite(state, declaration);
  const current = declaredObjectsOf(state);
  const writeObject = objectWriterOf(application, current);
  const previews = await preview(application, state.present, current, { ...declaration, applied: written });
  const declared = previews.map((object, index) => declaredPartOf(object, applied[index]!, state));

  const isUntouched = (object: KubeObject) => !findObject(applied, object) && !findObject(stale, object);
  const kept = current.filter(({ manifest }) => isUntouched(manifest) && !isImmutableConfig(manifest));
  const configs = state.present.filter((each) => isImmutableConfig(each) && !findObject(applied, each));
  const manifests = releaseManifestsOf([...declared, ...kept.map(({ manifest }) => manifest), ...configs]);
  const { orphans = [], disabled = [] } = declaration;
  const rejected = kept.filter(isRejectedWorkload).map(({ manifest }) => manifest.metadata.name!);
  const mixed = [...(declaration.mixed ?? []), ...rejected.filter((name) => ![...orphans, ...disabled].includes(name))];

  const remaining = state.present.filter((each) => isUntouched(each) && !isImmutableConfig(each));
  const changes = diffManifests(
    releaseManifestsOf(state.present),
    releaseManifestsOf([...previews, ...remaining, ...configs]),
  );
  const newClaims = applied.filter((each) => isClaim(each) && !findObject(state.present, each));
  const risks = findRisks(state, declaration);
  const edits = current.flatMap((each) => (findObject(applied, each.manifest) ? each.edits : []));
  return {
    manifests,
    changes: [...changes, ...diffManifests([], newClaims)],
    risks,
    edits,
    async apply(accepted, rollOut) {
      requireAccepted(risks, accepted);
      if (edits.length > 0) application.warn(`reverting manual edits to ${summarizeChanges(edits)}`);
      for (const [index, object] of written.entries()) {
        const node = assignedNodeOf(object);
        if (node !== assignedNodeOf(applied[index]!))
          application.warn(
            `${object.metadata.name} stays on ${node}, to which its data was moved; update its node in your files`,
          );
      }
      if (mixed.length > 0) application.warn(`${mixed.join(", ")} keeps the version of a release that did not succeed`);
      const isPartial = declaration.isPartial && edits.length === 0;
      const draft = { ...declaration, isPartial, manifests, changes, mixed: mixed.length > 0 ? mixed : undefined };
      const release = await recordRelease(application, draft, async (changeCause) => {
        await rememberRemovedRoutes(application, state, declaration);
        await applyResources(application, declaration, writeObject);
        await rollOut(rolloutOf(application, state, { written, previews, changeCause, writeObject }));
        const present = await listApplicationObjects(application);
        const differences = findEdits(
          declared.filter((each) => !isClaim(each)),
          { ...state, present },
        );
        if (differences.length > 0)
          throw new ReleaseError(`${summarizeChanges(differences)} changed during the deployment; deploy again`);
        if (mixed.length === 0) await markMixedRelease(application, present, null);
      });
      const unused = await Promise.all([
        findUnusedConfigs(application, stale.filter(isConfig)),
        findUnusedPolicies(application, stale),
      ]);
      await Promise.all(unused.flat().map((each) => deleteObject(application, each)));
      return release;
    },
  };
}

/** @throws ReleaseError */
export function requireAccepted(risks: readonly Risk[], accepted: AcceptedRisks): void {
  const others = unacceptedRisksOf(risks, accepted).map(describeRisk);
  if (others.length > 0)
    throw new ReleaseError([...others, "No service was changed. To continue anyway, add --yes."].join("\n"));
}

/** Raises the problem `RollbackStopped` for these workloads, or clears it if `target` is null. */
export async function markMixedRelease(
  application: ApplicationRef,
  workloads: readonly KubeObject[],
  target: string | null,
): Promise<void> {
  const others = workloads.filter(
    ({ metadata }) => (metadata.annotations?.[mixedReleaseAnnotation] ?? null) !== target,
  );
  const patch = { metadata: { annotations: { [mixedReleaseAnnotation]: target } } };
  await Promise.all(others.filter(isWorkload).map((each) => mergePatch(application, each, patch)));
}

/** Stores the settings, with the protected routes that are about to be deleted. */
export function rememberRemovedRoutes(
  application: ApplicationRef,
  { settings }: Pick<ApplicationState, "settings">,
  { applied, stale, settings: changes }: Pick<Declaration, "applied" | "stale" | "settings">,
): Promise<void> {
  const earlier = settings.removedRoutes.filter((each) => !findObject([...applied, ...stale], each));
  const removed = [...earlier, ...stale.filter(isProtectedRoute).map(releaseManifestOf)];
  // The user has just confirmed the loss of any protection that the new routes lack.
  const removedRoutes = removed.filter((route) => routeRisksOf([], applied, [route]).length === 0);
  return writeSettings(application, settings, { ...changes, removedRoutes });
}

/** Returns the objects as they would be afterwards, in the same order. */
async function preview(
  application: ManagedApplication,
  present: readonly KubeObject[],
  current: readonly DeclaredObject[],
  { applied, problems = [] }: Declaration,
): Promise<readonly KubeObject[]> {
  const { client, namespace } = application;
  const attempt = async (object: KubeObject): Promise<KubeObject | string> => {
    const { metadata } = object;
    const live = findObject(present, object);
    if (live?.metadata.deletionTimestamp)
      return `the ${kindNameKey(live)} is still being deleted; try again when it is gone`;
    const foreign = live
      ? undefined
      : await undefinedIfNotFound(client.get(resourceOf(object), { namespace, name: metadata.name! }));
    if (foreign) return application.describeConflict(foreign);
    try {
      // Jobs are immutable and get replaced, so they are tried under another name.
      const name = object.kind === "Job" ? `${metadata.name}-check` : metadata.name;
      const request =
        live && isWorkload(live) && live.kind !== "Job"
          ? replaceSpec(application, object, { dryRun: true })
          : objectWriterOf(application, current)({ ...object, metadata: { ...metadata, name } }, true);
      // In a dry run, the namespace may not exist yet.
      const result = (await undefinedIfNotFound(request)) ?? object;
      return isWorkload(result)
        ? { ...result, metadata: withForeignAnnotations(object, present, current).metadata }
        : result;
    } catch (error) {
      if (!isReason(error, "Invalid", "BadRequest", "Forbidden")) throw error;
      return `${metadata.name}: ${(error as Error).message}`;
    }
  };
  const results = await Promise.all(applied.map(attempt));
  const reasons = new Set([...results.filter((each) => typeof each === "string"), ...problems]);
  if (reasons.size > 0) throw new ReleaseError([...reasons, "No service was changed."].join("\n"));
  return results as KubeObject[];
}

/** Server-side apply would keep the fields that another manager has set, such as those from `kubectl set env`. */
function replaceSpec(
  { client, namespace }: ApplicationRef,
  workload: Draft<Deployment>,
  { dryRun = false, changeCause }: { readonly dryRun?: boolean; readonly changeCause?: string | undefined },
): Promise<KubeObject> {
  const cause = {
    op: "add",
    path: `/metadata/annotations/${changeCauseAnnotation.replace("/", "~1")}`,
    value: changeCause,
  };
  const patch = [{ op: "replace", path: "/spec", value: workload.spec }, ...(changeCause ? [cause] : [])];
  const options = { type: "json", fieldManager, fieldValidation: "Strict", dryRun } as const;
  return client.patch(resourceOf(workload), { namespace, name: workload.metadata.name! }, patch, options);
}

/** Applies everything except workloads. Removes first, because other services may take over ports, hosts and volumes. */
async function applyResources(
  application: ManagedApplication,
  { applied, stale }: Declaration,
  writeObject: ObjectWriter,
): Promise<void> {
  const remove = (object: KubeObject) =>
    isWorkload(object) ? application.removeWorkload(object) : deleteObject(application, object);
  // Old pods need their configuration and NetworkPolicies.
  const early = stale.filter((each) => !isConfig(each) && each.kind !== "NetworkPolicy" && !isProtectedRoute(each));
  await Promise.all(early.map(remove));
  // An Ingress that is applied before its Service would be reported as broken. A protected route is applied first and
  // deleted last, so that its requests never fall through to an open route.
  const {
    guards = [],
    routes = [],
    others = [],
  } = Object.groupBy(
    applied.filter((object) => !isWorkload(object)),
    (object) => (isProtectedRoute(object) ? "guards" : object.kind === "Ingress" ? "routes" : "others"),
  );
  for (const objects of [others, guards, routes]) await Promise.all(objects.map((object) => writeObject(object)));
  await Promise.all(stale.filter(isProtectedRoute).map(remove));
}

function rolloutOf(
  application: ApplicationRef,
  { present }: ApplicationState,
  plan: {
    written: readonly KubeObject[];
    previews: readonly KubeObject[];
    changeCause: string | undefined;
    writeObject: ObjectWriter;
  },
): Rollout {
  const differs = (workload: KubeObject, partOf: (object: Draft<Deployment>) => unknown) => {
    const live = findObject(present, workload);
    return live !== undefined && !equalJson(partOf(live), partOf(findObject(plan.previews, workload)!));
  };
  const isChanged = (workload: KubeObject) =>
    differs(workload, (each) => cloneJson(podTemplateOf(releaseManifestOf(each))));
  return {
    workloads: plan.written.filter(isWorkload),
    isChanged,
    async write(workload, { restarts = false } = {}) {
      const object = cloneJson(findObject(plan.written, workload)!);
      const { metadata } = podTemplateOf(object)!;
      // Two restarts may happen in the same second.
      const time = new Date(application.clock.now()).toISOString();
      if (restarts) metadata!.annotations = { ...metadata!.annotations, [restartedAtAnnotation]: time };
      const isNew = !findObject(present, object);
      const cause = plan.changeCause && { [changeCauseAnnotation]: plan.changeCause };
      if (!isNew && object.kind !== "Job" && (restarts || differs(object, ({ spec }) => spec)))
        await replaceSpec(application, object, { changeCause: isChanged(object) ? plan.changeCause : undefined });
      await plan.writeObject(object);
      if (isNew && cause && object.kind !== "Job")
        await mergePatch(application, object, { metadata: { annotations: cause } });
    },
  };
}
