/**
 * Finds the nodes whose pods this node cannot reach, within a second and without the API server
 * (docs/internals/networking.md#ejecting-dead-peers). It pings a peer only while traffic flows to the peer's pods.
 */
import {
  type Cancel,
  type Cidr,
  type Diagnosis,
  errorMessage,
  formatCidr,
  type IpAddress,
  maskedCidr,
  repeat,
  type World,
} from "#lib/base/index.ts";
import { gatewayOf, isPodAddress } from "../ranges.ts";
import { PeerHealth, peerPingIntervalMs } from "./peer-health.ts";

export interface OutlierPeer {
  /** The primary CIDR first. */
  readonly podCidrs: readonly Cidr[];
  readonly isReady: boolean;
}

export interface PeerPinger extends Disposable {
  send(): void;
  /** Returns whether a reply has arrived since the last call. */
  takeReply(): boolean;
}

export interface OutlierDetectorOptions {
  readonly world: Pick<World, "clock" | "log">;
  /**
   * Returns the pod network addresses that this node has sent packets to within the last second, or `"overflow"` if
   * there were too many to record. May throw.
   */
  readonly readDestinations: () => readonly IpAddress[] | "overflow";
  readonly openPinger: (address: string) => PeerPinger;
  /** Called with the names of all ejected nodes whenever they change. */
  readonly onChange: (ejected: ReadonlySet<string>) => void;
}

interface Watch {
  readonly pinger: PeerPinger;
  readonly health: PeerHealth;
}

const sampleMs = 1_000;
/** Traffic flows if two of the last five samples show it. A single request, such as a scrape, starts no pings. */
const trafficSamples = { window: 5, needed: 2 } as const;
/** The kernel offers each reply to every pinger, so the cost is quadratic. Further peers are left to the node controller. */
const watchesMax = 64;
/** By this time, the node controller has removed the endpoints of a node that is down. */
const confirmedMs = 30_000;
const retryMs = 60_000;

export class OutlierDetector {
  readonly #options: OutlierDetectorOptions;
  readonly #peers = new Map<string, OutlierPeer>();
  /** Peer names, by pod CIDR. */
  readonly #owners = new Map<string, string>();
  /** The prefix lengths of all pod CIDRs so far, by IP family. */
  readonly #prefixLengths = { IPv4: new Set<number>(), IPv6: new Set<number>() };
  /** The peers that received traffic, or were ejected, in each of the last samples. */
  #samples: readonly ReadonlySet<string>[] = [];
  readonly #watches = new Map<string, Watch>();
  #ejected: ReadonlySet<string> = new Set();
  #failure: { readonly error: unknown; readonly atMs: number } | undefined;
  #cancelSamples: Cancel | undefined;
  #cancelRounds: Cancel | undefined;

  constructor(options: OutlierDetectorOptions) {
    this.#options = options;
  }

