/**
 * Exports the cluster's objects as JSON Lines. The same backup's copy of the store also contains these objects, but
 * that copy is encrypted and only a new cluster can use it. This export allows restoring a single namespace, and moving
 * to another Kubernetes (docs/guides/to-kubernetes.md).
 */
import { type Client, discoverResources, restorableResourcesOf } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";

const pageSize = 200;

/** Calls `onError` for each kind that cannot be listed, and continues with the remaining kinds. */
export async function* exportObjects(
  client: Client,
  { signal, onError }: { readonly signal: AbortSignal; readonly onError: (text: string) => void },
): AsyncGenerator<Uint8Array> {
  for (const resource of restorableResourcesOf((await discoverResources(client, signal)).resources)) {
    try {
      let continueToken: string | undefined;
      do {
        const { items, metadata } = await client.list(resource, {
          limit: pageSize,
          ...(continueToken && { continueToken }),
        });
        const lines = items.map(
          (item) => `${JSON.stringify({ ...item, metadata: { ...item.metadata, managedFields: undefined } })}\n`,
        );
        if (lines.length > 0) yield new TextEncoder().encode(lines.join(""));
        continueToken = metadata.continue;
      } while (continueToken && !signal.aborted);
    } catch (error) {
      onError(
        `failed to export ${resource.plural}, so only a full cluster restore will include them: ${errorMessage(error)}`,
      );
    }
    signal.throwIfAborted();
  }
}
