/**
 * Stores an application's releases. The record is a ConfigMap, which viewers may read. The manifests are in a Secret
 * of the same name, because commands and annotations can contain secret values. Writers hold the deployment lock.
 */
import { releaseOfLabel, retainedImagesAnnotation } from "#api/application/index.ts";
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { formatTime, type KubeObject } from "#api/index.ts";
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { readUserName, type ReleaseContext, ReleaseError } from "./context.ts";
import { diffManifests } from "./diff.ts";
import { pinsNameOf } from "./image-pins.ts";
import { isLockAbandoned } from "./lock.ts";
import {
  decodeManifests,
  isClaim,
  isImmutableConfig,
  isWorkload,
  releaseManifestOf,
  workloadImagesOf,
} from "./manifests.ts";
import {
  changeCauseOf,
  contentIdOf,
  defaultHistoryLimit,
  expiredReleases,
  isCompletedRelease,
  type Release,
  releaseSchema,
  type ReleaseSource,
} from "./release.ts";
import { settingsNameOf } from "./settings.ts";

const { configMaps, secrets } = resourceReferences;

export interface ReleaseDraft
  extends ReleaseSource, Pick<Release, "changes" | "rollbackTo" | "keptVariables" | "mixed" | "orphans"> {
  /** The whole application after the deployment, from `releaseManifestsOf`. */
  readonly manifests: readonly KubeObject[];
  /** Whether the deployment leaves some of the application's workloads alone, and so proves nothing about them. */
  readonly isPartial?: boolean | undefined;
  /** False if the deployment does not observe its pods. */
  readonly waits?: boolean | undefined;
  /** Defaults to 10. */
  readonly historyLimit?: number | undefined;
}

/**
 * Runs `deploy`, and records it with its outcome. A deployment without changes is recorded only if it completes a
 * failed one, or if the history does not describe what runs.
 *
 * @param deploy receives the `changeCauseAnnotation` for the workloads whose pods it changes
 * @returns the release, or undefined if none was recorded
 */
export async function recordRelease(
  context: ReleaseContext,
  draft: ReleaseDraft,
  deploy: (changeCause?: string) => Promise<void>,
): Promise<Release | undefined> {
  const stored = await listReleases(context);
  const history = await Promise.all(
    stored.map(async (each) =>
      each.status === "Deploying" ? updateRelease(context, { ...each, status: "Interrupted" }) : each,
    ),
  );
  const twin = await findTwin(context, history, draft);
  const isRecorded = twin !== undefined && twin === history.at(-1);
  const status = draft.waits === false ? "Applied" : "Succeeded";
  if (draft.changes.length === 0 && (isRecorded || draft.isPartial)) {
    await deploy();
    if (isRecorded && twin.status === "Applied" && status === "Succeeded")
      await updateRelease(context, { ...twin, status });
    return undefined;
  }
  const {
    commit,
    subject,
    source,
    changes,
    rollbackTo,
    keptVariables,
    mixed,
    manifests,
    historyLimit = defaultHistoryLimit,
  } = draft;
  const release: Release = {
    number: (history.at(-1)?.number ?? 0) + 1,
    time: formatTime(context.clock.now()),
    user: await readUserName(context.client),
    commit,
    subject,
    source,
    status: "Deploying",
    rollbackTo,
    keptVariables,
    mixed,
    orphans: draft.orphans?.length ? draft.orphans : undefined,
    sameAs: twin && contentIdOf(twin),
    changes,
    configNames: manifests.filter(isImmutableConfig).map(({ metadata }) => metadata.name!),
  };
  const finish = async (outcome: Pick<Release, "status" | "message">) => {
    const finished = await updateRelease(context, { ...release, ...outcome });
    await deleteReleases(context, expiredReleases([...history, finished], historyLimit));
    return finished;
  };
  await create(context, release, manifests);
  try {
    await deploy(changeCauseOf(release));
  } catch (error) {
    const message = errorMessage(error).split("\n")[0].slice(0, 500);
    // Without the lock or the API server, the release is left to the next deployment, which marks it as interrupted.
    await finish({ status: "Failed", message }).catch(() => undefined);
    throw error;
  }
  return finish({ status });
}

/** Returns the last successful release, or else the one that is being restored, if it has the draft's manifests. */
async function findTwin(context: ReleaseContext, history: readonly Release[], { manifests, rollbackTo }: ReleaseDraft) {
  const configs = manifests.filter(isImmutableConfig);
  for (const release of [history.findLast(isCompletedRelease), history.find(({ number }) => number === rollbackTo)]) {
    const stored = release && (await readManifests(context, release));
    if (stored && diffManifests([...stored, ...configs], manifests).length === 0) return release;
  }
  return undefined;
}

const objectNameOf = ({ application, namespace }: ReleaseContext, { number }: Release) => ({
  namespace,
  name: `${application}.release-${number}`,
});

async function create(context: ReleaseContext, release: Release, manifests: readonly KubeObject[]): Promise<void> {
  const { client, application } = context;
  const metadata = { ...objectNameOf(context, release), labels: { [releaseOfLabel]: application } };
  const annotations = { [retainedImagesAnnotation]: [...new Set(manifests.flatMap(workloadImagesOf))].join() };
  const record = await client.create(configMaps, {
    metadata: { ...metadata, annotations },
    data: { release: JSON.stringify(release) },
  });
  const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: metadata.name, uid: record.metadata.uid }];
  await client
    .create(secrets, {
      metadata: { ...metadata, ownerReferences },
      immutable: true,
      stringData: { manifests: JSON.stringify(manifests.filter((each) => !isImmutableConfig(each))) },
    })
    .catch(async (error: unknown) => {
      // Nothing was deployed. With a full quota, each attempt would otherwise displace a release that can be restored.
      await deleteReleases(context, [release]).catch(() => undefined);
      throw error;
    });
}

