/**
 * Deletes the loaded images that have had neither a tag nor a user for an hour
 * (docs/internals/images.md#digests-outlive-tags).
 */
import {
  type Client,
  findDanglingImages,
  imageConsumers,
  listIfServed,
  readImagesInUse,
  resourceReferences,
} from "#api/client/index.ts";
import {
  type ClusterImage,
  clusterImageNameOf,
  clusterImages,
  deletedNamespaces,
  digestReferenceOf,
  imageKeeperOf,
  isReason,
} from "#api/index.ts";
import { repeat } from "#lib/base/index.ts";
import type { ControllerDescriptor } from "../controller.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";

const periodMs = 10 * 60_000;
const graceMs = 60 * 60_000;

export const imageCollector: ControllerDescriptor = {
  name: "image-collector",
  concurrency: 1,
  permissions: [
    { apiGroups: [clusterImages.group], resources: [clusterImages.plural], verbs: ["create", "delete", "list"] },
    { apiGroups: [deletedNamespaces.group], resources: [deletedNamespaces.plural], verbs: ["list"] },
    ...Array.from(
      Map.groupBy([resourceReferences.configMaps, ...imageConsumers()], ({ group }) => group),
      ([group, kinds]) => ({ apiGroups: [group], resources: kinds.map(({ plural }) => plural), verbs: ["list"] }),
    ),
  ],
  setUp({ client, world }) {
    /** By resource version, so that loading an image again restarts its grace period, as a new leader does. */
    let danglingSinceMs = new Map<string, number>();
    return {
      // Each pass lists from the API server, because a stale cache could miss a new reference.
      watches: [
        { synced: Promise.resolve(), start: (enqueue) => repeat(world.clock, periodMs, () => enqueue("images")) },
      ],
      async reconcile() {
        const images = await listIfServed(client, clusterImages);
        const hasUntagged = findDanglingImages(images, []).length > 0;
        const dangling = [
          ...(hasUntagged ? findDanglingImages(images, (await readImagesInUse(client)).keys()) : []),
          ...(await findAbandonedImages(client, images)),
        ];
        const nowMs = world.clock.monotonicMs();
        const versions = dangling.map(({ metadata }) => metadata.resourceVersion!);
        danglingSinceMs = new Map(versions.map((each) => [each, danglingSinceMs.get(each) ?? nowMs]));
        for (const { metadata, spec } of dangling) {
          const { name = "", resourceVersion = "" } = metadata;
          if (nowMs - danglingSinceMs.get(resourceVersion)! < graceMs) continue;
          world.log.info("deleting an unused image", { reference: spec.reference });
          await ignoreConflictOrNotFound(
            client.delete(clusterImages, { name }, { preconditions: { resourceVersion } }),
          );
        }
        await createDigestEntries(client, images);
        return undefined;
      },
    };
  },
};

/** The images of a DeletedNamespace go with it, unless the restore of a backup has created them without their owner. */
async function findAbandonedImages(client: Client, images: readonly ClusterImage[]): Promise<readonly ClusterImage[]> {
  const kept = images.filter(({ spec }) => imageKeeperOf(spec.reference));
  const keepers = kept.length > 0 ? await listIfServed(client, deletedNamespaces) : [];
  return kept.filter(({ spec }) => !keepers.some(({ metadata }) => metadata.name === imageKeeperOf(spec.reference)));
}

/** Completes loads that were interrupted between their two writes. */
async function createDigestEntries(client: Client, images: readonly ClusterImage[]): Promise<void> {
  const names = new Set(images.map(({ metadata }) => metadata.name));
  for (const { metadata, spec } of images) {
    const reference = digestReferenceOf(spec);
    const name = clusterImageNameOf(reference, spec.architecture);
    if (names.has(name) || reference === spec.reference || metadata.deletionTimestamp || imageKeeperOf(reference))
      continue;
    await client
      .create(clusterImages, { metadata: { name, annotations: metadata.annotations }, spec: { ...spec, reference } })
      .catch((error: unknown) => {
        // A worker's malformed entry, or one in a terminating namespace, must not hold up the others.
        if (!isReason(error, "AlreadyExists", "Invalid", "Forbidden")) throw error;
      });
  }
}
