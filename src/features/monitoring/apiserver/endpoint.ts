/** What the endpoints of the monitoring API have in common. */
import { badRequest, isNodeReady, notFound } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type MountedApiContext, readText } from "#apiserver/index.ts";
import type { HistoryQuery } from "../api/index.ts";

export interface MonitoringRequest extends MountedApiContext {
  readonly query: HistoryQuery;
  /** All URL parameters, for those that only one endpoint has. */
  readonly parameters: URLSearchParams;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
}

const objectsMax = 200;

/** Throws BadRequest. */
export function parseHistoryQuery(namespace: string | undefined, parameters: URLSearchParams): HistoryQuery {
  const [sinceMs, untilMs] = ["sinceMs", "untilMs"].map((name) => {
    const text = parameters.get(name);
    if (text !== null && !/^\d{1,14}(\.\d+)?$/.test(text))
      throw badRequest(`${name} must be a Unix time in milliseconds`);
    return text === null ? undefined : Math.floor(Number(text));
  });
  if ((sinceMs ?? 0) > (untilMs ?? Infinity)) throw badRequest("the range ends before it begins");
  const objects = parameters.getAll("objects");
  if (objects.length > objectsMax) throw badRequest(`a query can name at most ${objectsMax} objects`);
  return { namespace, sinceMs, untilMs, objects };
}

/** Nodes file history under this UID, so that a new namespace of the same name inherits nothing. Throws NotFound. */
export function namespaceUidOf({ objects }: MountedApiContext, name: string): string {
  const resource = { group: "", resource: "namespaces" };
  const uid = objects.get(resource, { namespace: "", name })?.metadata.uid;
  if (uid === undefined) throw notFound(resource, name);
  return uid;
}

export const listNodes = ({ objects }: MountedApiContext) =>
  objects.list({ group: "", resource: "nodes" }, "") as readonly Node[];

/** Rejects with the reason for an `UnavailableNode`. The response is untrusted, because the node may be a worker. */
export async function queryNode(
  context: MountedApiContext,
  node: Node,
  path: string,
  signal: AbortSignal,
): Promise<Response> {
  if (!isNodeReady(node)) throw new Error("the node is not ready");
  const response = await context.requestKubelet(node.metadata.name!, path, signal).catch((cause: unknown) => {
    // The cause contains the node's address, which a tenant may not read.
    throw new Error("the node does not respond", { cause });
  });
  if (response.ok) return response;
  const reason = (await readText(response, 4096)).trim();
  throw new Error(
    /^404 (page )?not found$/i.test(reason) ? "its version of kubun keeps no history; upgrade it" : reason,
  );
}
