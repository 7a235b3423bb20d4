/** The middleware chain that every request passes through, outermost first. */
import {
  acceptsInProcessObjects,
  ApiError,
  badRequest,
  internalError,
  tooManyRequests,
  unauthorized,
} from "#api/index.ts";
import { delegationHeader, revokedReason } from "#api/kubun/index.ts";
import type { Logger, World } from "#lib/base/index.ts";
import type { AuditMiddleware } from "./audit/middleware.ts";
import type { AuditRecord } from "./audit/record.ts";
import { certificateState, type ClientCertificateCheck, type UserCertificates } from "./authn/client-certificates.ts";
import type { Delegations } from "./authn/delegation.ts";
import { impersonate } from "./authn/impersonation.ts";
import { authenticate, type Authenticators, isAnonymousPath } from "./authn/index.ts";
import { authenticatedRequestOf, type CredentialQuarantine } from "./authn/quarantine.ts";
import { workerNameOf } from "./authn/worker-group.ts";
import { accessDeniedError, requiredAttributes } from "./authz/attributes.ts";
import type { Authorizer, AuthorizationDecision } from "./authz/authorizer.ts";
import { anonymousUser, type Handler, type MountedApi, prefetchBody, type RequestContext } from "./context.ts";
import { flowUserOf } from "./flow-control/classify.ts";
import type { FlowControl, Seat } from "./flow-control/flow-control.ts";
import { gzip, gzipStream } from "./gzip.ts";
import { statusResponse } from "./handlers/response/responses.ts";
import { batchSize, isBatch } from "./handlers/write/batch.ts";
import type { ApiServerLimits } from "./limits.ts";
import type { ApiServerMetrics } from "./metrics.ts";
import { connectionOf } from "./remote-address.ts";
import {
  isLongRunning,
  parseBooleanParam,
  requestInfo,
  type RequestInfo,
  type ResourceRequestInfo,
} from "./request-info.ts";
import { createRequestTimeout, type RequestTimeout, requestedTimeoutMs } from "./request-timeout.ts";
import { serveWebAssets, type WebAssetRoutes } from "./web-assets.ts";

export type Middleware = (context: RequestContext, next: Handler) => Promise<Response>;

export interface HandlerChainOptions {
  readonly world: World;
  readonly limits: ApiServerLimits;
  readonly metrics: ApiServerMetrics;
  readonly audit: AuditMiddleware;
  readonly webAssets: WebAssetRoutes;
  readonly mountedApis: readonly MountedApi[];
  readonly credentials: Authenticators;
  readonly isAccepted: ClientCertificateCheck;
  readonly userCertificates: UserCertificates | undefined;
  readonly authorizer: Authorizer;
  readonly delegations: Delegations;
  readonly quarantine: CredentialQuarantine;
  readonly flowControl: FlowControl;
  /** Returns the resource's object count, because long lists take several seats. */
  readonly countOf: (info: ResourceRequestInfo) => number;
  /** Returns false once the server is closing. */
  readonly isOpen: () => boolean;
}

export function buildHandlerChain(options: HandlerChainOptions): readonly Middleware[] {
  return [
    setHeaders,
    answerErrors(options.world.log, options.metrics),
    countRequest(options.world, options.metrics),
    serveWebAssets(options.webAssets),
    findMountedApi(options.mountedApis),
    options.audit.auditResponse,
    refuseWhenClosing(options.isOpen),
    readRequestInfo,
    limitTime(createRequestTimeout(options.world.clock, options.limits), options.metrics),
    authenticateRequest(options),
    options.audit.auditRequest,
    impersonateUser(options),
    applyQuarantine(options.quarantine),
    limitUnauthenticatedBody(options.limits),
    takeSeat(options),
    limitRequestsPerTurn,
    compressLarge(options.limits),
    authorizeRequest(options.authorizer),
  ];
}

/** Returns the middlewares for an item of a batch. The batch itself has passed authentication and flow control. */
export function batchItemChain({
  world,
  metrics,
  audit,
  authorizer,
  quarantine,
}: HandlerChainOptions): readonly Middleware[] {
  return [
    answerErrors(world.log, metrics),
    countRequest(world, metrics),
    audit.auditResponse,
    audit.auditRequest,
    applyQuarantine(quarantine),
    authorizeRequest(authorizer),
  ];
}

