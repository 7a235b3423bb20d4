/**
 * A node's HTTP proxy. It routes each TLS handshake and each request:
 *
 *     request ──► client behind a trusted proxy ──► route ──► RequestFilters ──► Forwarder ──► Exchange
 *
 * Route table updates apply to new requests. In-flight exchanges are not affected.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { raceTimeout } from "#lib/base/index.ts";
import type {
  BodyEvents,
  ClientHello,
  OnRequest,
  RequestHead,
  ServerStream,
  ClientHelloDecision,
  TlsContext,
  TlsMaterial,
} from "#lib/http/index.ts";
import {
  type HostOwners,
  portHoldersOf,
  probeHost,
  type ProxySettings,
  routeDataReferencesOf,
  type RoutingInformers,
  RouteTable,
  RoutingSource,
  proxySettingsOf,
  MatchBudgetError,
} from "../api/routing/index.ts";
import { ForwardAuthClient, type ForwardAuthOptions } from "./filters/forward-auth.ts";
import { ReferencedData, type ReferencedDataOptions } from "./filters/referenced-data.ts";
import { RequestFilters, type RequestFiltersOptions } from "./filters/request-filters.ts";
import { respondToAcmeChallenge, isChallengePath } from "./listener/acme-answers.ts";
import { CertificateTable, certificateReferenceOf } from "./listener/certificates.ts";
import {
  errorReply,
  type LocalReply,
  notFoundReply,
  probeReply,
  sendLocalReply,
  matchTooLongMessage,
} from "./local-replies.ts";
import { forwardedClientOf, forwardedHeaders, isInCidrs, nginxHeaders } from "./request/forwarded.ts";
import { isLocalhostName, isLocalRequest, localhostOnlyMessage } from "./request/localhost.ts";
import { encodePath, hostFromAuthority, parseRequestTarget } from "./request/request-target.ts";
import type { DownstreamClient, ProxyRequest } from "./request/request.ts";
import { findSilentRoute } from "./route-check.ts";
import { FailedRequests } from "./telemetry/failed-requests.ts";
import { IngressMetrics } from "./telemetry/metrics.ts";
import { RecentFailures } from "./telemetry/recent-failures.ts";
import { RecordedStream, type RecordedStreamOptions, type RequestRecord } from "./telemetry/recorded-stream.ts";
import { Forwarder, type ForwarderOptions } from "./upstream/forwarder.ts";

export interface IngressOptions
  extends
    RoutingInformers,
    Omit<ForwarderOptions, "data" | "failures">,
    ReferencedDataOptions,
    Pick<ForwardAuthOptions, "clusterDomain" | "egress">,
    Pick<RequestFiltersOptions, "hashes" | "createGzipEncoder"> {
  /** Returns the response to the node's own health probe from this address. */
  readonly proofForProbe?: (clientAddress: string) => string;
  /** Reports whether an address other than loopback may request `*.localhost`. By default, none may. */
  readonly isLocalhostClient?: (address: string) => boolean;
  /** Ingresses are served on these ports. Gateways can use them, too. */
  readonly ports: readonly number[];
  readonly userOfPort: (port: number) => string | undefined;
  /**
   * Called at startup and on every change, with the ports that Gateways need and whether any Ingresses exist. The ports
   * in `held` must stay closed: they belong to LoadBalancer Services, which would yield to a listening process.
   */
  readonly onPorts: (ports: ReadonlyMap<number, GatewayPort>, hasIngresses: boolean, held: ReadonlySet<number>) => void;
  /** Fallback for hosts that have no certificate. */
  readonly defaultCertificate: TlsMaterial;
  /** Returns the TLS-ALPN-01 challenge certificate for a host while an ACME server is validating it. */
  readonly findChallenge?: (host: string) => TlsContext | undefined;
  /** Called at the end of each request. */
  readonly onRecord?: ((record: RequestRecord) => void) | undefined;
}

export interface GatewayPort {
  /** The port that clients connect to. */
  readonly port: number;
  readonly isSecure: boolean;
}

interface PortTables {
  readonly routes: RouteTable;
  readonly certificates: CertificateTable;
  /** True if all listeners on the port are TLS passthrough. */
  readonly isOnlyPassthrough: boolean;
}

