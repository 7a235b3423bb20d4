import { resourceReferences } from "#api/client/index.ts";
import { type Io, UsageError } from "#cli/index.ts";
import { type FailedRequestList, failedRequestsPath } from "#features/monitoring/api/index.ts";
import { composeServiceOf, type ProjectHandle, projectSelector } from "../api/index.ts";
import { formatListing } from "./listing.ts";

/** @param query the parameters of `pods/log` */
export async function printFailedRequests(
  io: Io,
  { client, clock, namespace, project, warn }: ProjectHandle,
  { services, query }: { readonly services: readonly string[]; readonly query: URLSearchParams },
  format: Parameters<typeof formatListing>[2],
): Promise<void> {
  const { items } = await client.list(resourceReferences.ingresses, {
    namespace,
    labelSelector: projectSelector(project),
  });
  const owners = new Map(items.map((each) => [`Ingress/${each.metadata.name}`, composeServiceOf(each)!]));
  const objects = [...owners].flatMap(([object, name]) =>
    services.length === 0 || services.includes(name) ? object : [],
  );
  if (objects.length === 0)
    throw new UsageError(`${services.join(", ") || `the project ${project}`} has no route; see x-kubun.host`);
  const { sinceSeconds, tailLines } = Object.fromEntries(query);
  const sinceMs = sinceSeconds ? Math.max(0, clock.now() - 1000 * Number(sinceSeconds)) : undefined;
  // A query can name only 200 objects.
  const batches = Map.groupBy(objects, (_, index) => Math.floor(index / 200));
  const lists = await Array.fromAsync(batches.values(), async (batch) => {
    const response = await client.raw(failedRequestsPath({ namespace, objects: batch, sinceMs }));
    return (await response.json()) as FailedRequestList;
  });
  for (const { node, reason } of lists[0]!.unavailable) warn(`the requests of the node ${node} are missing: ${reason}`);
  const all = lists.flatMap(({ requests }) => requests).sort((a, b) => a.time.localeCompare(b.time));
  const rows = all.slice(Math.max(0, all.length - Number(tailLines ?? Infinity))).map((each) => ({
    Time: each.time,
    Service: owners.get(each.object),
    Status: each.status,
    Request: `${each.method} ${each.host}${each.path}`,
    Client: each.client,
    Cause: each.cause ?? "the application's own response",
  }));
  const columns = {
    TIME: "Time",
    SERVICE: "Service",
    STATUS: "Status",
    REQUEST: "Request",
    CLIENT: "Client",
    CAUSE: "Cause",
  } as const;
  io.out(formatListing(rows, columns, format));
}