/** Returns the middlewares for a request whose client certificate is not valid. */
export function invalidCertificateChain({ world, metrics, audit }: HandlerChainOptions): readonly Middleware[] {
  return [
    setHeaders,
    answerErrors(world.log, metrics),
    countRequest(world, metrics),
    audit.auditResponse,
    readRequestInfo,
  ];
}

export function composeMiddleware(middlewares: readonly Middleware[], handler: Handler): Handler {
  return middlewares.reduceRight<Handler>((next, middleware) => (context) => middleware(context, next), handler);
}

/** Converts errors to Status responses. An error without a Status is logged and becomes InternalError. */
const answerErrors =
  (log: Logger, metrics: ApiServerMetrics): Middleware =>
  async (context, next) => {
    try {
      return await next(context);
    } catch (error) {
      const accept = context.request.headers.get("accept");
      if (error instanceof ApiError) return statusResponse(error, accept);
      metrics.panicked();
      const { method } = context.request;
      log.error("request failed", {
        error,
        method,
        path: context.url.pathname,
        user: context.user.username,
        id: context.id,
      });
      return statusResponse(internalError(error), accept);
    }
  };

const setHeaders: Middleware = async (context, next) => {
  const response = await next(context);
  response.headers.set("audit-id", context.id);
  if (!response.headers.has("cache-control")) response.headers.set("cache-control", "no-cache, private");
  if (context.seat?.schema) response.headers.set("x-kubernetes-pf-flowschema-uid", context.seat.schema);
  if (context.seat?.level) response.headers.set("x-kubernetes-pf-prioritylevel-uid", context.seat.level);
  for (const text of context.warnings) response.headers.append("warning", `299 - ${quoted(text)}`);
  return response;
};

/** Returns a quoted-string (RFC 9110). Replaces characters that a header cannot have. */
function quoted(text: string): string {
  return `"${text.replace(/[\u0000-\u001f\u007f-\uffff]/g, "?").replace(/["\\]/g, "\\$&")}"`;
}

/** Compresses large responses, and watches that begin with all objects, for clients that accept gzip. */
const compressLarge =
  (limits: ApiServerLimits): Middleware =>
  async (context, next) => {
    const response = await next(context);
    const isLarge = Number(response.headers.get("content-length") ?? "0") >= limits.gzipBytesMin;
    const isReady =
      !(isLarge || isWatchList(context, response)) ||
      response.headers.has("content-encoding") ||
      context.isProxied ||
      context.mountedApi !== undefined;
    if (isReady || !acceptsGzip(context.request.headers.get("accept-encoding"))) return response;
    const headers = new Headers(response.headers);
    headers.set("content-encoding", "gzip");
    headers.append("vary", "Accept-Encoding");
    if (!isLarge) return new Response(gzipStream(response.body!), { headers });
    const plain = await response.bytes();
    const body = await gzip(plain);
    if (body === undefined) return new Response(plain, response);
    headers.set("content-length", String(body.length));
    return new Response(body, { status: response.status, headers });
  };

/** WebSocket events are split out of the response body, so those responses must not be compressed. */
const isWatchList = ({ info, url, isUpgradable }: RequestContext, { status, headers }: Response): boolean =>
  info?.verb === "watch" &&
  !isUpgradable &&
  status === 200 &&
  !headers.has("content-length") &&
  parseBooleanParam(url.searchParams.get("sendInitialEvents"));

function acceptsGzip(header: string | null): boolean {
  return (header ?? "").split(",").some((each) => /^\s*gzip\s*(;\s*q=(?!0(\.0*)?\s*$)|$)/.test(each));
}

const countRequest =
  (world: World, metrics: ApiServerMetrics): Middleware =>
  async (context, next) => {
    const start = world.clock.monotonicMs();
    const done = metrics.requestStarted();
    let code = 500;
    try {
      const response = await next(context);
      code = response.status;
      return response;
    } catch (error) {
      if (error instanceof ApiError) code = error.code;
      throw error;
    } finally {
      done(context.info, code, world.clock.monotonicMs() - start);
    }
  };

