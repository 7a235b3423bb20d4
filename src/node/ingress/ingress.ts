/**
 * The HTTP proxy of one node: routes of all Ingresses, endpoints of their Services, and what happens to a request. The
 * tables change between two requests; exchanges that run are not affected.
 */
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Informer } from "#api/client/index.ts";
import {
  type Mirror,
  probeHost,
  type Route,
  type RouteBackend,
  type RouteCertificate,
  RouteTable,
  type RoutingInformers,
  RoutingSource,
  TooMuchWorkError,
} from "#api/routing/index.ts";
import { keyOf } from "#api/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import type { BodyEvents, BodyWriter, Header, OnRequest, RequestHead, ServerStream } from "#lib/http/index.ts";
import { type Backend, endpointsOfPort, portOf, serviceOf } from "#node/proxy/index.ts";
import { answerChallenge } from "./acme-answers.ts";
import { chooseEndpoint, chooseForClient, fractionOf } from "./load-balancer.ts";
import { Exchange, type Upstream } from "./exchange.ts";
import { changeHeaders, chooseBackend, redirect, rewrite } from "./filters.ts";
import { HeldRequests } from "./held-requests.ts";
import type { MeasuredServices } from "./measured-services.ts";
import { IngressMetrics } from "./metrics.ts";
import { startCopy, withCopies } from "./mirror.ts";
import { failure, type LocalReply, notFound, probeReply, redirectToTls, tooLarge } from "./local-replies.ts";
import { RecordedStream, type Recording, type RequestRecord } from "./recorded-stream.ts";
import { hostOf, pathOf } from "./request-target.ts";
import { UpstreamHosts } from "./upstream-hosts.ts";

export interface IngressOptions extends RoutingInformers {
  /** Returns the answer for the probe of the node, which asks from this address. */
  readonly proofForProbe?: (clientAddress: string) => string;
  readonly world: World;
  readonly nodeName: string;
  readonly endpointSlices: Informer<EndpointSlice>;
  /** Ingresses are served on these ports. Gateways can use them, too. */
  readonly ports: readonly number[];
  readonly userOfPort: (port: number) => string | undefined;
  /** The proxy reports the ports that Gateways need, and whether there are Ingresses, and again when they change. */
  readonly onPorts: (ports: ReadonlyMap<number, GatewayPort>, hasIngresses: boolean) => void;
  readonly upstream: Upstream;
  /** The proxy reports the certificates that the routes need, by the port of the node, and again when they change. */
  readonly onCertificates: (certificates: ReadonlyMap<number, readonly RouteCertificate[]>) => void;
  /** Without this, no request is counted or held, and a canary gets no share of its own. */
  readonly measured?: MeasuredServices;
  /** The proxy calls `onRecord` at the end of each request. */
  readonly onRecord?: ((record: RequestRecord) => void) | undefined;
}

export interface GatewayPort {
  /** Clients connect to this port. */
  readonly port: number;
  readonly isSecure: boolean;
}

export interface Client {
  readonly address: string;
  readonly port: number;
  /** The node listens on this port. By default it equals `port`. */
  readonly localPort?: number;
  readonly isSecure: boolean;
}

interface RouteMatch {
  readonly route: Route;
  /** `path` is the path of the request as routes see it. */
  readonly path: string;
}

interface Endpoints {
  /** The key of the Service is `namespace/name`. */
  readonly service: string;
  readonly all: readonly Backend[];
  readonly hasAffinity: boolean;
  readonly isHttp2: boolean;
}

/** These values of `appProtocol` mean HTTP/2. KEP-3726 defines the first, and many charts use the second. */
const http2Protocols: ReadonlySet<string> = new Set(["kubernetes.io/h2c", "grpc"]);
const serviceIndex = "service";
/** This timeout applies to routes that set none. */
const responseTimeoutMsDefault = 300_000;
/** Changes of endpoints are collected for this long. */
const removedCheckMs = 500;
/** A removed endpoint that still has requests is probed this often. */
const removedRecheckMs = 2_000;
/** From this number of routes on, rebuilding the tables may use only `planShare` of the time. */
const manyRoutes = 200;
const planShare = 0.25;
const planPauseMsMax = 500;

