/** The cluster's DNS server on one node: listeners around `DnsServer`, and the address that pods ask. */
import type { Informer } from "#api/client/index.ts";
import { dnsServerPort } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import {
  type Cancel,
  cidrOf,
  familyOf,
  hostCidr,
  isLoopbackIp,
  joinHostPort,
  type Logger,
  repeat,
  type World,
} from "#lib/base/index.ts";
import { isErrno, NetlinkError, RouteSocket } from "#lib/netlink/index.ts";
import { ensureRedirect, removeRedirect } from "./redirect.ts";
import { DnsServer, type DnsServerStats } from "./server.ts";
import { createLiveZone, type LiveZone } from "./zone.ts";
import { DnsTcpListener } from "./tcp-listener.ts";
import { DnsUdpListener } from "./udp-listener.ts";
import { HostUpstream } from "./upstream.ts";

export interface DnsOptions {
  readonly world: World;
  /** The informer is shared with other components, and is running. */
  readonly services: Informer<Service>;
  readonly endpointSlices: Informer<EndpointSlice>;
  /** `address` is the cluster IP in the resolv.conf of pods. Every node answers it itself. */
  readonly address: string;
  /** Without a port, clients ask port 53. With 0, the server takes any port that is free for both UDP and TCP. */
  readonly port?: number;
  /** The default is `cluster.local`. */
  readonly domain?: string;
  /** `networks` has the Service and pod CIDRs. Reverse lookups of addresses in them are never forwarded. */
  readonly networks?: readonly string[];
  /** The default is the name servers in the host's /etc/resolv.conf. */
  readonly upstreamServers?: readonly string[];
  /** The default is 53. */
  readonly upstreamPort?: number;
}

export interface Dns {
  /**
   * Rejects with what to do when the address or port is not available. Until the informers have synced, cluster names get
   * SERVFAIL.
   */
  start(): Promise<void>;
  /** Stops answering. The address stays on the machine for the next start. */
  stop(): Promise<void>;
  /** Stops and removes the address from the machine. */
  destroy(): Promise<void>;
  /** The port is known once the server has started. */
  readonly port: number;
  readonly stats: DnsServerStats;
}

const resolvConf = "/etc/resolv.conf";
const portAttemptsMax = 20;
/** Firewalls flush all rules when they are reloaded. */
const repairMs = 1_000;

export function createDns(options: DnsOptions): Dns {
  return new NodeDns(options);
}

class NodeDns implements Dns {
  readonly #options: DnsOptions;
  readonly #log: Logger;
  readonly #zone: LiveZone;
  readonly #upstream: HostUpstream;
  readonly #server: DnsServer;
  #udp: DnsUdpListener | undefined;
  #cancelRepair: Cancel | undefined;
  #tcp: DnsTcpListener | undefined;

  constructor(options: DnsOptions) {
    const { address, domain = "cluster.local", networks = [], upstreamServers, upstreamPort } = options;
    const log = options.world.log.with({ component: "dns" });
    const world = { ...options.world, log };
    this.#options = options;
    this.#log = log;
    this.#zone = createLiveZone({
      clock: world.clock,
      services: options.services,
      endpointSlices: options.endpointSlices,
      domain,
      address,
      networks: networks.map(cidrOf),
    });
    this.#upstream = new HostUpstream({
      world,
      resolvConf,
      skip: new Set([address]),
      ...(upstreamServers === undefined ? {} : { servers: upstreamServers }),
      ...(upstreamPort === undefined ? {} : { port: upstreamPort }),
    });
    this.#server = new DnsServer({ world, zone: this.#zone, upstream: this.#upstream });
  }

  get port(): number {
    return this.#udp?.port ?? 0;
  }

  get stats(): DnsServerStats {
    return this.#server.stats;
  }

  async start(): Promise<void> {
    if (this.#udp !== undefined) return;
    const { address } = this.#options;
    let { port } = this.#options;
    try {
      claimAddress(address);
      port ??= this.#keepRedirect() ? dnsServerPort : 53;
      await this.#listen(port);
    } catch (error) {
      this.#cancelRepair?.();
      throw new Error(explain(error, address, port ?? 53), { cause: error });
    }
  }

  /** Returns false if the machine cannot translate ports. The server then needs port 53 itself. */
  #keepRedirect(): boolean {
    const { world, address } = this.#options;
    if (!withNftables(() => ensureRedirect(address))) return false;
    this.#cancelRepair = repeat(world.clock, repairMs, () => {
      claimAddress(address);
      if (ensureRedirect(address)) this.#log.warn("the rules for the cluster's DNS were gone, and are back");
    });
    return true;
  }

  async stop(): Promise<void> {
    this.#cancelRepair?.();
    this.#closeListeners();
    this.#upstream.close();
    this.#zone.close();
  }

  async destroy(): Promise<void> {
    await this.stop();
    await destroyDns(this.#options);
  }

  /** With port 0, a port that the kernel picks for UDP may be taken for TCP, so another one is tried. */
  async #listen(port: number): Promise<void> {
    const options = { server: this.#server, log: this.#log, hostname: this.#options.address };
    for (let attempt = 1; ; attempt++) {
      try {
        this.#udp = await DnsUdpListener.open({ ...options, port });
        this.#tcp = new DnsTcpListener({ ...options, port: this.#udp.port });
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

/** Puts the address on `lo` with host scope: the kernel never chooses it as the source of packets to other machines. */
function claimAddress(address: string): void {
  if (isLoopbackIp(address)) return;
  using route = new RouteSocket();
  const taken = `${address}/`;
  if (route.addresses(familyOf(address)).some((each) => each.address.startsWith(taken))) return;
  const loopback = route.link("lo");
  if (loopback === undefined) throw new Error("this network namespace has no lo");
  if (!loopback.up) route.setUp(loopback.index);
  route.addAddress({ interfaceIndex: loopback.index, address: hostCidr(address), scope: "host" });
}

/** Returns false if the kernel refuses the work. */
function withNftables(work: () => unknown): boolean {
  try {
    work();
    return true;
  } catch (error) {
    if (error instanceof NetlinkError) return false;
    throw error;
  }
}

/** Removes the address and the rules of an earlier run. */
export async function destroyDns({ address }: { readonly address: string }): Promise<void> {
  if (isLoopbackIp(address)) return;
  withNftables(() => removeRedirect(address));
  using route = new RouteSocket();
  const loopback = route.link("lo");
  if (loopback !== undefined) route.deleteAddress({ interfaceIndex: loopback.index, address: hostCidr(address) });
}

function explain(error: unknown, address: string, port: number): string {
  const where = joinHostPort(address, port);
  if (isErrno(error, "EPERM")) return `cannot put the DNS address ${address} on this machine: it needs root`;
  const code = (error as { code?: string }).code;
  if (code === "EADDRINUSE")
    return `another program answers DNS on ${where}; let it listen only on its own addresses, as "bind-interfaces" makes dnsmasq do`;
  if (code === "EACCES") return `cannot listen on ${where}: ports below 1024 need root`;
  return `cannot serve DNS on ${where}: ${error instanceof Error ? error.message : String(error)}`;
}
