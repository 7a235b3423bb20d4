/** Keeps a cluster small enough for a browser tab. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { ApiError } from "#api/index.ts";
import type { Message } from "#lab/library/public.ts";
import { playgroundLimits } from "../scenario.ts";

/** Rejects pods beyond the limit, as a quota would. The rejection appears in the workload's Events. */
export function podLimit(): (message: Message) => void {
  const pods = new Set<string>();
  return ({ verb, resource, namespace, name }) => {
    if (resource !== "pods") return;
    if (verb === "put") pods.add(`${namespace}/${name}`);
    if (verb === "remove") pods.delete(`${namespace}/${name}`);
    if (verb !== "create" || pods.size < playgroundLimits.pods) return;
    const message = `the playground is limited to ${playgroundLimits.pods} pods; delete some, or use a real cluster`;
    throw new ApiError({ metadata: {}, status: "Failure", code: 403, reason: "Forbidden", message });
  };
}

/** Deletes all but the newest Events. Keeping them for the usual hour would use too much memory in a busy tab. */
export async function pruneEvents(client: Client): Promise<void> {
  const { items } = await client.list(resourceReferences.events, { metadataOnly: true });
  const newestFirst = items
    .map(({ metadata }) => metadata)
    .sort((a, b) => Number(b.resourceVersion) - Number(a.resourceVersion));
  for (const { name = "", namespace } of newestFirst.slice(playgroundLimits.events))
    await client.delete(resourceReferences.events, { name, namespace });
}