const refuseWhenClosing =
  (isOpen: () => boolean): Middleware =>
  (context, next) => {
    // Health checks still work: they report that the server is shutting down.
    if (!isOpen() && !isProbe(context.url.pathname)) throw tooManyRequests("the server is shutting down", 1);
    return next(context);
  };

const isProbe = (path: string): boolean => /^\/(healthz|livez|readyz)/.test(path);

const limitTime =
  (limit: RequestTimeout, metrics: ApiServerMetrics): Middleware =>
  async (context, next) => {
    if (isLongRunning(context.info)) return next(context);
    const { promise, reject } = Promise.withResolvers<never>();
    const onTimeout = (error: ApiError): void => {
      metrics.terminated(504);
      reject(error);
    };
    const cancel = limit(onTimeout, requestedTimeoutMs(context.url));
    // A middleware can throw synchronously, so `next` must be called inside of `try`.
    try {
      return await Promise.race([next(context), promise]);
    } finally {
      cancel();
    }
  };

/**
 * Acquires a flow control seat. Watches release the seat once they have started. Logs, exec and proxy requests release
 * it immediately, because they wait on user processes. A long list or batch takes several seats. It holds them briefly
 * after its response is ready, because writing the response also blocks the thread.
 */
const takeSeat =
  ({ flowControl, countOf, metrics, world: { clock } }: HandlerChainOptions): Middleware =>
  async (context, next) => {
    const { info, user } = context;
    const resource = info.type === "resource" ? info : undefined;
    const width = isBatch(info)
      ? widthOf(batchSize(context))
      : resource?.verb === "list"
        ? widthOf(countOf(resource))
        : 1;
    const flowRequest = {
      user,
      verb: info.verb,
      path: info.path,
      resource: resource && flowOf(resource),
      isUrgent: isLeaseRenewal(context),
    };
    let seat: Seat;
    try {
      const entering = flowControl.enter(flowRequest, width);
      seat = entering instanceof Promise ? await entering : entering;
    } catch (error) {
      metrics.terminated(429);
      throw error;
    }
    context.seat = seat;
    if (isLongRunning(info) && resource?.verb !== "watch") seat.leave();
    try {
      return await next(context);
    } finally {
      const leave = () => seat.leave();
      if (context.work !== undefined) void context.work.then(leave);
      else if (width === 1) leave();
      else clock.after(width * writingMsPerSeat, leave);
    }
  };

/**
 * Spreads requests that arrive together over several event loop turns. Health checks and in-process clients never wait.
 */
const limitRequestsPerTurn: Middleware = (context, next) => {
  const { info, user, request, eventLoop } = context;
  if (info.type !== "resource" || acceptsInProcessObjects(request)) return next(context);
  const requestClass = isLeaseRenewal(context) ? "urgent" : isNodeWatch(context) ? "light" : "normal";
  const waiting = eventLoop.begin(flowUserOf(user), requestClass);
  return waiting === undefined ? next(context) : waiting.then(() => next(context));
};

/**
 * Lease renewals are urgent, because overload must slow down pods, not make nodes appear dead. After a failed update, a
 * kubelet reads its Lease first.
 */
const isLeaseRenewal = ({ info, user }: RequestContext): boolean =>
  info.type === "resource" &&
  info.resource === "leases" &&
  (info.verb === "update" || info.verb === "get") &&
  user.groups.includes("system:nodes");

/**
 * Starting a watch costs little more than rejecting it, because a large start yields by itself. If the watches of
 * reconnecting nodes overflowed the queues, the server would spend its time on their retries.
 */
const isNodeWatch = ({ info, user: { groups } }: RequestContext): boolean =>
  info.verb === "watch" && (groups.includes("system:nodes") || workerNameOf(groups) !== undefined);

const objectsPerSeat = 100;
const widthMax = 10;
const writingMsPerSeat = 4;

const widthOf = (objects: number): number => Math.min(Math.max(Math.ceil(objects / objectsPerSeat), 1), widthMax);

function flowOf({ group, resource, subresource, namespace }: Extract<RequestInfo, { type: "resource" }>) {
  return { group, resource: subresource === "" ? resource : `${resource}/${subresource}`, namespace };
}

