/** What `agent image prune` and `agent image rm` share. */
import { type Client, deleteNamespaceImage, readImagesInUse } from "#api/client/index.ts";
import { type ClusterImage, clusterImages, imageNamespaceOf, isReason, type Manifest } from "#api/index.ts";
import { listOpenRequests } from "#features/releases/api/index.ts";

/**
 * Call this after listing the images. Once a request has started, its release refers to its images, so each listed image
 * that it needs shows up in `users` or in `deploymentOf`.
 */
export async function readImageUsage(client: Client, namespace: string | undefined) {
  const openBefore = await listOpenRequests(client, namespace);
  const users = await readImagesInUse(client, namespace);
  const recorded = new Set(openBefore.filter(({ status }) => status?.hasStarted).map(({ metadata }) => metadata.uid));
  const open = [...openBefore, ...(await listOpenRequests(client, namespace))].filter(
    ({ metadata }) => !recorded.has(metadata.uid),
  );
  return {
    users,
    /** Returns a running deployment that could be about to use the image. */
    deploymentOf({ spec }: Manifest<ClusterImage>): string | undefined {
      const found = open.find(({ metadata }) =>
        [undefined, metadata.namespace].includes(imageNamespaceOf(spec.reference)),
      );
      return found && `running deployment of ${found.metadata.namespace}/${found.spec.application}`;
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
