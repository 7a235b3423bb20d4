/** A request, and the state that middleware and handlers attach to it. */
import { concatBytes, type World } from "#lib/base/index.ts";
import type { LeaderKey, Storage } from "#store/mvcc/index.ts";
import { ApiError, badRequest, requestEntityTooLarge } from "#api/index.ts";
import type { AuditRecord } from "./audit/record.ts";
import type { Attributes } from "./authz/attributes.ts";
import type { CachedObjects } from "./cache/cached-objects.ts";
import type { Offloader } from "./offload/offloader.ts";
import type { ApiServerLimits } from "./limits.ts";
import type { RequestInfo } from "./request-info.ts";
import type { CertificateUser, SendAsCaller, Tunnel, UserInfo } from "./types.ts";
import type { EventLoop } from "./event-loop.ts";
import type { Seat } from "./flow-control/flow-control.ts";

export interface RequestContext {
  /** The API that serves the path, if it is not the Kubernetes API. */
  mountedApi?: MountedApi;
  readonly request: Request;
  readonly url: URL;
  readonly id: string;
  /** Wall-clock arrival time. Every timestamp for this request uses this value. */
  readonly nowMs: number;
  /** Monotonic arrival time, for durations. */
  readonly arrivalMs: number;
  /** The user from the client certificate or the in-process component, if any. */
  readonly connectionUser: CertificateUser | undefined;
  /** Set for a caller that may write only while it is the leader. */
  readonly leaderKey: LeaderKey | undefined;
  /** The chain sets `info` first, then `user`. Later middlewares can rely on them. */
  info: RequestInfo;
  user: UserInfo;
  /** The user before impersonation. Undefined until the request is authenticated. */
  authenticatedUser: UserInfo | undefined;
  /** Undefined if the request is not audited. */
  audit: AuditRecord | undefined;
  /** An audit annotation from authentication, which runs before `audit` is set. */
  tokenAnnotation?: { readonly key: string; readonly value: string };
  /** Set once flow control has dispatched the request. */
  seat: Seat | undefined;
  /** Texts for `Warning` headers, in order and deduplicated. */
  readonly warnings: string[];
  /** The chain lowers the limit for unauthenticated requests. */
  bodyBytesMax: number;
  /** Set if the chain has read the body for the handler. */
  body?: Uint8Array;
  readonly size: BodySize;
  readonly eventLoop: EventLoop;
  readonly offloader: Offloader;
  /** Set for a batch item, which has no connection of its own. */
  readonly item?: BatchItem;
  /** Set by a handler that responds before its work is done. The request keeps its seat until this settles. */
  work?: Promise<unknown>;
  /** True if the connection can be handed over once the handler accepts an upgrade. */
  readonly isUpgradable: boolean;
  /** Set by a handler that accepts an upgrade. Its Response is then not sent. */
  tunnel: Tunnel | undefined;
  /** Set by a handler whose response comes from another server, and so may be of any size. */
  isProxied: boolean;
}

/** Known once the body has been read. */
export interface BodySize {
  bytes: number;
}

/** Replaces the request body and response for a batch item. */
export interface BatchItem {
  /** Do not mutate. It may be an in-process client's own object. */
  readonly content: unknown;
  /** Set by the handler on success. Its Response then carries only a status code. */
  answer: BatchItemResponse | undefined;
}

export interface BatchItemResponse {
  /** Returns the JSON in several chunks. */
  bytes(): readonly Uint8Array[];
  /** Shared, so it must not be changed. */
  document(): object;
}

/** A request with a body of this size yields to the event loop before it works on the body. */
const yieldingBytesMin = 16 * 1024;

const noParameters: Pick<URLSearchParams, "get" | "getAll" | "has"> = new URLSearchParams();

/** Returns the query parameters. Most writes have none, and then no URLSearchParams is created. */
export function queryParametersOf({ url }: RequestContext): typeof noParameters {
  return url.search === "" ? noParameters : url.searchParams;
}

export type Handler = (context: RequestContext) => Promise<Response>;

interface ContextParts {
  readonly world: World;
  readonly limits: ApiServerLimits;
  readonly eventLoop: EventLoop;
  readonly offloader: Offloader;
}

export function createRequestContext(
  { world, limits, eventLoop, offloader }: ContextParts,
  request: Request,
  of: {
    readonly user: CertificateUser | undefined;
    readonly leaderKey: LeaderKey | undefined;
    readonly isUpgradable: boolean;
  },
): RequestContext {
  const { user, leaderKey, isUpgradable } = of;
  // A request of HTTP/1.0 need not have a Host header, and health checks of load balancers often have none.
  const url = new URL(request.url.startsWith("/") ? `https://localhost${request.url}` : request.url);
  return {
    request,
    url,
    leaderKey,
    isUpgradable,
    id: givenId(request) ?? world.random.uuid(),
    nowMs: world.clock.now(),
    arrivalMs: world.clock.monotonicMs(),
    connectionUser: user,
    info: { type: "path", verb: request.method.toLowerCase(), path: url.pathname },
    user: user ?? anonymousUser,
    authenticatedUser: undefined,
    audit: undefined,
    seat: undefined,
    warnings: [],
    bodyBytesMax: limits.bodyBytesMax,
    size: { bytes: 0 },
    eventLoop,
    offloader,
    tunnel: undefined,
    isProxied: false,
  };
}

