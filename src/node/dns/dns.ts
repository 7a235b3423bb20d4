/**
 * Runs the cluster DNS server on one node: sets up the DNS address and the UDP and TCP listeners around `DnsServer`.
 */
import type { Informer } from "#api/client/index.ts";
import { checkDnsConfig, type DNSConfig, dnsConfigName, formatFieldError, type LiveObject } from "#api/index.ts";
import { dnsServerPort } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import {
  type Cancel,
  cidrOf,
  errorMessage,
  ipFamilyOf,
  hostCidr,
  isLoopbackIp,
  joinHostPort,
  type Logger,
  parseResolvConf,
  repeat,
  sleep,
  raceTimeout,
  type World,
} from "#lib/base/index.ts";
import type { SocketAddress } from "#lib/linux/index.ts";
import { isErrno, NetlinkError, NftSocket, RouteSocket } from "#lib/netlink/index.ts";
import { CustomDnsRecords } from "./custom-dns-records.ts";
import { Forwarders } from "./forwarders.ts";
import { ensureDnsRedirect, removeDnsRedirect } from "./redirect.ts";
import { DnsServer, type DnsServerStats } from "./server.ts";
import { DnsTcpListener } from "./tcp-listener.ts";
import { DnsUdpListener } from "./udp-listener.ts";
import { readResolvConf, RemoteNameServers } from "./upstream.ts";
import { WildcardWatch } from "./wildcards.ts";
import { createClusterDnsZone, type ClusterDnsZone } from "./zone.ts";

export interface DnsOptions {
  readonly world: World;
  /** Shared with other components, and already started. */
  readonly services: Informer<Service>;
  readonly endpointSlices: Informer<EndpointSlice>;
  readonly nodes?: Informer<Node> | undefined;
  readonly namespaces?: Informer<LiveObject> | undefined;
  /** External names do not wait for this informer to sync, so they still resolve while the API is down. */
  readonly configs?: Informer<DNSConfig>;
  /** The cluster IP in each pod's resolv.conf. Every node serves it locally. */
  readonly address: string;
  /** If omitted, clients use port 53. If 0, the server picks a port that is free for both UDP and TCP. */
  readonly port?: number;
  /** Defaults to `cluster.local`. */
  readonly domain?: string;
  /** The Service and pod CIDRs. Reverse lookups of addresses in them are never forwarded. */
  readonly networks?: readonly string[];
  /** False if this node's Service proxy does not forward all ports of a cluster IP. Defaults to true. */
  readonly hasVirtualIps?: boolean;
  /** See `DnsServerOptions`. */
  readonly namespaceOf?: (client: string) => string | undefined;
  /** See `ClientLimitOptions`. */
  readonly ownerOf?: (client: string) => string | undefined;
  /** Defaults to /etc/resolv.conf. */
  readonly resolvConf?: string;
  /** Port of the servers listed in `resolvConf`. Defaults to 53. */
  readonly upstreamPort?: number;
  /** Overrides the servers listed in `resolvConf`. */
  readonly upstreamServers?: readonly string[];
  /** If omitted, the server opens its own sockets and starts answering immediately. */
  readonly sockets?: InheritedSockets;
}

/** Sockets that another process keeps open, so that no query is refused while the server is replaced. */
export interface InheritedSockets {
  /** The caller owns the returned descriptor. `isServed` means that a previous server may still be answering on it. */
  open(address: SocketAddress): Promise<{ readonly fd: number; readonly isServed: boolean }>;
  /** Closes a descriptor that was not passed to a listener. */
  close(fd: number): void;
  /** Called once the server has started answering. */
  onServing(): Promise<void>;
}

