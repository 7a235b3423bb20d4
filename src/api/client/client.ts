/**
 * The API client: turns resource calls into HTTP requests, and Status responses into ApiErrors. It is generic over
 * kinds and uses no clock.
 */
import {
  ApiError,
  type Draft,
  type KubeList,
  type KubeObject,
  inProcessResponseObject,
  type InProcessWatchEvent,
  attachInProcessObject,
  acceptInProcessObjects,
} from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { readJson, readText } from "#lib/base/index.ts";
import {
  type ScheduleFlush,
  type BatchResponse,
  createBatchingSender,
  type SendBatch,
  type SendJson,
} from "./batcher.ts";
import { apiVersionOf } from "./resources.ts";
import type {
  Client,
  DeleteOptions,
  ListOptions,
  ObjectName,
  PatchType,
  ResourceReference,
  Transport,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "./types.ts";
import { createWatchDecoder } from "./watch-stream.ts";
import type { RequestMetrics } from "./metrics.ts";

export interface ClientOptions {
  readonly transport: Transport;
  /** `https://host:port`. Not needed for in-memory transports, which use only the path and query. */
  readonly baseUrl?: string;
  readonly userAgent: string;
  /**
   * Sends all writes in one event loop turn as one request (see batcher.ts). Works only with an in-process API server.
   */
  readonly batches?: ScheduleFlush;
  /** Counts each write in a batch as a request, and does not count the batch itself. */
  readonly metrics?: RequestMetrics | undefined;
}

/** Client and server are in the same process and may exchange objects instead of JSON. */
interface Local {
  readonly body?: object;
}

const patchContentTypes: Record<PatchType, string> = {
  json: "application/json-patch+json",
  merge: "application/merge-patch+json",
  strategic: "application/strategic-merge-patch+json",
  apply: "application/apply-patch+yaml",
};

const metadataOf = (kind: string) => `application/json;as=${kind};g=meta.k8s.io;v=v1,application/json`;

export function createClient(options: ClientOptions): Client {
  const baseUrl = (options.baseUrl ?? "https://kubernetes.default.svc").replace(/\/+$/, "");

  async function send(path: string, init: RequestInit = {}, local?: Local): Promise<Response> {
    const headers = new Headers(init.headers);
    headers.set("User-Agent", options.userAgent);
    if (!headers.has("Accept")) headers.set("Accept", "application/json");
    if (init.body && !headers.has("Content-Type")) headers.set("Content-Type", "application/json");
    const request = new Request(baseUrl + path, { ...init, headers });
    if (local !== undefined) acceptInProcessObjects(request);
    if (local?.body !== undefined) attachInProcessObject(request, local.body);
    const count = local?.body === undefined ? options.metrics?.begin() : undefined;
    let response: Response | undefined;
    try {
      response = await options.transport(request);
    } finally {
      count?.(request.method, response?.status ?? 0);
    }
    if (!response.ok && response.status !== 101) throw await errorFromResponse(response);
    return response;
  }

  const sendOne: SendJson = async <R>(method: string, path: string, body: unknown, contentType?: string) => {
    const headers: Record<string, string> = contentType ? { "Content-Type": contentType } : {};
    const response = await send(path, { method, body: JSON.stringify(body), headers }, {});
    return (inProcessResponseObject(response) ?? (await readJson(response))) as R;
  };
  const sendBatch: SendBatch = async (path, body) =>
    inProcessResponseObject(await send(path, { method: "POST" }, { body })) as BatchResponse;
  const sendJson = options.batches ? createBatchingSender(sendBatch, options.batches, options.metrics) : sendOne;

  return {
    async get<T extends KubeObject>(resource: ResourceReference<T>, name: ObjectName) {
      return (await readJson(await send(objectPath(resource, name)))) as T;
    },

    async list<T extends KubeObject>(resource: ResourceReference<T>, list: ListOptions = {}) {
      const path = collectionPath(resource, list.namespace) + query(listParameters(list));
      const headers: Record<string, string> = list.metadataOnly
        ? { Accept: metadataOf("PartialObjectMetadataList") }
        : {};
      const response = await send(path, { headers }, list.isShared ? {} : undefined);
      const answer = (inProcessResponseObject(response) ?? (await readJson(response))) as KubeList<T>;
      // List items lack kind and apiVersion. Add them so that an item can be used like any other object.
      const apiVersion = apiVersionOf(resource);
      for (const item of (answer.items ??= [])) {
        item.apiVersion ??= apiVersion;
        item.kind ??= resource.kind;
      }
      return answer;
    },

    watch: <T extends KubeObject>(resource: ResourceReference<T>, watch: WatchOptions = {}) =>
      watchEvents<T>(resource, watch, send),

    create: <T extends KubeObject>(resource: ResourceReference<T>, object: T | Draft<T>, write: WriteOptions = {}) => {
      const { name, namespace } = object.metadata;
      const path = write.subresource
        ? objectPath(resource, { name: name!, namespace }, write.subresource)
        : collectionPath(resource, requiredNamespace(resource, namespace));
      return sendJson<T>("POST", path + query(writeParameters(write)), typed(resource, object, write.subresource));
    },

    createSubresource: <R>(
      resource: ResourceReference<KubeObject>,
      name: ObjectName,
      subresource: string,
      body: unknown,
    ) => sendJson<R>("POST", objectPath(resource, name, subresource), body),

    update: <T extends KubeObject>(resource: ResourceReference<T>, object: T | Draft<T>, write: WriteOptions = {}) => {
      const { name, namespace } = object.metadata;
      const path = objectPath(resource, { name: name!, namespace }, write.subresource);
      return sendJson<T>("PUT", path + query(writeParameters(write)), typed(resource, object, write.subresource));
    },

    patch: <T extends KubeObject>(
      resource: ResourceReference<T>,
      name: ObjectName,
      patch: unknown,
      write: WriteOptions & { readonly type: PatchType; readonly force?: boolean },
    ) => {
      const parameters = { ...writeParameters(write), force: write.force ? "true" : undefined };
      const path = objectPath(resource, name, write.subresource) + query(parameters);
      return sendJson<T>("PATCH", path, patch, patchContentTypes[write.type]);
    },

    delete: <T extends KubeObject>(resource: ResourceReference<T>, name: ObjectName, remove: DeleteOptions = {}) => {
      const { dryRun, ...rest } = remove;
      const body = { kind: "DeleteOptions", apiVersion: "v1", ...rest, ...(dryRun ? { dryRun: ["All"] } : {}) };
      return sendJson("DELETE", objectPath(resource, name), body);
    },

    raw: (path, init) => send(path, init),
  };
}

/** Returns the client for fetching what a pod needs at each start, including a start in offline mode. */
export const clientForPod = (client: Client, podUid: string): Client => client.cache?.forPod(podUid) ?? client;

/** Reports whether the client's node is in offline mode. */
export const isOffline = (client: Client): boolean => client.cache?.isOffline() ?? false;

async function* watchEvents<T extends KubeObject>(
  resource: ResourceReference<T>,
  watch: WatchOptions,
  send: (path: string, init: RequestInit, local: Local) => Promise<Response>,
): AsyncGenerator<WatchEvent<T>> {
  const { signal, allowWatchBookmarks, sendInitialEvents, timeoutSeconds } = watch;
  const path =
    collectionPath(resource, watch.namespace) +
    query({ watch: "true", ...listParameters(watch), allowWatchBookmarks, sendInitialEvents, timeoutSeconds });
  const headers: Record<string, string> = watch.metadataOnly ? { Accept: metadataOf("PartialObjectMetadata") } : {};
  // Node.js retains a request's signal, and everything its listeners reference, until the request is garbage collected.
  // With an in-process server, the listener below references the request, so the request needs its own signal to avoid
  // a leak.
  const ofRequest = new AbortController();
  const forward = () => ofRequest.abort(signal!.reason);
  if (signal?.aborted) forward();
  signal?.addEventListener("abort", forward);
  const response = await send(path, { headers, signal: ofRequest.signal }, {}).finally(() =>
    signal?.removeEventListener("abort", forward),
  );
  if (!response.body) return;

  // From a server in the same process, events arrive as objects, after a first chunk of bytes.
  const reader = (response.body as ReadableStream<Uint8Array | readonly InProcessWatchEvent[]>).getReader();
  const decoder = createWatchDecoder<T>();
  // Not every stream ends when its request is aborted. Canceling the reader guarantees that the loop exits.
  const abort = (): void => {
    if (signal?.aborted) forward();
    reader.cancel().catch(() => undefined);
  };
  signal?.addEventListener("abort", abort, { once: true });
  try {
    if (signal?.aborted) return;
    while (true) {
      const { done, value } = await reader.read();
      const events = done ? decoder.end() : value instanceof Uint8Array ? decoder.push(value) : value;
      for (const event of events as readonly WatchEvent<T>[]) {
        if (signal?.aborted) return;
        if (event.type === "ERROR") throw new ApiError(event.object as unknown as Status);
        yield event;
      }
      if (done) return;
    }
  } catch (error) {
    if (signal?.aborted) return;
    throw error;
  } finally {
    signal?.removeEventListener("abort", abort);
    abort();
  }
}

/** Converts an unsuccessful response to an ApiError. Consumes the body. */
export async function errorFromResponse(response: Response): Promise<ApiError> {
  // The body may come from a node or a pod, through a proxy subresource.
  const text = await readText(response);
  const status = parseStatus(text);
  if (status) return new ApiError({ ...status, code: status.code ?? response.status });
  const reason =
    response.status === 429 ? "TooManyRequests" : response.status === 503 ? "ServiceUnavailable" : "Unknown";
  const message = `the server answered ${response.status} ${text.slice(0, 200)}`.trim();
  const metadata = {};
  return new ApiError({
    kind: "Status",
    apiVersion: "v1",
    metadata,
    status: "Failure",
    code: response.status,
    reason,
    message,
  });
}

function parseStatus(text: string): Status | undefined {
  try {
    const parsed = JSON.parse(text) as Status | null;
    return parsed?.kind === "Status" ? parsed : undefined;
  } catch {
    return undefined;
  }
}

/** The server requires kind and apiVersion in a body, which objects may lack. */
function typed<T extends KubeObject>(resource: ResourceReference<T>, object: T, subresource?: string): T {
  if (object.kind && object.apiVersion) return object;
  if (subresource && subresource !== "status") return object;
  return { apiVersion: apiVersionOf(resource), kind: resource.kind, ...object };
}

export function collectionPath(resource: ResourceReference<KubeObject>, namespace?: string): string {
  const root = resource.group === "" ? `/api/${resource.version}` : `/apis/${resource.group}/${resource.version}`;
  const scope = resource.namespaced && namespace ? `/namespaces/${encodeURIComponent(namespace)}` : "";
  return `${root}${scope}/${resource.plural}`;
}

export function objectPath(resource: ResourceReference<KubeObject>, name: ObjectName, subresource?: string): string {
  if (!name.name) throw new TypeError(`${resource.plural}: an object name is needed`);
  const collection = collectionPath(resource, requiredNamespace(resource, name.namespace));
  return `${collection}/${encodeURIComponent(name.name)}${subresource ? `/${subresource}` : ""}`;
}

function requiredNamespace(resource: ResourceReference<KubeObject>, namespace?: string): string | undefined {
  if (resource.namespaced && !namespace) throw new TypeError(`${resource.plural}: a namespace is needed`);
  return namespace;
}

type Parameters = Readonly<Record<string, string | number | boolean | undefined>>;

function listParameters(options: ListOptions): Parameters {
  const { labelSelector, fieldSelector, limit, resourceVersion, resourceVersionMatch } = options;
  return {
    labelSelector,
    fieldSelector,
    limit,
    continue: options.continueToken,
    resourceVersion,
    resourceVersionMatch,
  };
}

function writeParameters(options: WriteOptions): Parameters {
  const { fieldManager, fieldValidation } = options;
  return { dryRun: options.dryRun ? "All" : undefined, fieldManager, fieldValidation };
}

function query(parameters: Parameters): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters))
    if (value !== undefined && value !== "") search.set(name, `${value}`);
  const text = search.toString();
  return text === "" ? "" : `?${text}`;
}