  get problems(): readonly Diagnosis<"PeerEjected" | "FastFailoverDisabled">[] {
    const silent = [...this.#watches]
      .filter(([name, { health }]) => health.silentMs >= confirmedMs && this.#peers.get(name)!.isReady)
      .map(([name, { health }]) => ({
        code: health.isEjected ? ("PeerEjected" as const) : ("FastFailoverDisabled" as const),
        detail: `Node ${name} is ready, but does not answer pings to ${gatewayOf(this.#peers.get(name)!.podCidrs[0]!)}.`,
      }));
    return this.#failure
      ? [...silent, { code: "FastFailoverDisabled", detail: errorMessage(this.#failure.error) }]
      : silent;
  }

  /** Adds or updates another node. Without `peer`, removes it. */
  setPeer(name: string, peer: OutlierPeer | undefined): void {
    const before = this.#peers.get(name)?.podCidrs.map(formatCidr) ?? [];
    const after = peer?.podCidrs.map(formatCidr) ?? [];
    if (after.length > 0) this.#peers.set(name, peer!);
    else this.#peers.delete(name);
    if (before.join() === after.join()) return;
    for (const cidr of before) if (this.#owners.get(cidr) === name) this.#owners.delete(cidr);
    for (const cidr of after) this.#owners.set(cidr, name);
    for (const { family, prefixLength } of peer?.podCidrs ?? []) this.#prefixLengths[family].add(prefixLength);
    this.#unwatch(name);
    this.#publish();
    this.#cancelSamples ??= repeat(this.#options.world.clock, sampleMs, () => this.#sample());
  }

  /** Returns all ejected nodes to load balancing. */
  stop(): void {
    this.#cancelSamples?.();
    for (const name of this.#watches.keys()) this.#unwatch(name);
    this.#publish();
  }

  #sample(): void {
    const { clock, log } = this.#options.world;
    if (this.#failure && clock.monotonicMs() - this.#failure.atMs < retryMs) return;
    try {
      const destinations = this.#options.readDestinations();
      // Otherwise, a pod could hide the traffic to a peer by scanning addresses.
      const names =
        destinations === "overflow"
          ? [...this.#peers.keys()].filter((name) => this.#peers.get(name)!.isReady)
          : destinations.flatMap((address) => this.#ownerOf(address) ?? []);
      // Otherwise, a peer that returns would lose its watch, and with it its probation, before traffic resumes.
      this.#samples = [this.#ejected.union(new Set(names)), ...this.#samples].slice(0, trafficSamples.window);
      this.#updateWatches(names);
      this.#failure = undefined;
    } catch (error) {
      if (!this.#failure) log.warn("failed to monitor other nodes, so Services fail over more slowly", { error });
      this.#failure = { error, atMs: clock.monotonicMs() };
    }
  }

  /** Returns undefined for the addresses that kubun's own probes use. */
  #ownerOf(address: IpAddress): string | undefined {
    for (const prefixLength of this.#prefixLengths[address.family]) {
      const podCidr = maskedCidr({ ...address, prefixLength });
      const name = this.#owners.get(formatCidr(podCidr));
      if (name !== undefined) return isPodAddress(podCidr, address) ? name : undefined;
    }
    return undefined;
  }

  #updateWatches(candidates: readonly string[]): void {
    const { world, openPinger } = this.#options;
    const hasTraffic = (name: string) => this.#samples.filter((each) => each.has(name)).length >= trafficSamples.needed;
    for (const [name, { health }] of this.#watches) {
      // An ejected peer receives no traffic, so only pings can show that it is back.
      const isConfirmedDown = health.silentMs >= confirmedMs && !this.#peers.get(name)!.isReady;
      if (health.isEjected ? isConfirmedDown : !hasTraffic(name)) this.#unwatch(name);
    }
    this.#publish();
    for (const name of candidates) {
      if (this.#watches.has(name) || this.#watches.size >= watchesMax || !hasTraffic(name)) continue;
      const pinger = openPinger(gatewayOf(this.#peers.get(name)!.podCidrs[0]!));
      this.#watches.set(name, { pinger, health: new PeerHealth() });
      this.#cancelRounds ??= repeat(world.clock, peerPingIntervalMs, () => this.#round());
    }
  }

  #unwatch(name: string): void {
    this.#watches.get(name)?.pinger[Symbol.dispose]();
    this.#watches.delete(name);
    if (this.#watches.size > 0) return;
    this.#cancelRounds?.();
    this.#cancelRounds = undefined;
  }

  #round(): void {
    for (const { pinger, health } of this.#watches.values()) {
      health.endRound(pinger.takeReply());
      if (health.isPingDue) pinger.send();
    }
    this.#publish();
  }

  #publish(): void {
    const ejected = new Set(this.#watches.keys().filter((name) => this.#watches.get(name)!.health.isEjected));
    if (ejected.symmetricDifference(this.#ejected).size === 0) return;
    this.#ejected = ejected;
    this.#options.world.log.info("changed the nodes that receive no Service traffic", { nodes: [...ejected].join() });
    this.#options.onChange(ejected);
  }
}
