/** Applies a route's request filters in nginx's order. Any filter may answer the request instead of the backend. */
import type { Clock } from "#lib/base/index.ts";
import type { BodyEvents, GzipEncoder, ServerStream } from "#lib/http/index.ts";
import {
  type DataReference,
  type ProxySettings,
  routeDataReferencesOf,
  type Route,
  MatchBudgetError,
} from "../../api/routing/index.ts";
import { checkClientCertificate } from "../listener/client-certificates.ts";
import {
  maintenanceReply,
  errorReply,
  type LocalReply,
  redirectTo,
  redirectToTls,
  sendLocalReply,
  bodyTooLargeMessage,
  matchTooLongMessage,
} from "../local-replies.ts";
import { headerOf, type ProxyRequest, schemeOf } from "../request/request.ts";
import type { Downstream, Forwarder } from "../upstream/forwarder.ts";
import { WaitingRequest } from "../upstream/waiting-request.ts";
import {
  AccessControl,
  type AccessControlOptions,
  type RouteAccessDecision,
  headersAfterAuth,
  isAccessDenied,
} from "./access-control.ts";
import { isPreflight } from "./cors.ts";
import { patternRedirectReply, redirectReply } from "./filters.ts";
import type { ReferencedData } from "./referenced-data.ts";
import { RequestLimiter } from "./request-limits.ts";
import { FilteredStream } from "./response-filters.ts";

export interface RequestFiltersOptions extends Pick<AccessControlOptions, "ask" | "hashes"> {
  readonly createGzipEncoder: () => GzipEncoder;
  readonly clock: Clock;
  readonly data: ReferencedData;
  readonly forwarder: Pick<Forwarder, "dispatch">;
  readonly settings: () => ProxySettings;
}

/** The record calls `onFinish` when the request ends. */
export interface FilteredDownstream extends Downstream {
  readonly record: Downstream["record"] & { onFinish?: (() => void) | undefined };
}

const notServed = 'This route cannot be served as configured. Its owner can run "agent status" to see why.';

const noLoginService =
  'This route needs a login, but the cluster has no login service. "agent status" says what to do.';

export class RequestFilters {
  readonly #options: RequestFiltersOptions;
  readonly #access: AccessControl;
  readonly #limiter: RequestLimiter;
  readonly #references = new WeakMap<Route, readonly DataReference[]>();

  constructor(options: RequestFiltersOptions) {
    this.#options = options;
    this.#access = new AccessControl(options);
    this.#limiter = new RequestLimiter(options.clock);
  }

  handle(request: ProxyRequest, { stream: plain, record }: FilteredDownstream): BodyEvents {
    const stream = this.#filterResponse(request, plain);
    return answering(request, stream, () => {
      const checked = this.#refusalOf(request) ?? this.#checkCertificate(request);
      if ("status" in checked) return sendLocalReply(stream, checked);
      const reply = localReplyOf(checked) ?? this.#limit(checked, record);
      return reply ? sendLocalReply(stream, reply) : this.#checkAccess(checked, { stream, record });
    });
  }

