/** Plans a deployment, whether its objects come from Compose files, from flags or from a release. It changes nothing. */
import { changeCauseAnnotation } from "#api/application/index.ts";
import { undefinedIfNotFound } from "#api/client/index.ts";
import { compareByCreationTime, type Draft, isReason, type KubeObject } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { cloneJson, equalJson } from "#lib/base/index.ts";
import {
  type ApplicationRef,
  type ApplicationState,
  applyObject,
  type DeclaredObject,
  declaredObjectsOf,
  isRejectedWorkload,
  mergePatch,
  removedManifestsOf,
  requirePlannable,
  resourceOf,
} from "./application.ts";
import { ReleaseError } from "./context.ts";
import { diffManifests } from "./diff.ts";
import { declaredPartOf, fieldManager, findEdits, isMoved, threeWayPatchOf, withControlledFields } from "./drift.ts";
import { adoptImportedClaims } from "./imported-claims.ts";
import {
  configContentOf,
  findObject,
  isClaim,
  isImmutableConfig,
  isWorkload,
  kindNameKey,
  releaseManifestOf,
  releaseManifestsOf,
} from "./manifests.ts";
import { assignedNodeOf, persistentMountsOf } from "./persistent-mounts.ts";
import {
  defaultHistoryLimit,
  isCompletedRelease,
  type Release,
  type ReleaseChange,
  type ReleaseSource,
} from "./release.ts";
import type { Risk } from "./risks.ts";
import { isProtectedRoute, routeRisksOf } from "./route-risks.ts";
import { type ApplicationSettings, writeSettings } from "./settings.ts";
import { authorsOf } from "./tenant-risks.ts";
import { type Blanks, variableRisksOf } from "./variable-risks.ts";
import { type VolumeComparison, volumeRisksOf } from "./volume-risks.ts";

/** What differs between `agent compose` and `agent deploy`. */
export interface ManagedApplication extends ApplicationRef {
  /** Selects the controller's `ReleaseTool`, which gets `name`. */
  readonly tool: string;
  readonly name: string;
  /** Reports a step, such as `web` and `Started`. */
  readonly report: (subject: string, text: string) => void;
  /** For messages, as in `the project shop`. */
  readonly title: string;
  /** The command line that lists the releases. */
  readonly historyCommand: string;
  /** Explains that an object which is not the application's has one of its names. */
  describeConflict(foreign: KubeObject): string;
  /** Reports whether a workload of a release runs to completion, like a migration, so that a rollback must not run it. */
  isTask(workload: KubeObject, release: readonly KubeObject[], present: readonly KubeObject[]): boolean;
}

