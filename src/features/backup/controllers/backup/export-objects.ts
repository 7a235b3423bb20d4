/**
 * Exports the objects in all namespaces as JSON Lines. The same backup's copy of the store also contains these objects,
 * but that copy is encrypted and only a new cluster can use it. This export allows restoring a single namespace, even
 * by hand.
 */
import { type Client, type DiscoveredResource, discoverResources } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";

/** Resources that the cluster recreates, or that are transient. */
const leftOut: ReadonlySet<string> = new Set([
  "controllerrevisions.apps",
  "csistoragecapacities.storage.k8s.io",
  "events.",
  "events.events.k8s.io",
  "leases.coordination.k8s.io",
  "podcertificaterequests.certificates.k8s.io",
  "servicetraffic.kubun.dev",
  "volumesnapshots.snapshot.storage.k8s.io",
]);

const pageSize = 200;

/** Returns the preferred version of each kind that can be listed and created. */
export async function restorableResources(client: Client, signal: AbortSignal): Promise<readonly DiscoveredResource[]> {
  const { resources } = await discoverResources(client, signal);
  return Array.from(Map.groupBy(resources, ({ plural, group }) => `${plural}.${group}`))
    .flatMap(([name, [preferred]]) => (leftOut.has(name) ? [] : [preferred]))
    .filter(
      ({ verbs, namespaced, kind, group }) =>
        (namespaced || (kind === "Namespace" && group === "")) && verbs.includes("list") && verbs.includes("create"),
    );
}

/** Calls `onError` for each kind that cannot be listed, and continues with the remaining kinds. */
export async function* exportObjects(
  client: Client,
  { signal, onError }: { readonly signal: AbortSignal; readonly onError: (text: string) => void },
): AsyncGenerator<Uint8Array> {
  for (const resource of await restorableResources(client, signal)) {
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
