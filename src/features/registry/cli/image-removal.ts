/** What `agent image prune` and `agent image rm` share. */
import { type Client, deleteNamespaceImage, readImagesInUse } from "#api/client/index.ts";
import { type ClusterImage, clusterImages, imageNamespaceOf, isReason, type Manifest } from "#api/index.ts";
import type { Io } from "#cli/index.ts";
import { listLockedApplications } from "#features/releases/api/index.ts";

/**
 * Call this after listing the images. A deployment holds its lock from before its upload until its objects refer to the
 * image, so each listed image that it needs shows up in `users` or in `deploymentOf`.
 */
export async function readImageUsage({ clock }: Io, client: Client, namespace: string | undefined) {
  const lockedBefore = await listLockedApplications({ client, clock }, namespace);
  const users = await readImagesInUse(client, namespace);
  const locked = [...lockedBefore, ...(await listLockedApplications({ client, clock }, namespace))];
  return {
    users,
    /** Returns a running deployment that could be about to use the image. */
    deploymentOf({ spec }: Manifest<ClusterImage>): string | undefined {
      const found = locked.find((each) => [undefined, each.namespace].includes(imageNamespaceOf(spec.reference)));
      return found && `running deployment of ${found.namespace}/${found.application}`;
    },
  };
}

export async function deleteIfUnchanged(client: Client, image: Manifest<ClusterImage>): Promise<boolean> {
  const { name = "", resourceVersion } = image.metadata;
  try {
    if (imageNamespaceOf(image.spec.reference)) await deleteNamespaceImage(client, image);
    else await client.delete(clusterImages, { name }, { preconditions: { resourceVersion } });
    return true;
  } catch (error) {
    if (isReason(error, "Conflict", "NotFound")) return false;
    throw error;
  }
}
