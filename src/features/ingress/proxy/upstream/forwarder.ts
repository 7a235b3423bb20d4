/** Forwards a request to an endpoint after it has passed its route's filters. */
import { keyOf } from "#api/index.ts";
import { type Cancel, SharedSlots, type World } from "#lib/base/index.ts";
import type { BodyEvents, BodyWriter, RequestHead, UpstreamServer, ServerStream } from "#lib/http/index.ts";
import type { Backend } from "#node/proxy/index.ts";
import type { Mirror, RouteBackend, HeaderChange, WeightedBackend } from "../../api/routing/index.ts";
import { ProxyExchange, RetryBudget, type Upstream } from "../exchange.ts";
import { applyHeaderChanges, chooseBackend, rewriteRequest } from "../filters/filters.ts";
import type { ReferencedData } from "../filters/referenced-data.ts";
import { errorReply, sendLocalReply } from "../local-replies.ts";
import { expandRequestTemplate, type ProxyRequest } from "../request/request.ts";
import type { ServiceTrafficMeter } from "../telemetry/service-traffic-meter.ts";
import type { RecentFailures } from "../telemetry/recent-failures.ts";
import type { RecordedStream } from "../telemetry/recorded-stream.ts";
import { affinityCookieFor, endpointFromAffinityCookie, shouldRouteToCanary } from "./affinity.ts";
import { type EndpointSources, ServiceEndpoints } from "./endpoints.ts";
import { ProxyRequestQueue } from "./proxy-request-queue.ts";
import { chooseEndpoint, chooseEndpointByHash, hashToFraction } from "./load-balancer.ts";
import { mirroredRequestsMax, startMirrorRequest, teeToMirrors } from "./mirror.ts";
import { UpstreamHosts } from "./upstream-hosts.ts";

export interface ForwarderOptions extends EndpointSources {
  readonly world: World;
  readonly upstream: Upstream;
  /** If absent, ServiceTraffic is ignored: requests are not counted or held, and canary pods get no fixed share. */
  readonly measured?: ServiceTrafficMeter | undefined;
  readonly data: ReferencedData;
  readonly failures: RecentFailures;
}

/** The forwarder writes the chosen Service and endpoint to `record`. */
export interface Downstream {
  readonly stream: ServerStream;
  readonly record: Partial<Pick<RecordedStream, "endpoint" | "measured">>;
}

/** For routes that set no timeout. */
const responseTimeoutMsDefault = 300_000;
/** Endpoint changes are batched for this long. */
const removedCheckMs = 500;
/** Probe interval for a removed endpoint that still has requests in flight. */
const removedRecheckMs = 2_000;

/** Pods without a readiness probe refuse connections briefly whenever they start. */
const unreachableGraceMs = 10_000;