export interface Dns {
  /**
   * Starts listening. Until the informers have synced, cluster names get SERVFAIL.
   *
   * @throws an error with a remedy if the address or port is unavailable
   */
  start(): Promise<void>;
  /**
   * Stops restoring the redirect rules and the DNS address, because the next DNS server takes over that job. This
   * server keeps answering queries.
   */
  stopRepairs(): void;
  readonly isServing: boolean;
  /** Finishes forwarded queries, then stops answering. The DNS address stays on the host for the next start. */
  stop(): Promise<void>;
  /** Stops the server and removes the DNS address from the host. */
  destroy(): Promise<void>;
  /** Reports invalid DNSConfig entries and failing upstream servers. */
  problems(): readonly ComponentProblem[];
  /** The listening port, or 0 before the server has started. */
  readonly port: number;
  readonly stats: DnsServerStats;
  /** Returns metrics in the Prometheus text format. Queries are only counted after the first call. */
  formatMetrics(): string;
}

/** Interval for re-reading resolv.conf. Checking its mtime would miss a rename or a retargeted symlink. */
const rereadMs = 1_000;
/** Resolvers ignore any further `nameserver` lines. */
const hostServersMax = 3;
const portAttemptsMax = 20;
/** Interval for restoring the redirect rules, because a firewall reload flushes all rules. */
const repairMs = 1_000;
/**
 * How long a new server waits for its informers. Meanwhile the previous server answers, or queries queue in the socket.
 */
const syncMsMax = { besideEarlier: 30_000, alone: 1_000 };
/** How long `stop` waits for forwarded queries. */
const finishMsMax = 5_000;

export function createDns(options: DnsOptions): Dns {
  return new NodeDns(options);
}

class NodeDns implements Dns {
  readonly #options: DnsOptions;
  readonly #log: Logger;
  readonly #zone: ClusterDnsZone;
  readonly #forwarders: Forwarders;
  readonly #wildcards: WildcardWatch;
  readonly #server: DnsServer;
  readonly #unsubscribe: (() => void) | undefined;
  #config: ReturnType<typeof checkDnsConfig> = { usable: { forward: [], hosts: [], rewrites: [] }, errors: [] };
  #resolvConf: { readonly text: string | undefined; readonly readMs: number } = { text: undefined, readMs: -Infinity };
  /** Reset on every configuration change, and rebuilt on demand. */
  #names: CustomDnsRecords | undefined;
  #udp: DnsUdpListener | undefined;
  #cancelRepair: Cancel | undefined;
  #tcp: DnsTcpListener | undefined;
  #isStopped = false;

