/**
 * Picks the upstream servers for a name and tracks their health.
 *
 * A failed query proves little, because the name itself may be broken. A failure therefore triggers a probe with a
 * random, uncached name. The servers of a forwarding zone are also probed while there is no traffic. The host's servers
 * are not probed then, because a node may be offline on purpose.
 */
import type { DNSConfigSpec } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import type { DnsTransport, DnsUpstream } from "./server.ts";
import { encodeQuery, isServerFailure, recordTypes } from "./wire.ts";

/** The upstream servers of one zone. */
export interface NameServers {
  /** Rejects if no server answers in time. The answer's ID is arbitrary, and `message` is not retained. */
  query(message: Uint8Array, transport: DnsTransport): Promise<Uint8Array>;
  close(): void;
}

export interface ForwardersOptions {
  readonly world: World;
  /** Each server is an IP address with an optional port. */
  readonly open: (servers: readonly string[]) => NameServers;
}

const probePrefix = "kubun-probe-";
/**
 * Resolving this domain requires the internet (RFC 6761 §6.5), whereas resolvers answer `.test` and `.invalid` locally.
 */
const probedDomain = "example.com";
const probeMs = { healthy: 30_000, suspect: 3_000 } as const;
const failedProbesMin = 2;
/** How long after a failed query the servers count as being in demand. */
const demandMs = 60_000;

export class Forwarders implements DnsUpstream {
  readonly #options: ForwardersOptions;
  #ofHost: Forwarder;
  #zones = new Map<string, Forwarder>();

  constructor(options: ForwardersOptions) {
    this.#options = options;
    this.#ofHost = new Forwarder(options, undefined, []);
  }