export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #endpoints: ServiceEndpoints;
  readonly #hosts: UpstreamHosts;
  readonly #held: ProxyRequestQueue;
  readonly #retryBudget = new RetryBudget();
  readonly #mirrorSlots = new SharedSlots(mirroredRequestsMax);
  /** The exchanges with endpoints on other nodes. */
  readonly #remote = new Map<ProxyExchange, RouteBackend>();
  #unsubscribe: readonly (() => void)[] = [];
  #cancelCheck: Cancel | undefined;

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#endpoints = new ServiceEndpoints(options);
    this.#hosts = new UpstreamHosts(options.world.clock);
    this.#held = new ProxyRequestQueue(options.world.clock);
  }

  start(): void {
    const { measured } = this.#options;
    this.#unsubscribe = [
      ...this.#endpoints.follow((service) => {
        this.#held.check(service);
        this.#checkRemovedSoon();
      }),
      ...(measured ? [measured.traffic.subscribe(({ object }) => this.#held.check(keyOf(object)))] : []),
    ];
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    this.#cancelCheck?.();
    // No one would report that an ejected node is back.
    this.#endpoints.setEjectedNodes(new Set());
  }

  /** Stops using the endpoints on these nodes, and moves the requests that can safely be sent again. */
  setEjectedNodes(names: ReadonlySet<string>): void {
    this.#endpoints.setEjectedNodes(names);
    for (const [exchange, backend] of [...this.#remote]) exchange.retryIfAwaiting(this.#endpoints.of(backend).ejected);
  }

  /**
   * Picks the Service and forwards the request, holding it while the Service scales from zero. Throws MatchBudgetError.
   */
  dispatch(request: ProxyRequest, downstream: Downstream): BodyEvents {
    const { measured } = this.#options;
    const { stream, record } = downstream;
    const backend = this.#chooseBackend(request);
    if (backend === undefined || backend.isInvalid) {
      return sendLocalReply(stream, errorReply(request.head, 500, "The route has no valid backend."));
    }
    const head = rewriteRequest(request);
    if (head === undefined)
      return sendLocalReply(stream, errorReply(request.head, 400, "The rewritten path would escape its directory."));
    const resume = (): BodyEvents => this.#forward(request, { head, backend }, downstream);
    const { service } = this.#endpoints.of(backend);
    if (request.isSubrequest || !measured?.begin(service)) return resume();
    record.measured = service;
    const isServable = (): boolean => this.#endpoints.of(backend).all.length > 0 || !measured.holdsRequests(service);
    return (isServable() ? undefined : this.#held.hold({ service, isServable, resume })) ?? resume();
  }

  /** Sends `request` to a Service without a body, bypassing its route's filters. */
  send(request: ProxyRequest, backend: RouteBackend, stream: ServerStream): BodyEvents {
    const plain = { ...request, route: { ...request.route, filters: undefined, isPassthrough: false } };
    return this.#forward(plain, { head: request.head, backend: { ...backend, weight: 1 } }, { stream, record: {} });
  }

  #chooseBackend({ route: { backends, canary, filters }, head }: ProxyRequest): WeightedBackend | undefined {
    const random = (): number => this.#options.world.random.float();
    if (canary === undefined) return chooseBackend(backends, random);
    const { affinity } = filters ?? {};
    const bound =
      affinity &&
      [...backends, canary.backend].find((each) =>
        endpointFromAffinityCookie(this.#endpoints.of(each).all, affinity, head),
      );
    const isServable = this.#endpoints.of(canary.backend).all.length > 0;
    return (
      bound ??
      (isServable && shouldRouteToCanary(canary, head, random) ? canary.backend : chooseBackend(backends, random))
    );
  }

  #forward(
    request: ProxyRequest,
    { head: rewritten, backend }: { readonly head: RequestHead; readonly backend: WeightedBackend },
    { stream, record }: Downstream,
  ): BodyEvents {
    const { world, upstream, failures } = this.#options;
    const { filters = {}, owner } = request.route;
    const { timeouts, affinity, bodyBytesMax = Infinity } = filters;
    const server = this.#serverOf(backend, request);
    if (server === undefined)
      return sendLocalReply(stream, errorReply(request.head, 503, "The route's TLS settings are invalid."));
    const secretHeaders = filters.requestHeadersFrom && this.#options.data.requestHeaders(filters.requestHeadersFrom);
    // The Secret may have changed during an auth subrequest.
    if (filters.requestHeadersFrom && !secretHeaders)
      return sendLocalReply(stream, errorReply(request.head, 503, "The route's header settings are invalid."));
    const common = withHeaderChange(withHeaderChange(rewritten, filters.requestHeaders), secretHeaders);
    const head = withHeaderChange(common, backend.requestHeaders);
    const subject = (): string => `The Service ${backend.namespace}/${backend.service} of the ${owner}`;
    const exchange = new ProxyExchange(head, stream, {
      world,
      upstream,
      server,
      retryBudget: this.#retryBudget,
      responseTimeoutMs: timeouts?.responseMs ?? responseTimeoutMsDefault,
      readIdleMs: timeouts?.readIdleMs,
      sendIdleMs: timeouts?.sendIdleMs,
      bodyBytesMax,
      selectEndpoint: (refused) => this.#selectEndpoint(backend, request, refused),
      noEndpointMessage: this.#endpoints.of(backend).fault,
      onAttemptStart: (endpoint, started) => {
        if (!endpoint.local) this.#remote.set(started, backend);
        record.endpoint = endpoint;
        this.#hosts.startRequest(endpoint, backend);
      },
      onConnectFailure: (endpoint) => this.#hosts.markUnhealthy(endpoint),
      onUnreachable: ({ port }) =>
        failures.note(owner, subject(), {
          predicate: `receives no requests: its pods do not accept connections on port ${port}`,
          remedy: `Set the Service's targetPort (in Compose, x-kubun.port) to the application's port, and make the application listen on 0.0.0.0, not 127.0.0.1.`,
          graceMs: unreachableGraceMs,
        }),
      onHandshakeFailure: ({ message }) =>
        failures.note(request.route.owner, subject(), {
          predicate: `receives no requests: ${message}`,
          remedy: "Fix its certificate, or the route's TLS settings.",
        }),
      filterResponseHeaders: (headers) => {
        if (!failures.isEmpty) failures.end(subject());
        const changed = applyHeaderChanges(
          applyHeaderChanges(headers, backend.responseHeaders),
          filters.responseHeaders,
        );
        return affinity
          ? [...changed, ...affinityCookieFor(record.endpoint!, affinity, request, world.clock.now())]
          : changed;
      },
      onAttemptEnd: (endpoint, ended) => {
        if (!endpoint.local) this.#remote.delete(ended);
        this.#hosts.endRequest(endpoint);
      },
      sendLocalReply: (status, message) => void sendLocalReply(stream, errorReply(request.head, status, message)),
    });
    const copies = filters.mirrors ? this.#mirror(filters.mirrors, request, common) : [];
    return copies.length === 0 ? exchange : teeToMirrors(exchange, copies);
  }

  /** Returns the connection settings for the endpoints, or undefined if a required certificate is invalid. */
  #serverOf(backend: RouteBackend, { route }: ProxyRequest): Omit<UpstreamServer, "address" | "port"> | undefined {
    const connectTimeoutMs = route.filters?.timeouts?.connectMs;
    if (route.isPassthrough) return { protocol: "tcp", connectTimeoutMs };
    const protocol = backend.isHttp2 || this.#endpoints.of(backend).isHttp2 ? "h2" : "http/1.1";
    if (backend.tls === undefined) return { protocol, connectTimeoutMs };
    const { data } = this.#options;
    const { serverName, names, authorities, clientCertificate } = backend.tls;
    const certificate = clientCertificate && ({ ...clientCertificate, use: "certificate" } as const);
    const context = data.tlsContext(certificate && data.isUsable(certificate) ? certificate : undefined, authorities);
    return context && { protocol, connectTimeoutMs, tls: { context, serverName, names } };
  }

  #mirror(mirrors: readonly Mirror[], request: ProxyRequest, head: RequestHead): readonly BodyWriter[] {
    const { world, upstream } = this.#options;
    if (head.upgrade !== undefined) return [];
    const shared = { world, upstream, slots: this.#mirrorSlots, namespace: request.route.namespace };
    return mirrors.flatMap((mirror) => {
      if (mirror.isInvalid || world.random.float() >= mirror.fraction) return [];
      const endpoint = this.#selectEndpoint(mirror, request, []);
      const server = this.#serverOf(mirror, request);
      if (!endpoint || !server) return [];
      return startMirrorRequest(head, { ...shared, server: { ...endpoint, ...server } }) ?? [];
    });
  }

  /** Skips the endpoints in `refused`, which this request already failed to connect to. */
  #selectEndpoint(backend: RouteBackend, request: ProxyRequest, refused: readonly Backend[]): Backend | undefined {
    const { world, measured } = this.#options;
    const { service, all, hasAffinity } = this.#endpoints.of(backend);
    const { affinity, hashKey } = request.route.filters ?? {};
    const others = refused.length === 0 ? all : all.filter((each) => !refused.includes(each));
    const usable = this.#hosts.preferHealthy(others);
    const bound = affinity && endpointFromAffinityCookie(usable, affinity, request.head);
    if (bound) return bound;
    const key = hashKey ? expandRequestTemplate(hashKey, request) : hasAffinity ? request.client.address : undefined;
    const draw = (): number => (key === undefined ? world.random.float() : hashToFraction(key));
    const candidates = measured?.ofOneVersion(service, usable, draw) ?? usable;
    if (key !== undefined) return chooseEndpointByHash(candidates, key);
    const load = (each: Backend): number => this.#hosts.activeRequestsOf(each);
    return chooseEndpoint(candidates, { load, random: () => world.random.float() });
  }

  /**
   * A removed endpoint may finish its exchanges. If the endpoint is unreachable, its exchanges are retried or failed
   * immediately. An endpoint becomes unreachable when its node dies, or when its pod exits and the packet that closes
   * the connection is lost with the pod's network device.
   */
  #checkRemovedSoon(delayMs = removedCheckMs): void {
    const { world, upstream } = this.#options;
    this.#cancelCheck ??= world.clock.after(delayMs, () => {
      this.#cancelCheck = undefined;
      for (const { endpoint, backend } of this.#hosts.active()) {
        const { all, ejected } = this.#endpoints.of(backend);
        const isSame = ({ address, port }: Backend) => address === endpoint.address && port === endpoint.port;
        if (all.some(isSame) || ejected.some(isSame)) continue;
        void upstream.closeIfUnreachable(endpoint);
        this.#checkRemovedSoon(removedRecheckMs);
      }
    });
  }
}

const withHeaderChange = (head: RequestHead, change: HeaderChange | undefined): RequestHead =>
  change ? { ...head, headers: applyHeaderChanges(head.headers, change) } : head;
