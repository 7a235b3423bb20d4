/** Keeps routes to the pods of other nodes, from the addresses in their Node objects. */
import type { Informer } from "#api/client/index.ts";
import { nodeAddressOf } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import {
  type Cancel,
  cidrHas,
  cidrOf,
  errorMessageWithCauses,
  familyOf,
  ipFamilies,
  isLoopbackIp,
  type World,
} from "#lib/base/index.ts";
import { overlayPort, type PeerNode } from "#node/network/index.ts";
import type { NodePodNetwork } from "#node/network/io.ts";

export interface PeerRoutesOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly nodes: Informer<Node>;
  readonly nodeName: string;
  readonly network: Pick<NodePodNetwork, "setPeers">;
}

/** Routes are set again in this interval, in case another program has removed one. */
const repeatMs = 10_000;

export class PeerRoutes {
  readonly #options: PeerRoutesOptions;
  readonly #unsubscribe: () => void;
  #cancelTimer: Cancel | undefined;
  #applied: string | undefined;
  #appliedMs = 0;
  #problem: string | undefined;

  constructor(options: PeerRoutesOptions) {
    this.#options = options;
    this.#unsubscribe = options.nodes.subscribe(() => this.#applySoon());
    this.#applySoon();
  }

  /** `problem` says why the last attempt has failed. */
  get problem(): string | undefined {
    return this.#problem;
  }

  stop(): void {
    this.#unsubscribe();
    this.#cancelTimer?.();
  }

  #applySoon(): void {
    this.#wait(0);
  }

  #wait(delayMs: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#options.world.clock.after(delayMs, () => {
      this.#apply();
      this.#wait(repeatMs);
    });
  }

  #apply(): void {
    const { nodes, nodeName, network, world } = this.#options;
    if (!nodes.hasSynced) return;
    const peers = peersOf(nodes.list(), nodeName);
    const nowMs = world.clock.monotonicMs();
    const state = JSON.stringify(peers);
    // Node objects change every few seconds, their addresses rarely.
    if (state === this.#applied && nowMs - this.#appliedMs < repeatMs) return;
    this.#applied = state;
    this.#appliedMs = nowMs;
    try {
      network.setPeers(peers);
      this.#problem = undefined;
    } catch (error) {
      this.#problem = `${errorMessageWithCauses(error)}. This machine needs a route to the address of each node, and port ${overlayPort}/udp for itself; "ip -d link show type vxlan" shows the devices of other programs that have it`;
      world.log.warn("the routes to other nodes' pods could not be set", { error });
    }
  }
}

/**
 * Returns the peers in the order of their ranges. The way to a range uses its own IP family if both machines have an
 * address of that family, and else the other one. Nodes with a loopback address are on this machine and need no route.
 */
export function peersOf(nodes: Iterable<Node>, own: string): readonly PeerNode[] {
  const { self: [self] = [], others = [] } = Object.groupBy(nodes, ({ metadata }) =>
    metadata.name === own ? "self" : "others",
  );
  const sources = self === undefined ? [] : machineAddresses(self);
  const peers = others.flatMap((node) => {
    const ways = machineAddresses(node).flatMap((address) => {
      const source = sources.find((each) => familyOf(each) === familyOf(address));
      // A machine has several IPv6 addresses as a rule, and the kernel prefers a temporary one.
      if (source !== undefined) return [familyOf(source) === "IPv6" ? { address, source } : { address }];
      return sources.length === 0 ? [{ address }] : [];
    });
    const [firstPodCidr] = podCidrsOf(node);
    return podCidrsOf(node).flatMap((podCidr): PeerNode[] => {
      const way = ways.find(({ address }) => familyOf(address) === familyOf(podCidr)) ?? ways[0];
      return way ? [{ podCidr, ...(podCidr === firstPodCidr ? {} : { firstPodCidr: firstPodCidr! }), ...way }] : [];
    });
  });
  return peers.sort((left, right) => (left.podCidr < right.podCidr ? -1 : 1));
}

const podCidrsOf = ({ spec }: Node): readonly string[] => spec?.podCIDRs ?? (spec?.podCIDR ? [spec.podCIDR] : []);

/** A machine without an address of a family names that of its pod network, to which no route leads yet. */
const machineAddresses = (node: Node): readonly string[] =>
  ipFamilies
    .flatMap((family) => nodeAddressOf(node, "InternalIP", family) ?? [])
    .filter((address) => !isLoopbackIp(address) && !podCidrsOf(node).some((range) => cidrHas(cidrOf(range), address)));