/** Maximum share of time spent rebuilding the tables while changes keep arriving. */
const planShare = 0.25;
/** How long the proxy waits at startup for the Secrets that its routes reference. */
const dataMsMax = 10_000;

export interface IngressVersion {
  readonly namespace: string;
  readonly name: string;
  readonly generation: number;
}

export class IngressProxy {
  readonly metrics = new IngressMetrics();
  readonly failedRequests: FailedRequests;
  readonly #options: IngressOptions;
  readonly #source: RoutingSource;
  readonly #recording: RecordedStreamOptions;
  readonly #data: ReferencedData;
  readonly #failures: RecentFailures;
  readonly #forwarder: Forwarder;
  readonly #filters: RequestFilters;
  /** Keyed by the port that the node listens on. */
  #ports: ReadonlyMap<number, PortTables> = new Map();
  #owners: HostOwners | undefined;
  #settings: ProxySettings;
  #unsubscribe: (() => void) | undefined;
  #isPlanned = false;

  constructor(options: IngressOptions) {
    const { clock } = options.world;
    this.#options = options;
    this.failedRequests = new FailedRequests(clock);
    this.#source = new RoutingSource(options, { clock: options.world.clock, share: planShare });
    this.#settings = proxySettingsOf(options.classes);
    const data = (this.#data = new ReferencedData(options));
    const failures = (this.#failures = new RecentFailures(clock));
    const forwarder = (this.#forwarder = new Forwarder({ ...options, data, failures }));
    const services = new ForwardAuthClient({
      ...options,
      data,
      failures,
      toService: (subrequest, backend, stream) => forwarder.send(subrequest, backend, stream),
      toRoute: (about, subrequest, stream) => this.#sendSubrequest(about, subrequest, stream),
    });
    this.#filters = new RequestFilters({
      ...options,
      clock,
      data,
      forwarder,
      settings: () => this.#settings,
      ask: (request, auth, signal) => services.ask(request, auth, signal),
    });
    const onRecord = (record: RequestRecord): void => {
      if (record.measured !== undefined) options.measured?.end(record.measured, record);
      this.metrics.add(record);
      this.failedRequests.add(record);
      options.onRecord?.(record);
    };
    this.#recording = { clock, onRecord };
  }

  /** Resolves when all routes, endpoints and Secrets are loaded. `onPorts` is not called before that. */
  async start(): Promise<void> {
    const { world, endpointSlices } = this.#options;
    await Promise.all([this.#source.synced, endpointSlices.synced]);
    this.#forwarder.start();
    this.#plan();
    await raceTimeout(world.clock, dataMsMax, { result: this.#data.synced(), late: undefined });
    this.#unsubscribe = this.#source.subscribe(() => this.#planSoon());
    this.#plan();
  }

  /** Stops watching for changes. The proxy keeps serving with its current configuration. */
  stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    this.#forwarder.stop();
    this.#data.stop();
  }

  /** Avoids the endpoints on these nodes, unless they are a Service's last ready endpoints. */
  setEjectedNodes(names: ReadonlySet<string>): void {
    this.#forwarder.setEjectedNodes(names);
  }

  /** Returns the auth services and backends that recently caused a route to fail requests. */
  problems(): readonly ComponentProblem[] {
    return this.#failures.list();
  }

  sendsProxyHeader(address: string): boolean {
    return isInCidrs(this.#settings.proxyProtocolFrom, address);
  }

  isTrustedProxy(address: string): boolean {
    return isInCidrs(this.#settings.trustedProxies, address);
  }

  chooseTls({ serverName, protocols }: ClientHello, localPort: number): ClientHelloDecision {
    const { findChallenge, defaultCertificate } = this.#options;
    const host = hostFromAuthority(serverName);
    const challenge = protocols.join() === "acme-tls/1" ? findChallenge?.(host) : undefined;
    if (challenge) return { type: "challenge", context: challenge };
    const port = this.#ports.get(localPort);
    const routes = port?.routes.routesOf(host) ?? [];
    if (routes.some(({ isPassthrough }) => isPassthrough)) return { type: "tunnel" };
    if (port === undefined || port.isOnlyPassthrough) return { type: "refuse" };
    const wanted = routes.find(({ filters }) => filters?.clientCertificates)?.filters?.clientCertificates;
    const candidates = [...port.certificates.candidates(host), defaultCertificate];
    const needsCertificate = wanted?.mode === "handshake";
    // If the CAs are invalid, a Gateway rejects the handshake, while Ingress routes reject each request.
    for (const authorities of new Set([wanted?.authorities, ...(needsCertificate ? [] : [undefined])])) {
      const context = candidates
        .values()
        .map((each) => this.#data.tlsContext(each, authorities))
        .find(Boolean);
      if (context === undefined) continue;
      const authority = authorities && this.#data.identityOf(authorities);
      return { type: "terminate", context, authority, needsCertificate };
    }
    return { type: "refuse" };
  }

  onRequest(peer: DownstreamClient): OnRequest {
    let trust: { readonly settings: ProxySettings; readonly isTrusted: boolean } | undefined;
    return (head, stream) => {
      if (head.authority === probeHost)
        return sendLocalReply(stream, probeReply(this.#options.proofForProbe?.(peer.address) ?? ""));
      if (trust?.settings !== this.#settings)
        trust = { settings: this.#settings, isTrusted: this.isTrustedProxy(peer.address) };
      const client = trust.isTrusted ? forwardedClientOf(peer, head, this.#settings.trustedProxies) : peer;
      const record = new RecordedStream(head, (client ?? peer).address, stream, this.#recording);
      const found = client
        ? this.#guardLocalhost(peer, head, this.#route(head, client))
        : errorReply(head, 400, "The X-Forwarded-For header is not valid.");
      if ("status" in found) record.handler = sendLocalReply(record, found);
      else {
        record.owner = found.route.owner;
        record.handler = this.#filters.handle(this.#withForwardedHeaders(found, trust.isTrusted), {
          stream: record,
          record,
        });
      }
      return record;
    };
  }

  /** Returns why a route of this version of an Ingress does not answer. One of another controller is not checked. */
  async checkRoutes({ namespace, name, generation }: IngressVersion): Promise<string | undefined> {
    const { world, ingresses, ports } = this.#options;
    const ingress = ingresses.get(`${namespace}/${name}`);
    if (!ingress || (ingress.metadata.generation ?? 0) < generation) return `the proxy has not loaded ${name} yet`;
    if (!this.#source.served.some(({ metadata }) => metadata.uid === ingress.metadata.uid)) return undefined;
    const client = { address: "127.0.0.1", port: ports.at(-1)!, isSecure: true };
    return findSilentRoute(world.clock, ingress, this.onRequest(client), (head) => {
      const found = this.#route(head, client);
      return "route" in found ? found.route : undefined;
    });
  }

  /** A catch-all route is exempt, because a remote client can reach it under any other name. */
  #guardLocalhost(peer: DownstreamClient, head: RequestHead, found: ProxyRequest | LocalReply) {
    const isPublic =
      !isLocalhostName(hostFromAuthority(head.authority)) || ("route" in found && found.route.host === "");
    if (isPublic || isLocalRequest(peer, head, this.#options.isLocalhostClient)) return found;
    return errorReply(head, 403, localhostOnlyMessage);
  }

  /** Returns the request with its route, or a local reply if no route matches. */
  #route(head: RequestHead, client: DownstreamClient): ProxyRequest | LocalReply {
    const host = hostFromAuthority(head.authority);
    // A backend may ignore extra trailing dots and serve a host that has a different owner.
    if (host.endsWith(".")) return errorReply(head, 400, "The host is not valid.");
    // An auth service and the backend might each read a different line. nginx rejects such a request too.
    if (head.headers.filter(([name]) => name === "authorization").length > 1)
      return errorReply(head, 400, "The request has more than one Authorization header.");
    const parsed = parseRequestTarget(head.target);
    if (parsed === undefined) return errorReply(head, 400, "The path is not valid.");
    const { path, query, otherReadings } = parsed;
    const table = this.#ports.get(client.localPort ?? client.port)?.routes;
    const find = (reading: string) =>
      table?.find({ method: head.method, target: head.target, headers: head.headers, host, path: reading });
    try {
      const route = head.method === "CONNECT" ? table?.routesOf(host).find((each) => each.isPassthrough) : find(path);
      // Other ACME clients, such as cert-manager, create their own route for their challenges.
      const proof =
        route && isChallengePath(route.path.value) ? undefined : respondToAcmeChallenge(path, this.#options.classes);
      if (proof !== undefined) return proof;
      if (route === undefined) return notFoundReply(head, { host, path, isKnownHost: table?.knows(host) ?? false });
      const target = otherReadings.every((each) => find(each) === route) ? parsed.target : encodePath(path) + query;
      return { head: target === head.target ? head : { ...head, target }, client, route, host, path, query };
    } catch (error) {
      if (error instanceof MatchBudgetError) return errorReply(head, 400, matchTooLongMessage);
      throw error;
    }
  }

  #withForwardedHeaders(request: ProxyRequest, isFromTrustedProxy: boolean): ProxyRequest {
    const { head, client, route } = request;
    const isStrict = route.filters?.hasNginxHeaders ?? false;
    const headers = forwardedHeaders(head, client, { isFromTrustedProxy, isStrict });
    if (isStrict)
      headers.push(...nginxHeaders(head, client, () => this.#options.world.random.uuid().replaceAll("-", "")));
    return { ...request, head: { ...head, headers } };
  }

  #sendSubrequest(about: ProxyRequest, subrequest: RequestHead, stream: ServerStream): BodyEvents | undefined {
    const host = hostFromAuthority(subrequest.authority);
    if (host !== about.host && this.#owners?.ownerOf(host)?.namespace !== about.route.namespace) return undefined;
    const found = this.#route(subrequest, { ...about.client, isSecure: true });
    // Any namespace can create a catch-all route, so do not trust a catch-all route from another namespace.
    if ("status" in found || (found.route.host === "" && found.route.namespace !== about.route.namespace))
      return undefined;
    return this.#filters.handle({ ...found, isSubrequest: true }, { stream, record: {} });
  }

  /** Batches the changes that arrive in one event loop turn. */
  #planSoon(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    queueMicrotask(() => {
      this.#isPlanned = false;
      if (this.#unsubscribe) this.#plan();
    });
  }

  #plan(): void {
    const { world, ports, classes, services, userOfPort, onPorts } = this.#options;
    const startMs = world.clock.monotonicMs();
    // Secrets and ConfigMaps are validated when they are used.
    const { ingresses, gateways, owners } = this.#source.plan({ ports, userOfPort });
    const ofGateways = gateways?.ports ?? new Map<number, never>();
    const hasIngresses = this.#source.served.length > 0;
    const all = [...new Set([...ports, ...ofGateways.keys()])].map((port) => {
      const parts = [ports.includes(port) && hasIngresses ? ingresses : undefined, ofGateways.get(port)];
      return {
        port,
        routes: parts.flatMap((part) => part?.routes ?? []),
        certificates: parts.flatMap((part) => part?.certificates ?? []),
        isOnlyPassthrough: parts[0] === undefined && ofGateways.get(port)?.speaksHttp === false,
      };
    });
    this.#ports = new Map(
      all.map(({ port, routes, certificates, isOnlyPassthrough }) => [
        port,
        {
          routes: new RouteTable(routes, owners),
          certificates: new CertificateTable(certificates, owners, routes),
          isOnlyPassthrough,
        },
      ]),
    );
    this.#owners = owners;
    this.#settings = proxySettingsOf(classes);
    const served = new Set(all.flatMap(({ routes }) => routes.map(({ owner }) => owner)));
    this.metrics.keep(served);
    this.#failures.keep(served);
    this.#data.follow(
      all.flatMap(({ routes, certificates }) => [
        ...routes.flatMap(routeDataReferencesOf),
        ...certificates.map(certificateReferenceOf),
      ]),
    );
    const held = [...portHoldersOf(services.list())].flatMap(([port, service]) =>
      ports.includes(port) && this.#settings.yieldsTo.includes(service) ? [] : port,
    );
    if (this.#unsubscribe) onPorts(ofGateways, hasIngresses, new Set(held));
    this.#source.pauseAfter(startMs);
  }
}
