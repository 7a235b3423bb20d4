/**
 * Chooses how to connect to another node. In order of preference: directly, through the node's tunnel to this server,
 * or relayed through another server.
 */
import { internalAddressOf, kubeletEndpointOf, kubeletPortDefault } from "#api/index.ts";
import { serverNetworkPathsOf } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type ByteStream, type Clock, errorMessage, isIp, joinHostPort, raceTimeout } from "#lib/base/index.ts";
import type { DirectReachability, KubeletAddresses } from "./direct-reachability.ts";
import type { LocalSockets } from "./local-sockets.ts";
import { DialError, type Endpoint, type DialRoute } from "./protocol.ts";
import type { TunnelClient } from "./tunnel-client.ts";
import type { TunnelServer } from "./tunnel-server.ts";

export interface NodeDialerOptions {
  readonly clock: Clock;
  readonly nodeName: string;
  readonly direct: Pick<DirectReachability, "find" | "measure">;
  readonly sockets: Pick<LocalSockets, "open">;
  readonly connect: (endpoint: Endpoint) => Promise<ByteStream>;
  /** Present only on servers. */
  readonly tunnels: Pick<TunnelServer, "idOf" | "dial"> | undefined;
  /** Returns this node's own tunnels by server name. */
  readonly servers: () => ReadonlyMap<string, Pick<TunnelClient, "state" | "connections" | "relay">>;
}

/** How long a request waits for a direct path measurement before it uses a tunnel. */
const patienceMs = 500;

export class NodeDialer {
  readonly #options: NodeDialerOptions;

  constructor(options: NodeDialerOptions) {
    this.#options = options;
  }

  /** Returns the current route to the node's kubelet. Rejects with DialError. */
  async toKubelet(node: Node): Promise<DialRoute> {
    const { nodeName, direct, sockets, tunnels } = this.#options;
    const kubelet = kubeletAddressesOf(node);
    const { addresses, port } = kubelet;
    // A kubelet from another distribution opens no tunnel.
    const hasNoTunnel =
      tunnels && tunnels.idOf(kubelet.nodeName) === undefined && serverNetworkPathsOf(node).length === 0;
    if (kubelet.nodeName === nodeName || hasNoTunnel) return { address: addresses[0]!, port };
    const known = await this.#directAddress(kubelet);
    if (known !== undefined) return { address: known, port };
    try {
      const socketPath = await sockets.open(this.#keyOf(kubelet.nodeName), () =>
        this.#throughTunnels(kubelet.nodeName),
      );
      return { address: addresses[0]!, port, socketPath };
    } catch (error) {
      const address = await direct.measure(kubelet);
      if (address !== undefined) return { address, port };
      throw new DialError(`it accepts no connection from ${nodeName}, and ${errorMessage(error)}`);
    }
  }

  /**
   * Returns the current route to a port of the node or one of its pods. Within a site, that is `target` itself. Between
   * sites, the tunnel is preferred because the pod network needs UDP. Rejects with DialError.
   */
  async toPort(node: Node, target: Endpoint): Promise<DialRoute> {
    const { nodeName, sockets, connect } = this.#options;
    const name = node.metadata.name;
    const paths = serverNetworkPathsOf(node);
    const isNear = paths.some(
      ({ server, reachableAddress }) => server === nodeName && reachableAddress === internalAddressOf(node),
    );
    if (name === nodeName || paths.length === 0 || isNear) return target;
    const socketPath = await sockets.open(`${this.#keyOf(name)} ${joinHostPort(target.address, target.port)}`, () =>
      this.#throughTunnels(name, target).catch((error: DialError) => {
        // Fall back to the pod network, which works even while the agent restarts. Never do so for the node's own
        // address, which may belong to an unrelated machine here.
        if (error.code === "ECONNREFUSED" || target.address === internalAddressOf(node)) throw error;
        return connect(target).catch(() => Promise.reject(error));
      }),
    );
    return { ...target, socketPath };
  }

  /**
   * Opens a connection on behalf of another node. A request from a server is not relayed again, which prevents loops.
   */
  async relay(
    node: Node,
    request: { readonly target: Endpoint | undefined; readonly isOfServer: boolean },
  ): Promise<ByteStream> {
    const { direct, connect, tunnels } = this.#options;
    const { target, isOfServer } = request;
    const kubelet = kubeletAddressesOf(node);
    const { nodeName, port } = kubelet;
    if (target === undefined) {
      const hasTunnel = tunnels!.idOf(nodeName) !== undefined;
      const address = await (hasTunnel ? this.#directAddress(kubelet) : direct.find(kubelet));
      if (address !== undefined) return connect({ address, port });
    }
    return isOfServer ? tunnels!.dial(nodeName, target) : this.#throughTunnels(nodeName);
  }

  #directAddress(kubelet: KubeletAddresses): Promise<string | undefined> {
    const { clock, direct } = this.#options;
    return raceTimeout(clock, patienceMs, { result: direct.find(kubelet), late: undefined });
  }

  async #throughTunnels(nodeName: string, target?: Endpoint): Promise<ByteStream> {
    const { tunnels, servers } = this.#options;
    const hops = [...servers()]
      .filter(([, { state }]) => state !== "closed")
      .sort(([a, first], [b, second]) => rankOf(a, first.state) - rankOf(b, second.state))
      .map(([, server]) => server.relay.bind(server));
    if (tunnels?.idOf(nodeName) !== undefined) hops.unshift(tunnels.dial.bind(tunnels));
    let failure: DialError | undefined;
    for (const hop of hops) {
      try {
        return await hop(nodeName, target);
      } catch (error) {
        failure ??= error as DialError;
        if (failure.code === "ECONNREFUSED") break;
      }
    }
    throw failure ?? new DialError("no tunnel leads to it");

    function rankOf(server: string, state: TunnelClient["state"]): number {
      return state === "silent" ? 2 : server === nodeName ? 0 : 1;
    }
  }

  /**
   * Returns the key of the node's local tunnel socket. The key changes with each new control connection from the node,
   * so clients stop reusing older connections that a NAT router may have forgotten.
   */
  #keyOf(nodeName: string): string {
    const { tunnels, servers } = this.#options;
    const own = Array.from(servers().values(), ({ connections }) => connections);
    return `${nodeName} ${tunnels?.idOf(nodeName) ?? `via ${own.join()}`}`;
  }
}

function kubeletAddressesOf(node: Node): KubeletAddresses {
  const kubelet = kubeletEndpointOf(node, { defaultPort: kubeletPortDefault });
  if (kubelet === undefined) throw new DialError("it has no address yet");
  const { nodeName, address: internal, port } = kubelet;
  const external = node.status!.addresses!.filter(({ type, address }) => type === "ExternalIP" && isIp(address));
  return { nodeName, addresses: [internal, ...external.slice(0, 2).map(({ address }) => address)], port };
}
