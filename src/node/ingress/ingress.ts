/**
 * The HTTP proxy of one node: routes of all Ingresses, endpoints of their Services, and what happens to a request. The
 * tables change between two requests; exchanges that run are not affected.
 */
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Informer } from "#api/client/index.ts";
import {
  type Mirror,
  type Route,
  type RouteBackend,
  type RouteCertificate,
  RouteTable,
  type RoutingInformers,
  RoutingSource,
  TooMuchWorkError,
} from "#api/routing/index.ts";
import { keyOf as objectKeyOf } from "#api/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import type { BodyEvents, BodyWriter, Header, OnRequest, RequestHead, ServerStream } from "#lib/http/index.ts";
import { type Backend, endpointsOfPort, portOf, serviceOf } from "#node/proxy/index.ts";
import { answerChallenge } from "./acme-answers.ts";
import { chooseEndpoint, chooseForClient, fractionOf } from "./choose-endpoint.ts";
import { Exchange, type Upstream } from "./exchange.ts";
import { changeHeaders, chooseBackend, redirect, rewrite } from "./filters.ts";
import { HeldRequests } from "./held-requests.ts";
import type { MeasuredServices } from "./measured-services.ts";
import { IngressMetrics } from "./metrics.ts";
import { startCopy, withCopies } from "./mirror.ts";
import { type Answer, failure, notFound, redirectToTls, tooLarge } from "./own-answers.ts";
import { RecordedStream, type Recording, type RequestRecord } from "./recorded-stream.ts";
import { hostOf, pathOf } from "./request-target.ts";

export interface IngressOptions extends RoutingInformers {
  readonly world: World;
  readonly nodeName: string;
  readonly endpointSlices: Informer<EndpointSlice>;
  /** The ports for Ingresses. Gateways can use them, too. */
  readonly ports: readonly number[];
  readonly userOfPort: (port: number) => string | undefined;
  /** The ports that Gateways need besides. Called again when they change. */
  readonly onPorts: (ports: ReadonlyMap<number, GatewayPort>) => void;
  readonly upstream: Upstream;
  /** The certificates that the routes need, by the port of the node. Called again when they change. */
  readonly onCertificates: (certificates: ReadonlyMap<number, readonly RouteCertificate[]>) => void;
  /** Absent: no request is counted or held, and a canary gets no share of its own. */
  readonly measured?: MeasuredServices;
  /** Called at the end of each request. */
  readonly onRecord?: ((record: RequestRecord) => void) | undefined;
}

export interface GatewayPort {
  /** That clients connect to. */
  readonly port: number;
  readonly isSecure: boolean;
}

export interface Client {
  readonly address: string;
  readonly port: number;
  /** Where this node listens. Default: `port`. */
  readonly localPort?: number;
  readonly isSecure: boolean;
}

interface Found {
  readonly route: Route;
  /** Of the request, as routes see it. */
  readonly path: string;
}

interface Endpoints {
  /** `namespace/name` */
  readonly service: string;
  readonly all: readonly Backend[];
  readonly hasAffinity: boolean;
  readonly isHttp2: boolean;
}

interface Load {
  readonly endpoint: Backend;
  /** Of the first exchange. */
  readonly backend: RouteBackend;
  count: number;
}

/** Values of `appProtocol` (KEP-3726), and the name that many charts use. */
const http2Protocols: ReadonlySet<string> = new Set(["kubernetes.io/h2c", "grpc"]);
const serviceIndex = "service";
/** For routes that say nothing. */
const responseMsMax = 300_000;
/** An endpoint that has refused a connection gets requests only if there is no other. */
const suspectMs = 10_000;
/** Changes of endpoints are collected for so long. */
const removedCheckMs = 500;
/** With so many routes, plans get only `planShare` of the time. */
const manyRoutes = 200;
const planShare = 0.25;
const planPauseMsMax = 500;

