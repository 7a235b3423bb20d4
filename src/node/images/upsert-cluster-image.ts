/** Writes the ClusterImage that publishes an image under its name. */
import { type ClusterImage, clusterImageNameOf, clusterImages, isReason } from "#api/index.ts";
import { type Client, undefinedIfNotFound, type WriteOptions } from "#api/client/index.ts";

const conflictsMax = 5;

/** Creates or replaces the ClusterImage, retrying on conflicts. Returns the stored object. */
export async function upsertClusterImage(
  client: Client,
  { spec, annotations }: { readonly spec: ClusterImage["spec"]; readonly annotations: Record<string, string> },
  options: WriteOptions = {},
): Promise<ClusterImage> {
  const name = clusterImageNameOf(spec.reference, spec.architecture);
  for (let conflicts = 0; ; conflicts++) {
    try {
      const old = await undefinedIfNotFound(client.get(clusterImages, { name }));
      if (!old) return await client.create(clusterImages, { metadata: { name, annotations }, spec }, options);
      // Drop finalizers and owners, which a worker may have set on a name that a server now takes over.
      const { resourceVersion = "" } = old.metadata;
      return await client.update(clusterImages, { metadata: { name, annotations, resourceVersion }, spec }, options);
    } catch (error) {
      if (conflicts === conflictsMax || !isReason(error, "Conflict", "AlreadyExists")) throw error;
    }
  }
}