export async function updateRelease(context: ReleaseContext, release: Release): Promise<Release> {
  const patch = { data: { release: JSON.stringify(release) } };
  await context.client.patch(configMaps, objectNameOf(context, release), patch, { type: "merge" });
  return release;
}

async function deleteReleases(context: ReleaseContext, releases: readonly Release[]): Promise<void> {
  const remove = async (release: Release) => {
    await undefinedIfNotFound(context.client.delete(secrets, objectNameOf(context, release)));
    await undefinedIfNotFound(context.client.delete(configMaps, objectNameOf(context, release)));
  };
  await Promise.all(releases.map(remove));
}

/** Deletes the releases, the image pins and the settings. */
export async function deleteHistory(context: ReleaseContext): Promise<void> {
  await deleteReleases(context, await listReleases(context));
  await undefinedIfNotFound(context.client.delete(configMaps, pinsNameOf(context)));
  await undefinedIfNotFound(context.client.delete(secrets, settingsNameOf(context)));
}

/**
 * Returns the retained releases, oldest first.
 *
 * @throws ReleaseError if a record is damaged, because it is then unknown what the release needs
 */
export async function listReleases(context: ReleaseContext): Promise<readonly Release[]> {
  const { client, namespace, application } = context;
  const { items } = await client.list(configMaps, { namespace, labelSelector: `${releaseOfLabel}=${application}` });
  const decode = ({ metadata: { name }, data }: ConfigMap) => {
    const release = tryDecodeJson(releaseSchema, data?.["release"]);
    if (release && objectNameOf(context, release).name === name) return release;
    throw new ReleaseError(
      `a release record is damaged; to discard it, run "agent delete configmap -n ${namespace} ${name}"`,
    );
  };
  return items.map(decode).sort((a, b) => a.number - b.number);
}

/** Like `listReleases`, but shows a release as interrupted as soon as its client is gone. */
export async function readReleaseHistory(context: ReleaseContext): Promise<readonly Release[]> {
  const history = await listReleases(context);
  const latest = history.at(-1);
  if (latest?.status !== "Deploying" || !(await isLockAbandoned(context))) return history;
  // The deployment may have finished between the two requests.
  return (await listReleases(context)).map((each) =>
    each.number === latest.number && each.status === "Deploying" ? { ...each, status: "Interrupted" } : each,
  );
}

/** Anyone who may edit the namespace can write a release. One that cannot be compared is damaged. */
function manifestsIn(secret: Secret | undefined): readonly KubeObject[] | undefined {
  try {
    const manifests = decodeManifests(secret?.data?.["manifests"]);
    const workloads = manifests?.filter(isWorkload) ?? [];
    diffManifests([], workloads.map(releaseManifestOf));
    return workloads.every((each) => typeof workloadImagesOf(each)[0] === "string") ? manifests : undefined;
  } catch {
    return undefined;
  }
}

async function readManifests(context: ReleaseContext, release: Release): Promise<readonly KubeObject[] | undefined> {
  const secret = await undefinedIfNotFound(context.client.get(secrets, objectNameOf(context, release)));
  return manifestsIn(secret);
}

export interface RecordedRelease {
  readonly release: Release;
  /** Without the immutable configuration. Undefined if the release's Secret is missing or damaged. */
  readonly manifests: readonly KubeObject[] | undefined;
}

/** Like `listReleases`, but needs permission to read Secrets. */
export async function readRecordedReleases(context: ReleaseContext): Promise<readonly RecordedRelease[]> {
  const { client, namespace, application } = context;
  const [releases, { items }] = await Promise.all([
    listReleases(context),
    client.list(secrets, { namespace, labelSelector: `${releaseOfLabel}=${application}` }),
  ]);
  return releases.map((release) => {
    const secret = items.find(({ metadata }) => metadata.name === objectNameOf(context, release).name);
    return { release, manifests: manifestsIn(secret) };
  });
}

/**
 * Returns the manifests that restore a release, including its immutable configuration. Pure.
 *
 * @param present the application's objects in the cluster
 * @param isAllowed whether the application may consist of such an object
 * @throws ReleaseError if the release cannot be restored
 */
export function restorableManifestsOf(
  context: ReleaseContext,
  { release, manifests }: RecordedRelease,
  present: readonly KubeObject[],
  isAllowed: (manifest: KubeObject) => boolean,
): readonly KubeObject[] {
  const failure = (cause: string) =>
    new ReleaseError(
      `cannot roll back to release ${release.number}: ${cause}; choose another release, or deploy its source again`,
    );
  if (!manifests?.every((each) => !isClaim(each) && isAllowed(each)))
    throw failure(`its Secret ${objectNameOf(context, release).name} is missing or damaged`);
  const configs = present.filter(
    (each) => isImmutableConfig(each) && release.configNames.includes(each.metadata.name!),
  );
  const missing = release.configNames.filter((name) => !configs.some(({ metadata }) => metadata.name === name));
  if (missing.length > 0) throw failure(`its configuration ${missing.join(", ")} was deleted`);
  return [...manifests, ...configs];
}
