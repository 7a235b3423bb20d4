/**
 * Reads an application's releases. The record is a ConfigMap, which viewers may read. The manifests are in a Secret
 * of the same name, because commands and annotations can contain secret values.
 */
import * as v from "valibot";
import { decodeSecretText, releaseOfLabel } from "#api/application/index.ts";
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { dictionary, tryDecodeJson } from "#lib/base/schema/index.ts";
import { type ReleaseContext, ReleaseError } from "./context.ts";
import { diffManifests } from "./diff.ts";
import { pinsNameOf } from "./image-pins.ts";
import {
  configContentOf,
  decodeManifests,
  isClaim,
  isImmutableConfig,
  isWorkload,
  kindNameKey,
  releaseManifestOf,
  workloadImagesOf,
} from "./manifests.ts";
import { type Release, releaseSchema } from "./release.ts";
import { digestOf } from "./request.ts";
import { settingsNameOf } from "./settings.ts";

const { configMaps, secrets } = resourceReferences;

export type History = Pick<ReleaseContext, "client" | "namespace" | "application">;

export const recordNameOf = ({ application, namespace }: History, { number }: Release) => ({
  namespace,
  name: `${application}.release-${number}`,
});

export async function deleteReleases(context: History, releases: readonly Release[]): Promise<void> {
  const remove = async (release: Release) => {
    await undefinedIfNotFound(context.client.delete(secrets, recordNameOf(context, release)));
    await undefinedIfNotFound(context.client.delete(configMaps, recordNameOf(context, release)));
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
export async function listReleases(context: History): Promise<readonly Release[]> {
  const { client, namespace, application } = context;
  const { items } = await client.list(configMaps, { namespace, labelSelector: `${releaseOfLabel}=${application}` });
  const decode = ({ metadata: { name }, data }: ConfigMap) => {
    const release = tryDecodeJson(releaseSchema, data?.["release"]);
    if (release && recordNameOf(context, release).name === name)
      return release.request && release.status === "Interrupted"
        ? { ...release, status: "Canceled" as const }
        : release;
    throw new ReleaseError(
      `a release record is damaged; to discard it, run "agent delete configmap -n ${namespace} ${name}"`,
    );
  };
  return items.map(decode).sort((a, b) => a.number - b.number);
}

/** Until 6773f193d, any editor could write a release. One that cannot be compared is damaged. */
function manifestsIn(secret: Secret | undefined, { request }: Release): readonly KubeObject[] | undefined {
  try {
    const manifests = decodeManifests(secret?.data?.["manifests"]);
    const workloads = manifests?.filter(isWorkload) ?? [];
    if (!request) diffManifests([], workloads.map(releaseManifestOf));
    return workloads.every((each) => typeof workloadImagesOf(each)[0] === "string") ? manifests : undefined;
  } catch {
    return undefined;
  }
}

export interface RecordedRelease {
  readonly release: Release;
  /** Without the immutable configuration. Undefined if the release's Secret is missing or damaged. */
  readonly manifests: readonly KubeObject[] | undefined;
  /** Of the immutable configuration, which an editor can delete and create again. By `kindNameKey`. */
  readonly digests: Readonly<Record<string, string>>;
}

/** Like `listReleases`, but needs permission to read Secrets. */
export async function readRecordedReleases(context: History): Promise<readonly RecordedRelease[]> {
  const { client, namespace, application } = context;
  const [releases, { items }] = await Promise.all([
    listReleases(context),
    client.list(secrets, { namespace, labelSelector: `${releaseOfLabel}=${application}` }),
  ]);
  return releases.map((release) => {
    const secret = items.find(({ metadata }) => metadata.name === recordNameOf(context, release).name);
    const digests = tryDecodeJson(dictionary(v.string()), decodeSecretText(secret?.data?.["digests"])) ?? {};
    return { release, manifests: manifestsIn(secret, release), digests };
  });
}

/** A name stands for one content, so the digest in an earlier release remains valid. */
export const configDigestsOf = (
  configs: readonly KubeObject[],
  history: readonly RecordedRelease[],
): RecordedRelease["digests"] =>
  Object.fromEntries(
    configs.map((each) => {
      const earlier = history.map(({ digests }) => getKey(digests, kindNameKey(each))).find(Boolean);
      return [kindNameKey(each), earlier ?? digestOf(configContentOf(each))];
    }),
  );

/** Returns the names of the release's Secrets and ConfigMaps that now have other contents. */
export const replacedConfigsOf = ({ digests }: RecordedRelease, present: readonly KubeObject[]): readonly string[] =>
  present.flatMap((each) => {
    const digest = getKey(digests, kindNameKey(each));
    return digest === undefined || digest === digestOf(configContentOf(each)) ? [] : each.metadata.name!;
  });

/**
 * Returns the manifests that restore a release, including its immutable configuration. Pure.
 *
 * @param present the application's objects in the cluster
 * @param isAllowed whether the application may consist of such an object
 * @throws ReleaseError if the release cannot be restored
 */
export function restorableManifestsOf(
  context: ReleaseContext,
  recorded: RecordedRelease,
  present: readonly KubeObject[],
  isAllowed: (manifest: KubeObject) => boolean,
): readonly KubeObject[] {
  const { release, manifests } = recorded;
  const failure = (cause: string) =>
    new ReleaseError(
      `cannot roll back to release ${release.number}: ${cause}; choose another release, or deploy its source again`,
    );
  if (!manifests?.every((each) => !isClaim(each) && isAllowed(each)))
    throw failure(`its Secret ${recordNameOf(context, release).name} is missing or damaged`);
  const configs = present.filter(
    (each) => isImmutableConfig(each) && release.configNames.includes(each.metadata.name!),
  );
  const missing = release.configNames.filter((name) => !configs.some(({ metadata }) => metadata.name === name));
  if (missing.length > 0) throw failure(`its configuration ${missing.join(", ")} was deleted`);
  const replaced = replacedConfigsOf(recorded, present);
  if (replaced.length > 0) throw failure(`its configuration ${replaced.join(", ")} was replaced`);
  return [...manifests, ...configs];
}
