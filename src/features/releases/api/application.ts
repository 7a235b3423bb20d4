/** What the engine knows about an application: its objects in the cluster, and the releases that declared them. */
import { type ResourceReference, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { type ReleaseContext, ReleaseError } from "./context.ts";
import { fieldManager, findEdits, type LiveState } from "./drift.ts";
import { type RecordedRelease, readRecordedReleases } from "./history.ts";
import {
  configsUsedBy,
  findObject,
  isClaim,
  isConfig,
  isImmutableConfig,
  isWorkload,
  kindNameKey,
  releaseManifestsOf,
} from "./manifests.ts";
import { isCompletedRelease, type Release, type ReleaseChange } from "./release.ts";
import { type ApplicationSettings, readSettings } from "./settings.ts";

export interface ApplicationRef extends ReleaseContext {
  /** Every object of the application has these labels. */
  readonly labels: Readonly<Record<string, string>>;
}

export interface ApplicationState extends LiveState {
  /** The namespace's other claims and long-running workloads, which may share a volume with the application. */
  readonly neighbors: readonly KubeObject[];
  /** Oldest first. */
  readonly history: readonly RecordedRelease[];
  readonly settings: ApplicationSettings;
}

const { deployments, daemonSets, statefulSets, jobs, cronJobs, persistentVolumeClaims, horizontalPodAutoscalers } =
  resourceReferences;
const { ingresses, services, networkPolicies, secrets, configMaps, pods } = resourceReferences;

const resources: readonly ResourceReference<KubeObject>[] = [
  ...[deployments, jobs, cronJobs, daemonSets],
  ...[ingresses, services, networkPolicies, secrets, configMaps, persistentVolumeClaims],
];
const sharedResources: readonly ResourceReference<KubeObject>[] = [deployments, statefulSets, persistentVolumeClaims];

export const resourceOf = ({ kind }: Pick<KubeObject, "kind">): ResourceReference<KubeObject> =>
  [...resources, pods].find((each) => each.kind === kind)!;

export const isOwnObject = ({ labels }: ApplicationRef, { kind, metadata }: KubeObject): boolean =>
  resources.some((each) => each.kind === kind) &&
  Object.entries(labels).every(([key, value]) => metadata.labels?.[key] === value);

export async function listApplicationObjects(application: ApplicationRef): Promise<readonly KubeObject[]> {
  return list(application, resources, application.labels);
}

async function list(
  { client, namespace }: ApplicationRef,
  kinds: readonly ResourceReference<KubeObject>[],
  labels: ApplicationRef["labels"] = {},
): Promise<readonly KubeObject[]> {
  const labelSelector = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  const selection = { namespace, labelSelector: labelSelector.join() };
  return (await Promise.all(kinds.map((each) => client.list(each, selection)))).flatMap(({ items }) => items);
}

/** Needs permission to read Secrets. */
export async function readApplicationState(application: ApplicationRef): Promise<ApplicationState> {
  const { client, namespace } = application;
  const [labeled, shared, history, autoscalers, settings] = await Promise.all([
    listApplicationObjects(application),
    list(application, sharedResources),
    readRecordedReleases(application),
    client.list(horizontalPodAutoscalers, { namespace }),
    readSettings(application),
  ]);
  const present = labeled.filter((each) => !isLookalike(each, history));
  const neighbors = shared.filter((each) => !findObject(present, each));
  const autoscaled = autoscalers.items.map(({ spec }) => spec.scaleTargetRef.name);
  return { present, neighbors, history, autoscaled, settings };
}

/**
 * Reports whether a user has created the object with the application's labels, as `kubectl expose` does. Claims and
 * configuration can belong to an application without being part of a release. Pure.
 */
function isLookalike(object: KubeObject, history: readonly RecordedRelease[]): boolean {
  const { managedFields = [] } = object.metadata;
  if (isClaim(object) || isConfig(object) || history.length === 0 || managedFields.length === 0) return false;
  const mayDeclare = ({ manifests }: RecordedRelease) => manifests === undefined || findObject(manifests, object);
  return !managedFields.some(({ manager }) => manager === fieldManager) && !history.some(mayDeclare);
}

/** The leader compares these objects field by field, on its only thread. */
export function requirePlannable(objects: readonly KubeObject[], configs = objects): void {
  const others = objects.filter((each) => !isConfig(each));
  const variableCount = (): number =>
    others
      .flatMap((each) => configsUsedBy(each, configs))
      .reduce((sum, each) => sum + Object.keys((each as ConfigMap).data ?? {}).length, 0);
  if (objects.length > 2000 || JSON.stringify(others).length > 8_000_000 || variableCount() > 50_000)
    throw new ReleaseError(
      "an application may have at most 2,000 objects, 8 MB of manifests, and 50,000 variables and files",
    );
}

export interface DeclaredObject {
  readonly manifest: KubeObject;
  /** Undefined if no retained release has the object, in which case `manifest` is what was found. */
  readonly release: Release | undefined;
  /** What was changed by hand since then. */
  readonly edits: readonly ReleaseChange[];
  /** Every manifest that may have been written since the last completed release. */
  readonly recent: readonly KubeObject[];
}

/**
 * Finds the declaration of each live object. After a failed or interrupted deployment, objects may come from different
 * releases, so the newest release that an object matches wins. Pure.
 */
export function declaredObjectsOf(state: ApplicationState): readonly DeclaredObject[] {
  requirePlannable(
    state.present.filter((each) => !isImmutableConfig(each)),
    state.present,
  );
  const live = releaseManifestsOf(state.present);
  const newestFirst = state.history.toReversed();
  return live.map((found) => {
    const candidates = newestFirst.flatMap(({ release, manifests }) => {
      const manifest = manifests && findObject(manifests, found);
      return manifest ? { release, manifest } : [];
    });
    const edits = new Map<KubeObject, readonly ReleaseChange[]>();
    const editsOf = ({ manifest }: { readonly manifest: KubeObject }) =>
      edits.getOrInsertComputed(manifest, () => findEdits([manifest], state));
    const completed = candidates.findIndex(({ release }) => isCompletedRelease(release));
    const recent = completed < 0 ? candidates : candidates.slice(0, completed + 1);
    const matching = recent.filter((each) => editsOf(each).length === 0);
    const declared =
      matching.find(({ release }) => isCompletedRelease(release)) ?? matching[0] ?? recent.at(completed < 0 ? 0 : -1);
    if (declared === undefined || isImmutableConfig(found))
      return { manifest: found, release: undefined, edits: [], recent: [] };
    return { ...declared, edits: editsOf(declared), recent: recent.map(({ manifest }) => manifest) };
  });
}

/** Reports whether a workload runs the version of a release that did not succeed. */
export const isRejectedWorkload = ({ manifest, release }: DeclaredObject): boolean =>
  isWorkload(manifest) &&
  release !== undefined &&
  (!isCompletedRelease(release) || (release.mixed ?? []).includes(manifest.metadata.name!));

/** Returns the last recorded manifest of each object that is gone, as after `down`. Pure. */
export function removedManifestsOf({ present, history }: ApplicationState): readonly KubeObject[] {
  const recorded = new Map(history.flatMap(({ manifests = [] }) => manifests.map((each) => [kindNameKey(each), each])));
  for (const object of present) recorded.delete(kindNameKey(object));
  return [...recorded.values()];
}

/** Returns what has changed since the last release, or undefined if that release is damaged or may not be read. */
export async function findDrift(application: ApplicationRef): Promise<readonly ReleaseChange[] | undefined> {
  try {
    const state = await readApplicationState(application);
    const manifests = state.history.at(-1)?.manifests;
    return manifests && findEdits(manifests, state);
  } catch (error) {
    if (isReason(error, "Forbidden")) return undefined;
    throw error;
  }
}

export function applyObject(
  { client, namespace }: Pick<ReleaseContext, "client" | "namespace">,
  object: KubeObject,
  dryRun = false,
): Promise<KubeObject> {
  const options = { type: "apply", force: true, fieldManager, fieldValidation: "Strict", dryRun } as const;
  return client.patch(resourceOf(object), { namespace, name: object.metadata.name! }, object, options);
}

export const mergePatch = (
  { client, namespace }: Pick<ReleaseContext, "client" | "namespace">,
  object: KubeObject,
  patch: object,
  dryRun = false,
) =>
  client.patch(resourceOf(object), { namespace, name: object.metadata.name! }, patch, {
    type: "merge",
    fieldManager,
    dryRun,
  });

/** Does not delete a newer object with the same name. */
export async function deleteObject(
  { client, namespace }: Pick<ReleaseContext, "client" | "namespace">,
  object: KubeObject,
): Promise<void> {
  const { name = "", uid } = object.metadata;
  await undefinedIfNotFound(
    client.delete(resourceOf(object), { namespace, name }, { propagationPolicy: "Background", preconditions: { uid } }),
  );
}