  setHostServers(servers: readonly string[]): void {
    if (this.#ofHost.has(servers)) return;
    this.#ofHost.close();
    this.#ofHost = new Forwarder(this.#options, undefined, servers);
  }

  /** A zone whose servers are unchanged keeps its sockets and its health state. */
  setZones(zones: NonNullable<DNSConfigSpec["forward"]>): void {
    const before = this.#zones;
    this.#zones = new Map(
      zones.map(({ zone, servers }) => [
        zone,
        before.get(zone)?.has(servers) ? before.get(zone)! : new Forwarder(this.#options, zone, servers),
      ]),
    );
    for (const [zone, forwarder] of before) if (this.#zones.get(zone) !== forwarder) forwarder.close();
  }

  query(name: string, message: Uint8Array, transport: DnsTransport): Promise<Uint8Array> {
    return this.#forwarderOf(name).query(name, message, transport);
  }

  noteFailure(name: string): void {
    if (!name.startsWith(probePrefix)) this.#forwarderOf(name).noteFailure();
  }

  /** Reports failing servers. A problem's text does not change while its cause stays the same. */
  problems(): readonly ComponentProblem[] {
    return [this.#ofHost, ...this.#zones.values()].flatMap((each) => each.problem() ?? []);
  }

  close(): void {
    this.setZones([]);
    this.#ofHost.close();
  }

  #forwarderOf(name: string): Forwarder {
    if (this.#zones.size === 0) return this.#ofHost;
    for (let rest = name; ; rest = rest.includes(".") ? rest.slice(rest.indexOf(".") + 1) : "") {
      const found = this.#zones.get(rest);
      if (found !== undefined || rest === "") return found ?? this.#ofHost;
    }
  }
}

type Fault = "silent" | "refusing" | "looping";

class Forwarder {
  readonly #world: World;
  /** Undefined for the host's servers. */
  readonly #zone: string | undefined;
  readonly #addresses: readonly string[];
  readonly #servers: NameServers;
  #probe: { readonly name: string; hasReturned: boolean } | undefined;
  #cancelProbe: Cancel | undefined;
  #failedProbes = 0;
  #fault: Fault = "silent";
  #failedQueryMs = -Infinity;
  #isClosed = false;

  constructor({ world, open }: ForwardersOptions, zone: string | undefined, addresses: readonly string[]) {
    this.#world = world;
    this.#zone = zone;
    this.#addresses = addresses;
    this.#servers = open(addresses);
    if (zone !== undefined) this.#probeAfter(probeMs.suspect);
  }

  has(addresses: readonly string[]): boolean {
    return addresses.join() === this.#addresses.join();
  }

  async query(name: string, message: Uint8Array, transport: DnsTransport): Promise<Uint8Array> {
    if (name === this.#probe?.name) {
      this.#probe.hasReturned = true;
      throw new Error("forwarding loop: the probe came back to this server");
    }
    const answer = await this.#servers.query(message, transport);
    if (!isServerFailure(answer)) this.#noteSuccess();
    return answer;
  }

  noteFailure(): void {
    const wasSuspect = this.#isAsked;
    this.#failedQueryMs = this.#world.clock.monotonicMs();
    const isPlanned = this.#cancelProbe !== undefined && (wasSuspect || this.#zone === undefined);
    if (this.#probe === undefined && !isPlanned) this.#probeAfter(probeMs.suspect);
  }

  problem(): ComponentProblem | undefined {
    if (this.#failedProbes < failedProbesMin || !this.#isSuspect) return undefined;
    const zone = this.#zone;
    const servers = this.#addresses.join(", ") || "none but the cluster's DNS itself";
    const subject = `The name servers ${zone === undefined ? "in /etc/resolv.conf" : `of the zone "${zone || "."}"`} (${servers})`;
    const fault = {
      silent: "do not answer",
      refusing: "answer only with errors",
      looping: "forward queries back to the cluster's DNS",
    }[this.#fault];
    const repair =
      this.#fault === "looping"
        ? "Point them at another upstream server"
        : "Fix the servers or the network path to them";
    const others =
      zone === undefined
        ? 'in that file or for the zone "." of a DNSConfig'
        : 'with "agent edit dnsconfig.kubun.dev default"';
    return {
      code: "DnsLookupsFailing",
      detail: `${subject} ${fault}.`,
      remedy: `${repair}, or configure different servers ${others}.`,
    };
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelProbe?.();
    this.#servers.close();
  }

  get #isAsked(): boolean {
    return this.#world.clock.monotonicMs() - this.#failedQueryMs < demandMs;
  }

  /** A server that knows only some names of a zone refuses the probe, but may still serve pods correctly. */
  get #isSuspect(): boolean {
    return this.#isAsked || (this.#zone !== undefined && this.#failedProbes > 0 && this.#fault !== "refusing");
  }

  #noteSuccess(): void {
    this.#failedProbes = 0;
    this.#failedQueryMs = -Infinity;
  }

  #probeAfter(delayMs: number): void {
    this.#cancelProbe?.();
    if (!this.#isClosed) this.#cancelProbe = this.#world.clock.after(delayMs, () => void this.#runProbe());
  }

  async #runProbe(): Promise<void> {
    this.#cancelProbe = undefined;
    if (this.#zone === undefined && !this.#isAsked) return this.#noteSuccess();
    const name = `${probePrefix}${this.#world.random.bytes(6).toHex()}.${this.#zone || probedDomain}`;
    const probe = { name, hasReturned: false };
    this.#probe = probe;
    const message = encodeQuery({ id: 0, name, type: recordTypes.A });
    const answer = await this.#servers.query(message, "udp").catch(() => undefined);
    this.#probe = undefined;
    if (answer === undefined || isServerFailure(answer)) {
      const fault = probe.hasReturned ? "looping" : answer === undefined ? "silent" : "refusing";
      this.#failedProbes = this.#isSuspect ? this.#failedProbes + 1 : 1;
      this.#fault = fault;
    } else this.#noteSuccess();
    if (this.#isSuspect) this.#probeAfter(probeMs.suspect);
    else if (this.#zone !== undefined) this.#probeAfter(probeMs.healthy);
  }
}