/** The objects that stay out of both lists remain as their last release declared them. */
export interface Declaration
  extends
    ReleaseSource,
    Pick<Release, "rollbackTo" | "keptVariables" | "mixed" | "orphans" | "inputs">,
    Pick<VolumeComparison, "sourcePaths" | "keepsAnonymous"> {
  /** Whether the deployment leaves some of the application's workloads alone, and so proves nothing about them. */
  readonly isPartial?: boolean | undefined;
  readonly historyLimit?: number | undefined;
  /** Whose declarations `applied` repeats, unless the user confirms them. */
  readonly authors?: readonly string[];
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

export interface DeploymentPlan {
  /** The whole application afterwards. */
  readonly manifests: readonly KubeObject[];
  /** The differences from what is running, including new claims. */
  readonly changes: readonly ReleaseChange[];
  readonly risks: readonly Risk[];
  /** The manual edits that the deployment reverts. */
  readonly edits: readonly ReleaseChange[];
  readonly state: ApplicationState;
  readonly declaration: Declaration;
  /** What the history records. */
  readonly draft: Omit<Declaration, "applied" | "stale"> &
    Pick<Release, "changes" | "replaces"> & { readonly authors: readonly string[]; readonly historyLimit: number };
  /** `declaration.applied`: as it is sent, as the server would return it, and as the release records it. */
  readonly written: readonly KubeObject[];
  readonly previews: readonly KubeObject[];
  readonly declared: readonly KubeObject[];
  readonly writeObject: ObjectWriter;
}

/** Pure. */
export function findRisks(
  state: ApplicationState,
  declaration: Declaration,
  current = recentManifestsOf(declaredObjectsOf(state)),
): readonly Risk[] {
  const { present, neighbors, settings } = state;
  const written = objectsToWrite(state, declaration).map((object) => withForeignAnnotations(object, present, current));
  const kept = present.filter((each) => !findObject(declaration.stale, each) && !findObject(written, each));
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

/** By `kindNameKey`. */
type RecentManifests = ReadonlyMap<string, readonly KubeObject[]>;

const recentManifestsOf = (current: readonly DeclaredObject[]): RecentManifests =>
  new Map(current.map(({ manifest, recent }) => [kindNameKey(manifest), recent]));

/** Predicts the annotations after a write, which keeps those that no recent release has declared. */
function withForeignAnnotations(
  object: KubeObject,
  present: readonly KubeObject[],
  current: RecentManifests,
): KubeObject {
  const recent = current.get(kindNameKey(object)) ?? [];
  const live = recent.length > 0 ? findObject(present, object)?.metadata.annotations : undefined;
  const foreign = Object.entries(live ?? {}).filter(
    ([key]) => !recent.some(({ metadata }) => metadata.annotations?.[key] !== undefined),
  );
  const annotations = { ...Object.fromEntries(foreign), ...object.metadata.annotations };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

function objectsToWrite(state: ApplicationState, { applied, rollbackTo }: Declaration): readonly KubeObject[] {
  const completed = state.history.flatMap(({ release, manifests }) =>
    isCompletedRelease(release) && manifests ? [manifests] : [],
  );
  return applied.map((manifest) => {
    const live = findObject(state.present, manifest);
    if (live === undefined || !isWorkload(live)) return manifest;
    const earlier = completed.flatMap((manifests) => findObject(manifests, live) ?? []);
    const isEarlierNode = earlier.some((each) => assignedNodeOf(each) === assignedNodeOf(manifest));
    // A rollback does not move a claim, and `agent volume move` does not change the workload.
    const hasClaim = persistentMountsOf(live).some(({ claimName }) => claimName !== undefined);
    const keepsNode = rollbackTo === undefined ? isEarlierNode && isMoved(live) : hasClaim || isMoved(live);
    return withControlledFields(manifest, live, { ...state, keepsNode });
  });
}

/** Writes everything except an existing workload's spec. */
type ObjectWriter = (object: KubeObject, dryRun?: boolean) => Promise<KubeObject>;

const objectWriterOf =
  (application: ApplicationRef, current: RecentManifests): ObjectWriter =>
  (object, dryRun) => {
    const recent = current.get(kindNameKey(object)) ?? [];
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
  requirePlannable(given.applied);
  const { state, applied } = adoptImportedClaims(found, given.applied, application.warn);
  const declaration = { ...given, applied };
  const { stale } = declaration;
  const written = objectsToWrite(state, declaration);
  const current = declaredObjectsOf(state);
  const recent = recentManifestsOf(current);
  const writeObject = objectWriterOf(application, recent);
  const previews = await preview(application, state.present, recent, { ...declaration, applied: written });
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
  const risks = findRisks(state, declaration, recent);
  const edits = current.flatMap((each) => (findObject(applied, each.manifest) ? each.edits : []));
  return {
    manifests,
    changes: [...changes, ...diffManifests([], newClaims)],
    risks,
    edits,
    state,
    declaration,
    draft: {
      ...declaration,
      changes,
      replaces: runningReleaseOf(state),
      isPartial: declaration.isPartial && edits.length === 0,
      mixed: mixed.length > 0 ? mixed : undefined,
      authors: [
        ...new Set([...(declaration.authors ?? []), ...kept.flatMap(({ release }) => authorsOf(state, release))]),
      ],
      historyLimit: Math.min(100, Math.max(2, declaration.historyLimit ?? defaultHistoryLimit)),
    },
    written,
    previews,
    declared,
    writeObject,
  };
}

/** Returns the last release that succeeded, if it still runs unedited, or as later releases that failed have left it. Pure. */
function runningReleaseOf(state: ApplicationState): number | undefined {
  const last = state.history.findLast(({ release }) => isCompletedRelease(release));
  if (!last?.manifests) return undefined;
  const { number } = last.release;
  const edits = findEdits(last.manifests, state);
  const isLeftByFailure =
    state.history.at(-1)!.release.replaces === number && edits.every(({ action }) => action !== "delete");
  return edits.length === 0 || isLeftByFailure ? number : undefined;
}

/** Stores the settings, with the protected routes that are about to be deleted. */
export function rememberRemovedRoutes(
  application: ApplicationRef,
  { settings }: Pick<ApplicationState, "settings">,
  { applied, stale, settings: changes }: Pick<Declaration, "applied" | "stale" | "settings">,
): Promise<void> {
  const earlier = settings.removedRoutes.filter((each) => !findObject(applied, each) && !findObject(stale, each));
  const removed = [...earlier, ...stale.filter(isProtectedRoute).map(releaseManifestOf)];
  // The user has just confirmed the loss of any protection that the new routes lack.
  const removedRoutes = removed.filter((route) => routeRisksOf([], applied, [route]).length === 0);
  return writeSettings(application, settings, { ...changes, removedRoutes });
}

/** Returns the objects as they would be afterwards, in the same order. */
async function preview(
  application: ManagedApplication,
  present: readonly KubeObject[],
  current: RecentManifests,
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
      // Server-side apply would keep the variables that someone has put under the name beforehand.
      if (isImmutableConfig(object) && !equalJson(configContentOf(result), configContentOf(object)))
        return `the ${kindNameKey(object)} has other contents than its name implies; delete it, and deploy again`;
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
export function replaceSpec(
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