/** Returns the client-supplied audit ID, if it is valid. Servers also forward it to each other. */
function givenId({ headers }: Request): string | undefined {
  const given = headers.get("audit-id");
  return given !== null && /^[\x21-\x7e]{1,128}$/.test(given) ? given : undefined;
}

export const anonymousUser: UserInfo = { username: "system:anonymous", groups: ["system:unauthenticated"] };

export function addWarning(context: RequestContext, text: string): void {
  if (!context.warnings.includes(text)) context.warnings.push(text);
}

/**
 * Throws RequestEntityTooLarge as soon as the body exceeds `bodyBytesMax`. Yields to the event loop before returning a
 * large body.
 */
export async function readBody(context: RequestContext): Promise<Uint8Array> {
  const bytes = context.body ?? (await readBytes(context));
  context.size.bytes = bytes.length;
  if (bytes.length >= yieldingBytesMin) await context.eventLoop.yield();
  return bytes;
}

/** Reads the body, which `readBody` then returns. Throws like `readBody`. */
export async function prefetchBody(context: RequestContext): Promise<void> {
  context.body = await readBytes(context);
}

async function readBytes(context: RequestContext): Promise<Uint8Array> {
  const { request, bodyBytesMax, item } = context;
  if (item !== undefined) return new TextEncoder().encode(JSON.stringify(item.content));
  const declared = Number(request.headers.get("content-length") ?? "0");
  if (declared > bodyBytesMax) throw requestEntityTooLarge(bodyBytesMax);
  // Accessing `body` creates a stream, which costs more than everything else here.
  if (declared > 0 && declared <= wholeBodyBytesMax) return new Uint8Array(await readAll(request));
  if (request.body === null) return new Uint8Array();
  let chunks: Uint8Array[] = [];
  const joined: Uint8Array[] = [];
  let length = 0;
  try {
    for await (const chunk of request.body) {
      length += chunk.length;
      if (length > bodyBytesMax) throw requestEntityTooLarge(bodyBytesMax);
      // Merge chunks periodically, so that a body sent byte by byte does not cost an object per byte.
      if (chunks.push(chunk) < 256) continue;
      joined.push(concatBytes(chunks));
      chunks = [];
    }
  } catch (error) {
    throw error instanceof ApiError ? error : badRequest(`error reading the request body: ${String(error)}`);
  }
  return concatBytes([...joined, ...chunks]);
}

const wholeBodyBytesMax = 16 * 1024;

async function readAll(request: Request): Promise<ArrayBuffer> {
  try {
    return await request.arrayBuffer();
  } catch (error) {
    throw badRequest(`error reading the request body: ${String(error)}`);
  }
}

/**
 * A feature's HTTP API that shares the server's port, authentication, audit log and flow control. Its requests have no
 * timeout, except for HEAD, and its responses are not compressed.
 */
export interface MountedApi {
  /** The path prefix that the API serves, such as `/v2`. */
  readonly prefix: string;
  /** Returns the token from a request without a bearer token, if the API's clients send it another way. */
  tokenOf(headers: Headers): string | undefined;
  /** Returns the permissions that a request needs. All are required. `method` is lowercase. */
  attributesOf(method: string, path: string): readonly Attributes[];
  /** Wraps authentication, authorization and `serve`, to format errors the way that the API's clients expect. */
  wrap(context: RequestContext, next: Handler): Promise<Response>;
  /** `sendAsDelegate` adds this group to the caller, so admission and the audit log still see the caller's name. */
  readonly delegateGroup?: string;
  serve(request: Request, context: MountedApiContext): Promise<Response>;
}

/** `objects`, `storage` and `requestKubelet` bypass authorization, so `attributesOf` must cover whatever they reveal. */
export interface MountedApiContext {
  readonly world: World;
  readonly sendAsCaller: SendAsCaller;
  readonly sendAsDelegate: SendAsCaller;
  /** Returns whether the caller has a further permission. */
  readonly isAllowed: (attributes: Attributes) => Promise<boolean>;
  readonly objects: Pick<CachedObjects, "get" | "list">;
  /** For a feature's own records, under `/kubun/`. */
  readonly storage: Pick<Storage, "range">;
  /** Sends a GET request. Rejects if the kubelet cannot be reached. */
  readonly requestKubelet: (nodeName: string, path: string, signal: AbortSignal) => Promise<Response>;
}