export class IngressProxy {
  readonly metrics = new IngressMetrics();
  readonly #options: IngressOptions;
  readonly #source: RoutingSource;
  readonly #recording: Recording;
  readonly #held: HeldRequests;
  /** By port. */
  #tables: ReadonlyMap<number, RouteTable> = new Map();
  /** By Service and port. Emptied when a Service or a slice changes. */
  readonly #endpoints = new Map<string, Endpoints>();
  /** Running exchanges, by endpoint. */
  readonly #load = new Map<string, Load>();
  /** Until when they are avoided, by endpoint. */
  readonly #suspects = new Map<string, number>();
  #unsubscribe: readonly (() => void)[] = [];
  #isPlanned = false;
  #nextPlanAtMs = 0;
  #cancelCheck: Cancel | undefined;

  constructor(options: IngressOptions) {
    this.#options = options;
    this.#source = new RoutingSource(options);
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
      services.subscribe(({ object }) => onChange([objectKeyOf(object)])),
      endpointSlices.subscribe(({ object }) => onChange(serviceOf(object))),
      ...(measured ? [measured.traffic.subscribe(({ object }) => this.#held.check(objectKeyOf(object)))] : []),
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
    onPorts(new Map([...ofGateways].filter(([port]) => !ports.includes(port))));
    const tookMs = world.clock.monotonicMs() - startMs;
    this.#nextPlanAtMs = all.every(({ routes }) => routes.length < manyRoutes)
      ? 0
      : startMs + Math.min(tookMs / planShare, planPauseMsMax);
  }

  onRequest(client: Client): OnRequest {
    return (head, stream) => {
      const recorded = new RecordedStream(head, client.address, stream, this.#recording);
      recorded.handler = this.#onRequest(client, head, recorded);
      return recorded;
    };
  }

  #onRequest(client: Client, head: RequestHead, stream: RecordedStream): BodyEvents {
    const found = this.#find(client, head);
    if ("status" in found) return answer(stream, found);
    const { route, path } = found;
    stream.owner = route.owner;
    if (route.needsTls && !client.isSecure) return answer(stream, redirectToTls(head));
    const to = route.filters?.redirect;
    if (to !== undefined) return answer(stream, redirect(head, route, to, { path, ...client }));
    const { bodyBytesMax } = route;
    if (bodyBytesMax !== undefined && announcedBytes(head) > bodyBytesMax) {
      return answer(stream, failure(head, 413, tooLarge(bodyBytesMax)));
    }
    return this.#dispatch(client, found, head, stream);
  }

  /** The route of the request, or what the proxy answers without one. */
  #find(client: Client, head: RequestHead): Found | Answer {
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
  #dispatch(client: Client, found: Found, head: RequestHead, stream: RecordedStream): BodyEvents {
    const { world, measured } = this.#options;
    const backend = chooseBackend(found.route.backends, () => world.random.float());
    if (backend === undefined || backend.isInvalid)
      return answer(stream, failure(head, 500, "The route has no valid backend."));
    const resume = (): BodyEvents => this.#forward(client, { ...found, backend }, head, stream);
    const service = `${backend.namespace}/${backend.service}`;
    if (!measured?.begin(service)) return resume();
    stream.measured = service;
    const isServable = (): boolean => this.#endpointsOf(backend).all.length > 0 || !measured.holdsRequests(service);
    return (isServable() ? undefined : this.#held.hold({ service, isServable, resume })) ?? resume();
  }

  #forward(
    client: Client,
    to: Found & { readonly backend: Route["backends"][number] },
    received: RequestHead,
    stream: RecordedStream,
  ): BodyEvents {
    const { world, upstream } = this.#options;
    const { route, path, backend } = to;
    const { filters, timeoutMs = responseMsMax, bodyBytesMax = Infinity } = route;
    const changed = rewrite(forwarded(received, client), path, route);
    const common = { ...changed, headers: changeHeaders(changed.headers, filters?.requestHeaders) };
    const head = { ...common, headers: changeHeaders(common.headers, backend.requestHeaders) };
    const { isHttp2 } = this.#endpointsOf(backend);
    const exchange = new Exchange(head, stream, {
      world,
      upstream,
      isHttp2,
      timeoutMs,
      bodyBytesMax,
      choose: (tried) => this.#choose(backend, client, tried),
      changeResponse: (headers) =>
        changeHeaders(changeHeaders(headers, backend.responseHeaders), filters?.responseHeaders),
      fail: (status, message) => void answer(stream, failure(received, status, message)),
      onStart: (endpoint) => {
        stream.endpoint = endpoint;
        this.#count(backend, endpoint, 1);
      },
      onOver: (endpoint) => this.#count(backend, endpoint, -1),
      onLost: (endpoint) => void this.#suspects.set(keyOf(endpoint), world.clock.monotonicMs() + suspectMs),
    });
    const copies = this.#mirror(filters?.mirrors, client, common);
    return copies.length === 0 ? exchange : withCopies(exchange, copies);
  }

  #mirror(mirrors: readonly Mirror[] = [], client: Client, head: RequestHead): readonly BodyWriter[] {
    const { world, upstream } = this.#options;
    if (head.upgrade !== undefined) return [];
    return mirrors.flatMap((mirror) => {
      if (world.random.float() >= mirror.fraction) return [];
      const endpoint = this.#choose(mirror, client, []);
      const { isHttp2 } = this.#endpointsOf(mirror);
      return endpoint === undefined ? [] : [startCopy(head, { world, upstream, server: { ...endpoint, isHttp2 } })];
    });
  }

  /** `tried`: endpoints that have not accepted the request. */
  #choose(backend: RouteBackend, client: Client, tried: readonly Backend[]): Backend | undefined {
    const { world, measured } = this.#options;
    const { service, all, hasAffinity } = this.#endpointsOf(backend);
    const nowMs = world.clock.monotonicMs();
    const isSuspect = (each: Backend): boolean => (this.#suspects.get(keyOf(each)) ?? 0) > nowMs;
    const others = tried.length === 0 ? all : all.filter((each) => !tried.includes(each));
    const sound = this.#suspects.size === 0 ? others : others.filter((each) => !isSuspect(each));
    const usable = sound.length > 0 ? sound : others;
    const draw = (): number => (hasAffinity ? fractionOf(client.address) : world.random.float());
    const candidates = measured?.ofOneVersion(service, usable, draw) ?? usable;
    if (hasAffinity) return chooseForClient(candidates, client.address);
    const load = (each: Backend): number => this.#load.get(keyOf(each))?.count ?? 0;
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

  /** An endpoint that is removed may finish its exchanges. But when its node has died, they are repeated or fail at once. */
  #checkRemovedSoon(): void {
    const { world, upstream } = this.#options;
    this.#cancelCheck ??= world.clock.after(removedCheckMs, () => {
      this.#cancelCheck = undefined;
      for (const [key, { endpoint, backend }] of this.#load) {
        const { all, isHttp2 } = this.#endpointsOf(backend);
        if (!all.some((each) => keyOf(each) === key)) void upstream.closeIfUnreachable({ ...endpoint, isHttp2 });
      }
    });
  }

  #count(backend: RouteBackend, endpoint: Backend, change: 1 | -1): void {
    const key = keyOf(endpoint);
    const load = this.#load.get(key) ?? { backend, endpoint, count: 0 };
    load.count += change;
    if (load.count > 0) this.#load.set(key, load);
    else this.#load.delete(key);
    // The suspicion is over. Without this, addresses of old pods would stay.
    if (change === 1 && (this.#suspects.get(key) ?? 0) < this.#options.world.clock.monotonicMs())
      this.#suspects.delete(key);
  }
}

const keyOf = ({ address, port }: Backend): string => `${address}:${port}`;

/** 0 if the request does not say how long its body is. */
const announcedBytes = ({ headers }: RequestHead): number =>
  Number(headers.find(([name]) => name === "content-length")?.[1] ?? 0);

/** What clients send under these names could be forged. */
const ofProxy: ReadonlySet<string> = new Set([
  "forwarded",
  "x-forwarded-for",
  "x-forwarded-host",
  "x-forwarded-port",
  "x-forwarded-proto",
  "x-real-ip",
]);

function forwarded(head: RequestHead, { address, port, isSecure }: Client): RequestHead {
  const headers: Header[] = head.headers.filter(([name]) => !ofProxy.has(name));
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
function answer(stream: ServerStream, { status, headers, body }: Answer): BodyEvents {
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
