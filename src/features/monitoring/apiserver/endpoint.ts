/** What the endpoints of the monitoring API have in common. */
import pLimit from "p-limit";
import { badRequest, isNodeReady, notFound, parseTime } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { MountedApiContext } from "#apiserver/index.ts";
import { errorMessage, readText } from "#lib/base/index.ts";
import type { HistoryQuery, UnavailableNode } from "../api/index.ts";
import { decodeNodeRecord, timelinePrefix } from "../api/timeline-record.ts";

export interface MonitoringRequest extends MountedApiContext {
  readonly query: HistoryQuery;
  /** All URL parameters, for those that only one endpoint has. */
  readonly parameters: URLSearchParams;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
}

const objectsMax = 200;

const gatewayGroup = "gateway.networking.k8s.io";
export const routeResources = {
  Ingress: { group: "networking.k8s.io", resource: "ingresses" },
  HTTPRoute: { group: gatewayGroup, resource: "httproutes" },
  GRPCRoute: { group: gatewayGroup, resource: "grpcroutes" },
} as const;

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

/**
 * Returns the removed nodes that may have had history for the query, until `endMs`. Nothing records which pods a node
 * ran, so every namespace that existed at its removal is told.
 */
export async function listRemovedNodes({ storage, objects, query }: MonitoringRequest) {
  const { sinceMs = 0, untilMs = Infinity, namespace: name = "" } = query;
  const namespace = objects.get({ group: "", resource: "namespaces" }, { namespace: "", name });
  const startMs = Math.max(sinceMs, parseTime(namespace?.metadata.creationTimestamp) ?? 0);
  const { kvs } = await storage.range({
    key: `${timelinePrefix}nodes/`,
    rangeEnd: `${timelinePrefix}nodes0`,
    serializable: true,
  });
  return kvs.flatMap(({ key, value }) => {
    const { name: node, removedMs = 0 } = decodeNodeRecord(key, value);
    const endMs = Math.min(removedMs, untilMs);
    return node && startMs < endMs ? [{ node, reason: "the node was removed from the cluster", endMs }] : [];
  });
}

const parallelNodesMax = 16;

/**
 * Passes each node's response to `read`, and returns the nodes that failed or for which `read` threw. All nodes share
 * one deadline.
 */
export async function queryNodes(
  request: MonitoringRequest,
  { nodes, path, timeoutMs }: { readonly nodes: readonly Node[]; readonly path: string; readonly timeoutMs: number },
  read: (json: string, node: string) => void,
): Promise<UnavailableNode[]> {
  const unavailable: UnavailableNode[] = [];
  const deadline = new AbortController();
  const cancel = request.world.clock.after(timeoutMs, () => deadline.abort(new Error("the node does not respond")));
  const signal = AbortSignal.any([request.signal, deadline.signal]);
  const ask = async (node: Node): Promise<void> => {
    try {
      signal.throwIfAborted();
      read(await readText(await queryNode(request, node, path, signal), 8 * 1024 * 1024), node.metadata.name);
    } catch (error) {
      unavailable.push({ node: node.metadata.name, reason: errorMessage(error) });
    }
  };
  await pLimit(parallelNodesMax).map(nodes, ask).finally(cancel);
  return unavailable;
}

/** Rejects with the reason for an `UnavailableNode`. The response is untrusted, because the node may be a worker. */
export async function queryNode(
  context: MountedApiContext,
  node: Node,
  path: string,
  signal: AbortSignal,
): Promise<Response> {
  if (!isNodeReady(node)) throw new Error("the node is not ready");
  const response = await context.requestKubelet(node.metadata.name, path, signal).catch((cause: unknown) => {
    // The cause contains the node's address, which a tenant may not read.
    throw new Error("the node does not respond", { cause });
  });
  if (response.ok) return response;
  const reason = (await readText(response, 4096)).trim();
  throw new Error(
    /^404 (page )?not found$/i.test(reason) ? "its version of kubun keeps no history; upgrade it" : reason,
  );
}