  #filterResponse(request: ProxyRequest, stream: ServerStream): ServerStream {
    const { filters = {}, isPassthrough } = request.route;
    const settings = this.#options.settings();
    const hsts = request.client.isSecure ? (filters.hsts ?? settings.hsts) : undefined;
    const compresses = filters.compresses ?? settings.compresses;
    const { cors, replacements, responseHeadersFrom, access } = filters;
    const asksService = access?.forwardAuth ?? access?.needsGlobalAuth;
    const hasAny = hsts || compresses || cors || replacements || responseHeadersFrom || asksService;
    if (!hasAny || isPassthrough) return stream;
    const extraHeaders = responseHeadersFrom && this.#options.data.headers(responseHeadersFrom);
    return new FilteredStream(stream, request, {
      hsts,
      createEncoder: compresses ? this.#options.createGzipEncoder : undefined,
      extraHeaders,
    });
  }

  /**
   * The client is not told why the route is refused. The route's owner sees the reason in `agent status` and in an
   * Event.
   */
  #refusalOf({ route, head, client }: ProxyRequest): LocalReply | undefined {
    if (!this.#references.has(route)) this.#references.set(route, routeDataReferencesOf(route));
    if (route.isRefused || !this.#references.get(route)!.every((each) => this.#options.data.isUsable(each))) {
      return errorReply(head, 503, notServed);
    }
    if (route.filters?.access?.needsGlobalAuth && !this.#options.settings().globalAuth)
      return errorReply(head, 503, noLoginService);
    if (route.needsTls && !client.isSecure) return redirectToTls(head);
    const isMisdirected = (route.isPassthrough ?? false) !== (head.method === "CONNECT");
    return isMisdirected ? errorReply(head, 421, "This host requires a separate TLS connection.") : undefined;
  }

  #checkCertificate(request: ProxyRequest): ProxyRequest | LocalReply {
    const wanted = request.route.filters?.clientCertificates;
    if (wanted === undefined) return request;
    const { data, clock } = this.#options;
    if (data.tlsContext(undefined, wanted.authorities) === undefined) return errorReply(request.head, 503, notServed);
    const authority = data.identityOf(wanted.authorities);
    const result = checkClientCertificate(request, wanted, { authority, nowMs: clock.now() });
    return "status" in result
      ? result
      : { ...request, head: { ...request.head, headers: [...request.head.headers, ...result] } };
  }

  #limit(request: ProxyRequest, record: FilteredDownstream["record"]): LocalReply | undefined {
    const limits = request.route.filters?.limits;
    const admission = limits === undefined || request.isSubrequest || this.#limiter.admit(request, limits);
    if (typeof admission === "function") record.onFinish = admission;
    return admission ? undefined : errorReply(request.head, limits!.status, "This address has sent too many requests.");
  }

  #checkAccess(request: ProxyRequest, downstream: Downstream): BodyEvents {
    const { forwarder, settings } = this.#options;
    const own = request.route.filters?.access;
    if (own === undefined) return forwarder.dispatch(request, downstream);
    const access = own.needsGlobalAuth ? { ...own, forwardAuth: settings().globalAuth } : own;
    const { stream } = downstream;
    const proceed = (decision: RouteAccessDecision): BodyEvents => {
      if (isAccessDenied(decision)) return sendLocalReply(stream, decision);
      if (stream instanceof FilteredStream) stream.cookies = decision.cookies;
      const headers = headersAfterAuth(request.head.headers, access, decision);
      return forwarder.dispatch(
        headers === request.head.headers ? request : { ...request, head: { ...request.head, headers } },
        downstream,
      );
    };
    let gone: AbortController | undefined;
    const decision = this.#access.decide(request, access, () => (gone ??= new AbortController()).signal);
    if (!(decision instanceof Promise)) return proceed(decision);
    const waiting = new WaitingRequest();
    waiting.onGone = () => (gone ??= new AbortController()).abort();
    void decision.then((made) => waiting.resume(() => answering(request, stream, () => proceed(made))));
    return waiting;
  }
}

function answering({ head }: ProxyRequest, stream: ServerStream, handle: () => BodyEvents): BodyEvents {
  try {
    return handle();
  } catch (error) {
    if (error instanceof MatchBudgetError) return sendLocalReply(stream, errorReply(head, 400, matchTooLongMessage));
    throw error;
  }
}

function localReplyOf(request: ProxyRequest): LocalReply | undefined {
  const { head, client, path } = request;
  const { maintenance, bodyBytesMax, cors, appRoot, redirect: to, patternRedirect } = request.route.filters ?? {};
  if (maintenance !== undefined) return maintenanceReply(head, maintenance);
  if (bodyBytesMax !== undefined && Number(headerOf(head.headers, "content-length") ?? 0) > bodyBytesMax) {
    return errorReply(head, 413, bodyTooLargeMessage(bodyBytesMax));
  }
  if (appRoot !== undefined && path === "/")
    return redirectTo(302, `${schemeOf(client)}://${head.authority}${appRoot}`);
  if (cors && isPreflight(cors, head)) return { status: 204, headers: [], body: "" };
  return to ? redirectReply(request, to) : patternRedirect && patternRedirectReply(request, patternRedirect);
}
