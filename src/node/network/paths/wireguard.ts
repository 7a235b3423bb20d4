/** Manages a node's WireGuard interface. Only differences are applied, so its sessions survive an agent restart. */
import { equalJson } from "#lib/base/index.ts";
import {
  configureWireGuard,
  kernelHasWireGuard,
  readWireGuard,
  RouteSocket,
  type WireGuardChange,
  type WireGuardPeerChange,
  type WireGuardState,
} from "#lib/netlink/index.ts";
import { localPorts } from "../overlay-port.ts";
import type { WireGuardPeer } from "./forwarding.ts";
import { configureWireGuardGo, findWireGuardGo, readWireGuardGo, startWireGuardGo } from "./wireguard-go.ts";

export type WireGuardImplementation = "kernel" | "wireguard-go";

const keepaliveSeconds = 25;

export class WireGuardDevice {
  readonly #name: string;
  #inKernel: boolean | undefined;
  #applied: readonly WireGuardPeer[] | undefined;

  /** Defaults to the kernel implementation if that is available. */
  constructor(name: string, implementation?: WireGuardImplementation) {
    this.#name = name;
    this.#inKernel = implementation && implementation === "kernel";
  }

  get implementation(): WireGuardImplementation | undefined {
    // Check only once, because each check makes the kernel search for its module.
    if ((this.#inKernel ??= kernelHasWireGuard())) return "kernel";
    return findWireGuardGo() === undefined ? undefined : "wireguard-go";
  }

  /** Creates the interface in the down state. `Overlay` adds its addresses and routes, and deletes it. */
  async create(): Promise<void> {
    using route = new RouteSocket();
    const link = route.link(this.#name);
    if (link !== undefined) {
      // The kernel module may have been installed since wireguard-go was started.
      if ((link.kind === "wireguard") === this.#inKernel) return;
      route.deleteLink(link.index);
    }
    if (this.#inKernel) route.addDevice({ name: this.#name, kind: "wireguard" });
    else await startWireGuardGo(this.#name);
  }

  async configure(privateKey: string, peers: readonly WireGuardPeer[]): Promise<void> {
    const [read, apply] = this.#inKernel
      ? [readWireGuard, configureWireGuard]
      : [readWireGuardGo, configureWireGuardGo];
    const change = planChange(await read(this.#name), { privateKey, peers, applied: this.#applied ?? peers });
    if (change.identity || change.peers.length > 0) await apply(this.#name, change);
    this.#applied = peers;
  }
}

interface Wanted {
  readonly privateKey: string;
  readonly peers: readonly WireGuardPeer[];
  /**
   * The previously applied peers. WireGuard tracks roaming peers by itself, so an endpoint is only set when it has
   * changed.
   */
  readonly applied: readonly WireGuardPeer[];
}

function planChange(state: WireGuardState, { privateKey, peers, applied }: Wanted): WireGuardChange {
  const port = localPorts.wireguard;
  const isNewIdentity = state.privateKey !== privateKey || state.port !== port;
  const present = new Map((isNewIdentity ? [] : state.peers).map((peer) => [peer.key, peer]));
  const endpoints = new Map(applied.map(({ key, endpoint }) => [key, endpoint]));
  const rangesWanted = new Set(peers.flatMap(({ allowedIps }) => allowedIps));

  const changes = peers.flatMap(({ key, endpoint, allowedIps, keepsAlive }): WireGuardPeerChange[] => {
    const seconds = keepsAlive ? keepaliveSeconds : 0;
    const old = present.get(key);
    if (old === undefined) {
      // The peer may have tried a handshake too early, and would wait 5 s before retrying. Enabling keepalive starts a
      // handshake immediately.
      if (endpoint === undefined) return [{ key, allowedIps }];
      return [
        { key, endpoint, allowedIps, keepaliveSeconds },
        { key, keepaliveSeconds: seconds },
      ];
    }
    const hasMoved = endpoint !== undefined && (!old.hasEndpoint || !equalJson(endpoint, endpoints.get(key)));
    // Adding a CIDR to another peer atomically removes the CIDR from this peer. So replace this peer's list only if it
    // contains a CIDR that no peer should have anymore.
    const replacesAllowedIps = old.allowedIps.some((range) => !rangesWanted.has(range));
    const hasAll = new Set(allowedIps).isSubsetOf(new Set(old.allowedIps));
    if (!hasMoved && !replacesAllowedIps && hasAll && old.keepaliveSeconds === seconds) return [];
    return [
      { key, endpoint: hasMoved ? endpoint : undefined, allowedIps, replacesAllowedIps, keepaliveSeconds: seconds },
    ];
  });
  const gone = new Set(present.keys()).difference(new Set(peers.map(({ key }) => key)));
  return {
    identity: isNewIdentity ? { privateKey, port } : undefined,
    peers: [...changes, ...Array.from(gone, (key) => ({ key, isRemoved: true }))],
  };
}
