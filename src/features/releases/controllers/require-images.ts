import { listLoadedImages, resourceReferences } from "#api/client/index.ts";
import {
  isConditionTrue,
  isDigestReference,
  type KubeObject,
  type LoadedImage,
  podTemplateOf,
  workerImagePrefix,
} from "#api/index.ts";
import { entriesByDigest, pullOnNode, type ReleaseContext, ReleaseError, workloadImagesOf } from "../api/index.ts";

const isGone = (loaded: readonly LoadedImage[], image: string): boolean =>
  isDigestReference(image) &&
  image.startsWith(workerImagePrefix) &&
  !loaded.some(({ spec }) => image.endsWith(spec.digest));

/** An image may have been pruned between its upload and its release. */
export async function requireUploads({ client, namespace }: ReleaseContext, images: readonly string[]): Promise<void> {
  const loaded = images.length > 0 ? await listLoadedImages(client, namespace) : [];
  const gone = images.find((image) => isGone(loaded, image));
  if (gone)
    throw new ReleaseError(`the image ${gone} is no longer in the cluster; deploy again\nNo service was changed.`);
}

/**
 * Checks that the images of a release's workloads are obtainable, and has a node obtain those that are not running.
 *
 * @throws ReleaseError if an image is gone, is only on nodes that are down, or could not be checked
 */
export async function requireImages(context: ReleaseContext, manifests: readonly KubeObject[]): Promise<void> {
  const { client, namespace } = context;
  const [loaded, pods] = await Promise.all([
    listLoadedImages(client, namespace),
    client.list(resourceReferences.pods, { namespace }),
  ]);
  const users = new Map(manifests.flatMap((each) => workloadImagesOf(each).map((image) => [image, each] as const)));
  refuse(
    [...users.keys()].filter(isDigestReference).flatMap((image) => {
      const entries = entriesByDigest(loaded, image);
      if (entries.length === 0) return isGone(loaded, image) ? `the image ${image} is no longer in the cluster` : [];
      if (entries.some(({ status }) => status.isAvailable)) return [];
      return `no ready node has the image ${image}, which was loaded on ${entries[0]!.spec.nodeName}`;
    }),
  );
  const running = pods.items
    .filter(({ metadata, status }) => !metadata.deletionTimestamp && isConditionTrue(status?.conditions, "Ready"))
    .flatMap(({ spec }) => spec.containers.map(({ image }) => image));
  const checks = Array.from(users, async ([image, workload]) => {
    if (!isDigestReference(image))
      context.warn(`${image} was not pinned to a digest, so the rollback runs whatever has that name now`);
    if (running.includes(image)) return [];
    const outcome = await pullOnNode(context, image, { podSpec: podTemplateOf(workload)!.spec });
    if (outcome.type === "pulled") return [];
    return `the image ${image} ${outcome.type === "failed" ? "cannot be pulled" : "could not be checked"}: ${outcome.message}`;
  });
  refuse((await Promise.all(checks)).flat());
}

function refuse(problems: readonly string[]): void {
  if (problems.length === 0) return;
  throw new ReleaseError(
    `cannot roll back: ${problems.join("\n")}\nNothing was changed. Fix the cause, choose another release, or deploy its source again.`,
  );
}
