/** Writes the ClusterImage that gives an image its name in the cluster. */
import { type ClusterImage, clusterImages, isReason } from "#api/index.ts";
import { type Client, ifFound, type WriteOptions } from "#api/client/index.ts";
import { objectNameOf } from "./plan.ts";

const conflictsMax = 5;

/** Creates or replaces the object, and resolves with the stored version. Rejects with the error of the API server. */
export async function writeEntry(
  client: Client,
  { spec, annotations }: { readonly spec: ClusterImage["spec"]; readonly annotations: Record<string, string> },
  options: WriteOptions = {},
): Promise<ClusterImage> {
  const name = objectNameOf(spec.reference, spec.architecture);
  for (let conflicts = 0; ; conflicts++) {
    try {
      const old = await ifFound(client.get(clusterImages, { name }));
      if (!old) return await client.create(clusterImages, { metadata: { name, annotations }, spec }, options);
      // Finalizers and owners that a worker has set must not stay with the image of a server.
      const { resourceVersion = "" } = old.metadata;
      return await client.update(clusterImages, { metadata: { name, annotations, resourceVersion }, spec }, options);
    } catch (error) {
      if (conflicts === conflictsMax || !isReason(error, "Conflict", "AlreadyExists")) throw error;
    }
  }
}