  constructor(options: DnsOptions) {
    const { world, address, domain = "cluster.local", networks = [] } = options;
    this.#options = options;
    this.#log = world.log;
    this.#zone = createClusterDnsZone({
      clock: world.clock,
      services: options.services,
      endpointSlices: options.endpointSlices,
      nodes: options.nodes,
      namespaces: options.namespaces,
      domain,
      address,
      networks: networks.map(cidrOf),
      hasVirtualIps: options.hasVirtualIps,
    });
    this.#forwarders = new Forwarders({ world, open: (servers) => new RemoteNameServers(world, servers) });
    this.#wildcards = new WildcardWatch(world);
    this.#server = new DnsServer({
      world,
      zone: this.#zone,
      upstream: this.#forwarders,
      names: () => this.#current(),
      namespaceOf: options.namespaceOf,
      ownerOf: options.ownerOf,
    });
    this.#unsubscribe = options.configs?.subscribe(({ type, object }) => {
      if (object.metadata.name !== dnsConfigName) return;
      this.#config = checkDnsConfig(type === "deleted" ? {} : object.spec, { domain, address });
      this.#forwarders.setZones(this.#config.usable.forward);
      this.#changed();
    });
  }

  problems(): readonly ComponentProblem[] {
    this.#followResolvConf();
    const ignored = this.#config.errors
      .slice(0, 1)
      .map((error): ComponentProblem => ({ code: "DnsConfigInvalid", detail: formatFieldError(error) }));
    return [...ignored, ...this.#forwarders.problems(), ...this.#wildcards.problems()];
  }

  #current(): CustomDnsRecords {
    this.#followResolvConf();
    const zone = this.#zone;
    return (this.#names ??= new CustomDnsRecords({
      zone,
      nodes: zone.nodes,
      config: this.#config.usable,
      searches: parseResolvConf(this.#resolvConf.text ?? "").searches,
    }));
  }

  #followResolvConf(): void {
    const { world, address, resolvConf = "/etc/resolv.conf", upstreamServers, upstreamPort } = this.#options;
    const readMs = world.clock.monotonicMs();
    const before = this.#resolvConf;
    if (readMs - before.readMs < rereadMs) return;
    const text = readResolvConf(resolvConf);
    this.#resolvConf = { text, readMs };
    if (text === before.text) return;
    const { servers, searches } = parseResolvConf(text);
    // With no server in the file, resolvers use localhost. This server's own address is dropped to avoid a loop.
    const others = servers.length === 0 ? ["127.0.0.1"] : servers.filter((each) => each !== address);
    const chosen = upstreamServers ?? others.slice(0, hostServersMax);
    const hostServers = chosen.map((each) => (upstreamPort ? joinHostPort(each, upstreamPort) : each));
    this.#forwarders.setHostServers(hostServers);
    this.#wildcards.follow(searches, () => new RemoteNameServers(world, hostServers));
    this.#changed();
  }

  #changed(): void {
    this.#names = undefined;
    this.#server.forget();
  }

  get port(): number {
    return this.#udp?.port ?? 0;
  }

  get stats(): DnsServerStats {
    return this.#server.stats;
  }

  formatMetrics(): string {
    return this.#server.formatMetrics();
  }

  async start(): Promise<void> {
    if (this.#udp !== undefined) return;
    const { address } = this.#options;
    let { port } = this.#options;
    try {
      using route = new RouteSocket();
      claimAddress(route, address);
      port ??= this.#keepRedirect() ? dnsServerPort : 53;
      await (this.#options.sockets ? this.#takeOver(this.#options.sockets, port) : this.#listen(port));
    } catch (error) {
      this.#cancelRepair?.();
      throw new Error(explain(error, address, port ?? 53), { cause: error });
    }
  }

  /**
   * Installs and maintains the port 53 redirect. Returns false if NAT is unavailable, in which case the server must
   * bind port 53 itself.
   */
  #keepRedirect(): boolean {
    const { world, address } = this.#options;
    if (!withNftables(() => ensureDnsRedirect(address))) return false;
    const stack = new DisposableStack();
    this.#cancelRepair = () => stack.dispose();
    const route = stack.use(new RouteSocket());
    const tables = stack.use(new NftSocket());
    let checkedGeneration: number | undefined;
    const repair = (): void => {
      claimAddress(route, address);
      const generation = tables.generation();
      if (generation === checkedGeneration) return;
      if (ensureDnsRedirect(address)) this.#log.warn("restored missing cluster DNS rules");
      checkedGeneration = generation;
    };
    stack.defer(repeat(world.clock, repairMs, repair));
    return true;
  }

  get isServing(): boolean {
    return this.#udp !== undefined;
  }

  stopRepairs(): void {
    this.#cancelRepair?.();
  }

  async stop(): Promise<void> {
    const { world, sockets } = this.#options;
    this.#isStopped = true;
    this.stopRepairs();
    if (sockets && this.isServing) {
      this.#udp!.stopReading();
      this.#tcp!.stopAccepting();
      const isBusy = (): boolean => this.#server.forwards > 0 || this.#tcp!.connections > 0;
      for (let waitedMs = 0; isBusy() && waitedMs < finishMsMax; waitedMs += 50) await sleep(world.clock, 50);
    }
    this.#closeListeners();
    this.#unsubscribe?.();
    this.#forwarders.close();
    this.#zone.close();
  }

  async destroy(): Promise<void> {
    await this.stop();
    await destroyDns(this.#options);
  }

  /**
   * Returns once the sockets are open. Answering starts after the informers have synced, so that no cluster name fails.
   */
  async #takeOver(sockets: InheritedSockets, port: number): Promise<void> {
    const { world, address, services, endpointSlices, configs, nodes, namespaces } = this.#options;
    const udp = await sockets.open({ protocol: "udp", address, port });
    const tcp = await sockets.open({ protocol: "tcp", address, port }).catch((error: unknown) => {
      sockets.close(udp.fd);
      throw error;
    });
    const synced = Promise.all([services, endpointSlices, configs, nodes, namespaces].map((each) => each?.synced));
    const waitMs = udp.isServed ? syncMsMax.besideEarlier : syncMsMax.alone;
    void raceTimeout(world.clock, waitMs, { result: synced, late: undefined }).then(async () => {
      if (this.#isStopped) return [udp, tcp].forEach(({ fd }) => sockets.close(fd));
      const options = { server: this.#server, log: this.#log, ownerOf: this.#options.ownerOf };
      this.#tcp = new DnsTcpListener({ ...options, at: { fd: tcp.fd } });
      this.#udp = await DnsUdpListener.open({ ...options, at: { fd: udp.fd } });
      // Ignore a failure, because the agent may have exited in the meantime. The next agent then stops the previous DNS
      // server.
      await sockets.onServing().catch(() => undefined);
    });
  }

  /** With port 0, the port that the kernel picks for UDP may be in use for TCP, so this retries with another port. */
  async #listen(port: number): Promise<void> {
    const options = { server: this.#server, log: this.#log, ownerOf: this.#options.ownerOf };
    const hostname = this.#options.address;
    for (let attempt = 1; ; attempt++) {
      try {
        this.#udp = await DnsUdpListener.open({ ...options, at: { hostname, port } });
        this.#tcp = new DnsTcpListener({ ...options, at: { hostname, port: this.#udp.port } });
        return;
      } catch (error) {
        this.#closeListeners();
        if (port !== 0 || attempt === portAttemptsMax) throw error;
      }
    }
  }

  #closeListeners(): void {
    this.#udp?.close();
    this.#tcp?.close();
    this.#udp = undefined;
    this.#tcp = undefined;
  }
}

/**
 * Adds the address to `lo` with host scope, so that the kernel never uses the address as the source of outgoing
 * packets.
 */
function claimAddress(route: RouteSocket, address: string): void {
  if (isLoopbackIp(address)) return;
  const taken = `${address}/`;
  if (route.addresses(ipFamilyOf(address)).some((each) => each.address.startsWith(taken))) return;
  const loopback = route.link("lo");
  if (loopback === undefined) throw new Error("this network namespace has no lo");
  if (!loopback.up) route.setUp(loopback.index);
  route.addAddress({ interfaceIndex: loopback.index, address: hostCidr(address), scope: "host" });
}

/** Returns false if the kernel rejects the netlink request. */
function withNftables(work: () => unknown): boolean {
  try {
    work();
    return true;
  } catch (error) {
    if (error instanceof NetlinkError) return false;
    throw error;
  }
}

/** Removes the DNS address and the redirect rules left by a previous run. */
export async function destroyDns({ address }: { readonly address: string }): Promise<void> {
  if (isLoopbackIp(address)) return;
  withNftables(() => removeDnsRedirect(address));
  using route = new RouteSocket();
  const loopback = route.link("lo");
  if (loopback !== undefined) route.deleteAddress({ interfaceIndex: loopback.index, address: hostCidr(address) });
}

function explain(error: unknown, address: string, port: number): string {
  const where = joinHostPort(address, port);
  if (isErrno(error, "EPERM")) return `cannot add the DNS address ${address} to this host: it needs root`;
  const code = (error as { code?: string }).code;
  // An error from another process has only its message.
  if (code === "EADDRINUSE" || errorMessage(error).endsWith("EADDRINUSE"))
    return `another process serves DNS on ${where}; make it listen only on its own addresses, for example with "bind-interfaces" for dnsmasq`;
  if (code === "EACCES") return `cannot listen on ${where}: ports below 1024 need root`;
  return `cannot serve DNS on ${where}: ${errorMessage(error)}`;
}
