/**
 * Finds the address at which this machine can reach a node's kubelet directly. Many sites use the same private
 * addresses, so an address is used only after the machine there has presented that node's certificate.
 */
import type { Clock } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { raceByPreference } from "./first-preferred.ts";
import type { Endpoint } from "./protocol.ts";

export interface KubeletAddresses {
  readonly nodeName: string;
  /** The InternalIP comes first, and then the external addresses. */
  readonly addresses: readonly string[];
  readonly port: number;
}

export interface DirectReachabilityOptions {
  readonly clock: Clock;
  /** Neither function rejects. */
  readonly isKubeletOf: (nodeName: string, endpoint: Endpoint) => Promise<boolean>;
  readonly accepts: (endpoint: Endpoint) => Promise<boolean>;
}

interface Reachability {
  address: string | undefined;
  measuredMs: number | undefined;
  pending: Promise<string | undefined> | undefined;
}

/** How long a result is cached, which bounds the delay when a firewall starts dropping packets. */
const validMs = 10_000;

export class DirectReachability {
  readonly #options: DirectReachabilityOptions;
  readonly #reachability = new Cache<string, Reachability>({
    name: "direct-paths",
    bytesMax: 4 * 1024 * 1024,
    ageMs: 15 * 60_000,
    bytesOf: () => 100,
  });

  constructor(options: DirectReachabilityOptions) {
    this.#options = options;
  }

  /**
   * Returns the address, or undefined if none works. For a node that was unreachable last time, it returns immediately
   * and remeasures in the background.
   */
  async find(kubelet: KubeletAddresses): Promise<string | undefined> {
    const { address, measuredMs } = this.#reachabilityOf(kubelet);
    if (measuredMs !== undefined && this.#options.clock.monotonicMs() - measuredMs < validMs) return address;
    const measuring = this.measure(kubelet);
    return measuredMs !== undefined && address === undefined ? undefined : measuring;
  }

  /** Probes the addresses now. Concurrent calls share one attempt. */
  measure(kubelet: KubeletAddresses): Promise<string | undefined> {
    const known = this.#reachabilityOf(kubelet);
    known.pending ??= this.#try(kubelet, known.address).then((address) => {
      Object.assign(known, { address, measuredMs: this.#options.clock.monotonicMs(), pending: undefined });
      return address;
    });
    return known.pending;
  }

  async #try({ nodeName, addresses, port }: KubeletAddresses, proven: string | undefined): Promise<string | undefined> {
    const { clock, accepts, isKubeletOf } = this.#options;
    // Rechecking a proven address needs no TLS handshake, so it also works for an overloaded kubelet.
    if (proven !== undefined && proven === addresses[0] && (await accepts({ address: proven, port }))) return proven;
    return raceByPreference(clock, addresses, (address) => isKubeletOf(nodeName, { address, port }));
  }

  #reachabilityOf({ nodeName, addresses, port }: KubeletAddresses): Reachability {
    const unknown = () => ({ address: undefined, measuredMs: undefined, pending: undefined });
    return this.#reachability.getOrCreate(`${nodeName} ${addresses.join()} ${port}`, unknown);
  }
}