export class IngressProxy {
  readonly metrics = new IngressMetrics();
  readonly #options: IngressOptions;
  readonly #source: RoutingSource;
  readonly #recording: Recording;
  readonly #held: HeldRequests;
  /** Each port of the node has its own table. */
  #tables: ReadonlyMap<number, RouteTable> = new Map();
  /** The key names a Service and a port. The map is emptied when a Service or a slice changes. */
  readonly #endpoints = new Map<string, Endpoints>();
  readonly #hosts: UpstreamHosts;
  #unsubscribe: readonly (() => void)[] = [];
  #isPlanned = false;
  #nextPlanAtMs = 0;
  #cancelCheck: Cancel | undefined;

  constructor(options: IngressOptions) {
    this.#options = options;
    this.#source = new RoutingSource(options);
    this.#hosts = new UpstreamHosts(options.world.clock);
    this.#held = new HeldRequests(options.world.clock);
    const onRecord = (record: RequestRecord): void => {
      if (record.measured !== undefined) options.measured?.end(record.measured, record);
      this.metrics.add(record);
      options.onRecord?.(record);
    };
    this.#recording = { clock: options.world.clock, onRecord };
    options.endpointSlices.addIndex(serviceIndex, serviceOf);
  }

  /** Resolves when all routes and endpoints are known. */
  async start(): Promise<void> {
    const { services, endpointSlices, measured } = this.#options;
    const onChange = (keys: readonly string[]): void => {
      this.#endpoints.clear();
      for (const key of keys) this.#held.check(key);
    };
    await Promise.all([this.#source.synced, endpointSlices.synced]);
    this.#unsubscribe = [
      this.#source.subscribe(() => this.#planSoon()),
      services.subscribe(({ object }) => onChange([keyOf(object)])),
      endpointSlices.subscribe(({ object }) => onChange(serviceOf(object))),
      ...(measured ? [measured.traffic.subscribe(({ object }) => this.#held.check(keyOf(object)))] : []),
      endpointSlices.subscribe(() => this.#checkRemovedSoon()),
    ];
    this.#plan();
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    this.#unsubscribe = [];
    this.#cancelCheck?.();
  }

  /** Many changes arrive in one turn of the event loop. While they keep coming, plans take a part of the time only. */
  #planSoon(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    const { clock } = this.#options.world;
    const waitMs = this.#nextPlanAtMs - clock.monotonicMs();
    if (waitMs > 0) clock.after(waitMs, () => this.#plan());
    else queueMicrotask(() => this.#plan());
  }

  #plan(): void {
    this.#isPlanned = false;
    const { world, ports, userOfPort, onCertificates, onPorts } = this.#options;
    if (this.#unsubscribe.length === 0) return;
    const startMs = world.clock.monotonicMs();
    // Certificates are looked at when they are used.
    const { ingresses, gateways } = this.#source.plan({ userOfPort });
    const ofGateways = gateways?.ports ?? new Map<number, never>();
    const all = [...new Set([...ports, ...ofGateways.keys()])].map((port) => {
      const parts = [ports.includes(port) ? ingresses : undefined, ofGateways.get(port)];
      const routes = parts.flatMap((part) => part?.routes ?? []);
      return { port, routes, certificates: parts.flatMap((part) => part?.certificates ?? []) };
    });
    this.#tables = new Map(all.map(({ port, routes }) => [port, new RouteTable(routes)]));
    this.metrics.keep(new Set(all.flatMap(({ routes }) => routes.map(({ owner }) => owner))));
    onCertificates(new Map(all.map(({ port, certificates }) => [port, certificates])));
    onPorts(ofGateways, this.#source.served.length > 0);
    const tookMs = world.clock.monotonicMs() - startMs;
    this.#nextPlanAtMs = all.every(({ routes }) => routes.length < manyRoutes)
      ? 0
      : startMs + Math.min(tookMs / planShare, planPauseMsMax);
  }

  onRequest(client: Client): OnRequest {
    return (head, stream) => {
      if (head.authority === probeHost)
        return sendLocalReply(stream, probeReply(this.#options.proofForProbe?.(client.address) ?? ""));
      const recorded = new RecordedStream(head, client.address, stream, this.#recording);
      recorded.handler = this.#onRequest(client, head, recorded);
      return recorded;
    };
  }

  #onRequest(client: Client, head: RequestHead, stream: RecordedStream): BodyEvents {
    const found = this.#matchRoute(client, head);
    if ("status" in found) return sendLocalReply(stream, found);
    const { route, path } = found;
    stream.owner = route.owner;
    if (route.needsTls && !client.isSecure) return sendLocalReply(stream, redirectToTls(head));
    const to = route.filters?.redirect;
    if (to !== undefined) return sendLocalReply(stream, redirect(head, route, to, { path, ...client }));
    const { bodyBytesMax } = route;
    if (bodyBytesMax !== undefined && announcedBytes(head) > bodyBytesMax) {
      return sendLocalReply(stream, failure(head, 413, tooLarge(bodyBytesMax)));
    }
    return this.#dispatch(client, found, head, stream);
  }

  /** Returns the route of the request, or the local reply if there is none. */
  #matchRoute(client: Client, head: RequestHead): RouteMatch | LocalReply {
    const host = hostOf(head.authority);
    const path = pathOf(head.target);
    if (path === undefined) return failure(head, 400, "The path has an invalid escape.");
    const table = this.#tables.get(client.localPort ?? client.port);
    try {
      const route = table?.find({ method: head.method, target: head.target, headers: head.headers, host, path });
      // Other programs that order certificates have a route for the exact path.
      const proof = route?.path.type === "exact" ? undefined : answerChallenge(path, this.#options.classes);
      if (proof !== undefined) return proof;
      return route ? { route, path } : notFound(head, { host, path, isKnownHost: table?.knows(host) ?? false });
    } catch (error) {
      if (!(error instanceof TooMuchWorkError)) throw error;
      return failure(head, 400, "The path or a header is too long for the regular expressions of the routes.");
    }
  }

  /** Chooses the Service. The request waits if an autoscaler has yet to start its first pod. */
  #dispatch(client: Client, found: RouteMatch, head: RequestHead, stream: RecordedStream): BodyEvents {
    const { world, measured } = this.#options;
    const backend = chooseBackend(found.route.backends, () => world.random.float());
    if (backend === undefined || backend.isInvalid)
      return sendLocalReply(stream, failure(head, 500, "The route has no valid backend."));
    const resume = (): BodyEvents => this.#forward(client, { ...found, backend }, head, stream);
    const service = `${backend.namespace}/${backend.service}`;
    if (!measured?.begin(service)) return resume();
    stream.measured = service;
    const isServable = (): boolean => this.#endpointsOf(backend).all.length > 0 || !measured.holdsRequests(service);
    return (isServable() ? undefined : this.#held.hold({ service, isServable, resume })) ?? resume();
  }

  #forward(
    client: Client,
    to: RouteMatch & { readonly backend: Route["backends"][number] },
    received: RequestHead,
    stream: RecordedStream,
  ): BodyEvents {
    const { world, upstream } = this.#options;
    const { route, path, backend } = to;
    const { filters, timeoutMs = responseTimeoutMsDefault, bodyBytesMax = Infinity } = route;
    const changed = rewrite(forwarded(received, client), path, route);
    const common = { ...changed, headers: changeHeaders(changed.headers, filters?.requestHeaders) };
    const head = { ...common, headers: changeHeaders(common.headers, backend.requestHeaders) };
    const { isHttp2 } = this.#endpointsOf(backend);
    const exchange = new Exchange(head, stream, {
      world,
      upstream,
      isHttp2,
      responseTimeoutMs: timeoutMs,
      bodyBytesMax,
      selectEndpoint: (refused) => this.#selectEndpoint(backend, client, refused),
      onAttemptStart: (endpoint) => {
        stream.endpoint = endpoint;
        this.#hosts.startRequest(endpoint, backend);
      },
      onConnectFailure: (endpoint) => this.#hosts.markUnhealthy(endpoint),
      filterResponseHeaders: (headers) =>
        changeHeaders(changeHeaders(headers, backend.responseHeaders), filters?.responseHeaders),
      onAttemptEnd: (endpoint) => this.#hosts.endRequest(endpoint),
      sendLocalReply: (status, message) => void sendLocalReply(stream, failure(received, status, message)),
    });
    const copies = this.#mirror(filters?.mirrors, client, common);
    return copies.length === 0 ? exchange : withCopies(exchange, copies);
  }

  #mirror(mirrors: readonly Mirror[] = [], client: Client, head: RequestHead): readonly BodyWriter[] {
    const { world, upstream } = this.#options;
    if (head.upgrade !== undefined) return [];
    return mirrors.flatMap((mirror) => {
      if (world.random.float() >= mirror.fraction) return [];
      const endpoint = this.#selectEndpoint(mirror, client, []);
      const { isHttp2 } = this.#endpointsOf(mirror);
      return endpoint === undefined ? [] : [startCopy(head, { world, upstream, server: { ...endpoint, isHttp2 } })];
    });
  }

  /** The endpoints in `refused` have not accepted a connection for this request. */
  #selectEndpoint(backend: RouteBackend, client: Client, refused: readonly Backend[]): Backend | undefined {
    const { world, measured } = this.#options;
    const { service, all, hasAffinity } = this.#endpointsOf(backend);
    const others = refused.length === 0 ? all : all.filter((each) => !refused.includes(each));
    const usable = this.#hosts.preferHealthy(others);
    const draw = (): number => (hasAffinity ? fractionOf(client.address) : world.random.float());
    const candidates = measured?.ofOneVersion(service, usable, draw) ?? usable;
    if (hasAffinity) return chooseForClient(candidates, client.address);
    const load = (each: Backend): number => this.#hosts.activeRequestsOf(each);
    return chooseEndpoint(candidates, { load, random: () => world.random.float() });
  }

  #endpointsOf({ namespace, service: name, port, isHttp2 = false }: RouteBackend): Endpoints {
    const key = `${namespace}/${name}/${port}${isHttp2 ? "/2" : ""}`;
    const known = this.#endpoints.get(key);
    if (known !== undefined) return known;
    const { services, endpointSlices, nodeName } = this.#options;
    const service = services.get(`${namespace}/${name}`);
    const slices = endpointSlices.byIndex(serviceIndex, `${namespace}/${name}`);
    const endpoints: Endpoints = {
      service: `${namespace}/${name}`,
      all: service === undefined ? [] : endpointsOfPort(service, slices, port, nodeName),
      isHttp2: isHttp2 || http2Protocols.has(portOf(service, port)?.appProtocol ?? ""),
      hasAffinity: service?.spec?.sessionAffinity === "ClientIP",
    };
    this.#endpoints.set(key, endpoints);
    return endpoints;
  }

  /**
   * An endpoint that is removed may finish its exchanges. But when its node has died, they are repeated or fail at
   * once. So they are when its pod ends later, and the packet that closes a connection is lost with the pod's device.
   */
  #checkRemovedSoon(delayMs = removedCheckMs): void {
    const { world, upstream } = this.#options;
    this.#cancelCheck ??= world.clock.after(delayMs, () => {
      this.#cancelCheck = undefined;
      for (const { endpoint, backend } of this.#hosts.active()) {
        const { all, isHttp2 } = this.#endpointsOf(backend);
        const isListed = all.some(({ address, port }) => address === endpoint.address && port === endpoint.port);
        if (isListed) continue;
        void upstream.closeIfUnreachable({ ...endpoint, isHttp2 });
        this.#checkRemovedSoon(removedRecheckMs);
      }
    });
  }
}

/** Returns 0 if the request does not say how long its body is. */
const announcedBytes = ({ headers }: RequestHead): number =>
  Number(headers.find(([name]) => name === "content-length")?.[1] ?? 0);

/** What clients send under these names could be forged. */
const forwardingHeaders: ReadonlySet<string> = new Set([
  "forwarded",
  "x-forwarded-for",
  "x-forwarded-host",
  "x-forwarded-port",
  "x-forwarded-proto",
  "x-real-ip",
]);

function forwarded(head: RequestHead, { address, port, isSecure }: Client): RequestHead {
  const headers: Header[] = head.headers.filter(([name]) => !forwardingHeaders.has(name));
  headers.push(
    ["x-forwarded-for", address],
    ["x-forwarded-host", head.authority],
    ["x-forwarded-port", String(port)],
    ["x-forwarded-proto", isSecure ? "https" : "http"],
    ["x-real-ip", address],
  );
  return { ...head, headers };
}

/** The body of the request is read and dropped. */
function sendLocalReply(stream: ServerStream, { status, headers, body }: LocalReply): BodyEvents {
  const bytes = new TextEncoder().encode(body);
  const length: Header = ["content-length", String(bytes.length)];
  stream.respond({ status, headers: [...headers, length], hasBody: bytes.length > 0 });
  if (bytes.length > 0) {
    stream.write(bytes);
    stream.end();
  }
  return {
    onData: ({ length: count }) => stream.consume(count),
    onEnd: () => undefined,
    onDrained: () => undefined,
    onAborted: () => undefined,
  };
}
