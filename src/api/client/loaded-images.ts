/** Lists and deletes loaded images with namespaced permissions, and finds the images that nothing uses. */
import { releaseOfLabel, retainedImagesAnnotation } from "#api/application/index.ts";
import {
  type ClusterImage,
  deletedNamespaces,
  imageKeeperOf,
  imageNamespaceOf,
  isReason,
  isDigestReference,
  type KubeObject,
  type LoadedImage,
  loadedImagesPath,
  type Manifest,
  pinnedDigestOf,
  withoutTaggedDigests,
} from "#api/index.ts";
import { listIfServed } from "./if-found.ts";
import type { Client, ResourceReference } from "./types.ts";
import { resourceReferences } from "./resources.ts";

/** Returns the images that pods in `namespace` can run, or all images if it is undefined. */
export async function listLoadedImages(client: Client, namespace?: string): Promise<readonly LoadedImage[]> {
  const response = await client.raw(namespace === undefined ? loadedImagesPath : `${loadedImagesPath}/${namespace}`);
  return ((await response.json()) as { readonly items: readonly LoadedImage[] }).items;
}

/** Rejects with Conflict if the image was loaded again since it was listed. */
export async function deleteNamespaceImage(client: Client, { metadata, spec }: Manifest<ClusterImage>): Promise<void> {
  const path = `${loadedImagesPath}/${imageNamespaceOf(spec.reference)}/${metadata.name}`;
  await client.raw(`${path}?resourceVersion=${metadata.resourceVersion}`, { method: "DELETE" });
}

/** Owners come first, because an image passes from a workload to its revisions and pods while they are being listed. */
export const imageConsumers = (): readonly ResourceReference<KubeObject>[] => [
  resourceReferences.cronJobs,
  resourceReferences.deployments,
  resourceReferences.statefulSets,
  resourceReferences.daemonSets,
  resourceReferences.replicationControllers,
  resourceReferences.jobs,
  resourceReferences.replicaSets,
  resourceReferences.controllerRevisions,
  resourceReferences.pods,
];

/** Returns the images of a pod, a workload, a workload revision or a release, including those of image volumes. */
export function imageReferencesOf(object: KubeObject): readonly string[] {
  const fields = JSON.stringify(object).matchAll(/"(?:image|reference)":"([^"]+)"/g);
  const retained = object.metadata.annotations?.[retainedImagesAnnotation]?.split(",") ?? [];
  return [...Array.from(fields, ([, image]) => image!), ...retained];
}

/** Returns the image references in `namespace`, or in all namespaces, each with one user. Rejects if any list fails. */
export async function readImagesInUse(client: Client, namespace?: string): Promise<ReadonlyMap<string, string>> {
  const used = new Map<string, string>();
  const { configMaps } = resourceReferences;
  for (const resource of [configMaps, ...imageConsumers()]) {
    const selection = resource === configMaps ? { labelSelector: releaseOfLabel, metadataOnly: true } : {};
    let continueToken: string | undefined;
    do {
      const page = await client.list<KubeObject>(resource, { ...selection, namespace, limit: 500, continueToken });
      for (const object of page.items) {
        // Otherwise, one namespace could use up the quota of another.
        const mayRun = (image: string) => [undefined, object.metadata.namespace].includes(imageNamespaceOf(image));
        const user = `${resource === configMaps ? "release" : resource.kind} ${object.metadata.namespace}/${object.metadata.name}`;
        for (const image of imageReferencesOf(object).filter(mayRun)) if (!used.has(image)) used.set(image, user);
      }
      continueToken = page.metadata.continue;
    } while (continueToken);
  }
  if (namespace !== undefined) return used;
  // A namespace's objects are saved before they are deleted, so this order misses no image.
  for (const { spec, status } of await listDeletedNamespaces(client))
    for (const image of status?.images ?? []) used.getOrInsert(image, `the deleted namespace ${spec.namespace}`);
  return used;
}

/** A role that was written for pruning images may not include this kind. */
const listDeletedNamespaces = (client: Client) =>
  listIfServed(client, deletedNamespaces).catch((error: unknown) => {
    if (isReason(error, "Forbidden")) return [];
    throw error;
  });

/** Returns the digest entries that neither a tag among `images` nor a reference in `used` keeps. */
export function findDanglingImages<T extends Manifest<ClusterImage>>(
  images: readonly T[],
  used: Iterable<string>,
): readonly T[] {
  const keyOf = (reference: string, digest?: string) => `${imageNamespaceOf(reference) ?? ""}@${digest}`;
  const keys = new Set(Array.from(used, (reference) => keyOf(reference, reference.split("@")[1])));
  return withoutTaggedDigests(images).filter(
    ({ spec }) =>
      isDigestReference(spec.reference) &&
      imageKeeperOf(spec.reference) === undefined &&
      ![pinnedDigestOf(spec), spec.digest].some((digest) => keys.has(keyOf(spec.reference, digest))),
  );
}