const findMountedApi =
  (apis: readonly MountedApi[]): Middleware =>
  (context, next) => {
    const { pathname } = context.url;
    const api = apis.find(({ prefix }) => pathname.startsWith(prefix) && (pathname[prefix.length] ?? "/") === "/");
    if (api === undefined) return next(context);
    context.mountedApi = api;
    return api.wrap(context, next);
  };

const readRequestInfo: Middleware = (context, next) => {
  const info = requestInfo(context.request.method, context.url);
  if (info === undefined) throw badRequest("the path of the request is not valid");
  context.info = context.mountedApi && info.type === "path" ? { ...info, isMounted: true } : info;
  return next(context);
};

const authenticateRequest =
  ({ metrics, credentials, isAccepted, userCertificates }: HandlerChainOptions): Middleware =>
  async (context, next) => {
    const user = authenticate(credentials, context);
    context.user = user instanceof Promise ? await user : user;
    const { connectionUser, nowMs } = context;
    const state = connectionUser ? certificateState(connectionUser, userCertificates, nowMs) : "valid";
    if (state !== "valid") {
      // A client presents its renewed certificate only on a new connection.
      connectionOf(context.request)?.shutDown();
      throw unauthorized(state === "expired" ? "the client certificate has expired" : revokedReason);
    }
    const nodeKeyCheck = connectionUser && isAccepted(connectionUser, context.request);
    if (nodeKeyCheck !== undefined && !(await nodeKeyCheck)) throw unauthorized(revokedReason);
    const certificate = connectionUser?.certificate;
    if (certificate !== undefined) {
      metrics.certificateSeconds.add((certificate.notAfterMs - nowMs) / 1000);
      if (nodeKeyCheck === undefined) userCertificates?.noteUse(certificate, nowMs);
    }
    if (context.user !== anonymousUser) connectionOf(context.request)?.trust();
    return next(context);
  };

/**
 * Applies the small body limit for unauthenticated requests. On paths that are open to anonymous clients, the handler
 * reads the credentials from the body, so there the limit applies to every caller. The body is read before flow
 * control, so that a slow sender cannot hold a seat.
 */
const limitUnauthenticatedBody =
  ({ unauthenticatedBodyBytesMax }: ApiServerLimits): Middleware =>
  (context, next) => {
    const isOpen = context.info.type === "path" && isAnonymousPath(context.info.path.replace(/(?<!\/)\/+$/, ""));
    if (isOpen || context.user === anonymousUser) context.bodyBytesMax = unauthenticatedBodyBytesMax;
    return isOpen ? prefetchBody(context).then(() => next(context)) : next(context);
  };

const impersonateUser =
  ({ authorizer, delegations }: HandlerChainOptions): Middleware =>
  async (context, next) => {
    const { headers } = context.request;
    const user = headers.has(delegationHeader)
      ? delegations.assume(context)
      : impersonate(headers, context.user, authorizer);
    context.user = user instanceof Promise ? await user : user;
    return next(context);
  };

const applyQuarantine =
  (quarantine: CredentialQuarantine): Middleware =>
  (context, next) => {
    if (quarantine.isActive) quarantine.admit(authenticatedRequestOf(context));
    return next(context);
  };

const authorizeRequest =
  (authorizer: Authorizer): Middleware =>
  async (context, next) => {
    const { info, url, mountedApi } = context;
    for (const attributes of mountedApi?.attributesOf(info.verb, info.path) ?? requiredAttributes(info, url)) {
      const deciding = authorizer.authorize(context.user, attributes);
      const decision = deciding instanceof Promise ? await deciding : deciding;
      if (context.audit !== undefined) noteDecision(context.audit, decision);
      if (decision.allowed) continue;
      // Clients retry a 500, but give up on a 403. The cause is only logged, because it contains an address.
      if (decision.error !== undefined) throw internalError(new Error("an authorization webhook failed"));
      throw accessDeniedError(context.user, attributes, decision.reason);
    }
    return next(context);
  };

/** A request may need several decisions. The last one is recorded. */
function noteDecision({ annotations }: AuditRecord, { allowed, reason }: AuthorizationDecision): void {
  annotations["authorization.k8s.io/decision"] = allowed ? "allow" : "forbid";
  annotations["authorization.k8s.io/reason"] = reason;
}
