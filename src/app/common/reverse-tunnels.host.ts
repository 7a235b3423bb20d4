/** Maintains a reverse tunnel to every other server, and records the address at which this node reaches each server. */
import {
  isTcpReachable,
  connectTcp,
  type Endpoint,
  type HelloMessage,
  locateServer,
  type ReachabilityRequest,
  serveNonce,
  TunnelClient,
  dialTunnel,
} from "#cluster/reverse-tunnel/index.ts";
import { type ByteStream, cidrContainsIpString, cidrsOf, errorMessage, type World } from "#lib/base/index.ts";
import { splitPem } from "#lib/pki/index.ts";
import { byteStreamOf } from "#lib/socket/index.ts";
import { reachableAddress } from "#store/cluster/index.ts";
import { defineHostComponent, type ComponentHandle, startedComponent, whileRunning } from "../components/component.ts";
import type { NodeIdentity } from "../config/data-directory/node-identity.ts";
import { bindAddress } from "../config/network/addresses.ts";
import { connectionTimingsOf } from "../config/network/connection-timings.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { kubeletProcess } from "./kubelet.host.ts";
import { type NodeAccess, nodeAccess, nodeIdentity, type PodNetwork, podNetwork } from "./node.ts";

export const reverseTunnels = defineHostComponent({
  name: "reverse-tunnels",
  runsIn: "agent",
  needs: { identity: nodeIdentity, access: nodeAccess, network: podNetwork, kubelet: whileRunning(kubeletProcess) },
  onError: "log",
  start(context) {
    const tunnels = new ReverseTunnels(context);
    return startedComponent(tunnels, () => tunnels.stop());
  },
});

interface Context {
  readonly world: World;
  readonly config: NodeConfig;
  readonly identity: NodeIdentity;
  readonly access: NodeAccess;
  readonly network: PodNetwork;
  readonly kubelet: ComponentHandle<unknown>;
}

export class ReverseTunnels {
  /** Keyed by server name. */
  readonly clients = new Map<string, TunnelClient>();
  /** Called when a tunnel is lost. Connections to that server opened before `lastAliveMs` are probably dead too. */
  onLost: ((server: string, lastAliveMs: number) => void) | undefined;
  /** Why this worker cannot listen on the peer port that it would need as a server. */
  peerPortFailure: string | undefined;
  readonly #context: Context;
  readonly #subscriptions = new DisposableStack();
  readonly #nonce: string;
  #trustedCas: ReadonlySet<string>;
  #peerPort: Promise<Disposable | undefined> | undefined;

  constructor(context: Context) {
    this.#context = context;
    this.#nonce = context.world.random.uuid();
    this.#trustedCas = new Set(splitPem(context.access.clientTls().ca));
    this.#subscriptions.defer(context.identity.followServers(() => this.#followServers()));
    this.#subscriptions.defer(context.access.followKubeletTls(() => this.#followCas()));
    this.#followServers();
  }

  async stop(): Promise<void> {
    this.#subscriptions.dispose();
    this.#closeAll();
    (await this.#peerPort)?.[Symbol.dispose]();
  }

  #closeAll(): void {
    for (const client of this.clients.values()) client.stop();
    this.clients.clear();
  }

  /** Reconnects when a CA is dropped, because the other end of a tunnel may have proved its identity with that CA. */
  #followCas(): void {
    const before = this.#trustedCas;
    this.#trustedCas = new Set(splitPem(this.#context.access.clientTls().ca));
    if (before.isSubsetOf(this.#trustedCas)) return;
    this.#closeAll();
    this.#followServers();
  }

  #followServers(): void {
    const { world, config, identity, access } = this.#context;
    const wanted = new Set(identity.cluster.servers.map(({ name }) => name).filter((name) => name !== config.nodeName));
    for (const [name, client] of this.clients) {
      if (wanted.has(name)) continue;
      client.stop();
      this.clients.delete(name);
    }
    for (const serverName of wanted.difference(this.clients)) {
      const client = new TunnelClient({
        world,
        nodeName: config.nodeName,
        serverName,
        pace: connectionTimingsOf(config),
        accepts: isTcpReachable,
        locate: () => this.#locate(serverName),
        upgrade: (server, path) => dialTunnel(server, path, access.clientTls()),
        connectLocally: (target) => this.#connectLocally(target),
        describeNode: (hello) => this.#describeNode(hello),
        onLost: (lastAliveMs) => this.onLost?.(serverName, lastAliveMs),
      });
      this.clients.set(serverName, client);
    }
  }

  async #locate(name: string): Promise<Endpoint> {
    const { world, identity, access } = this.#context;
    const { servers, entry } = identity.cluster;
    const known = servers.find((each) => each.name === name)!;
    const found = await locateServer(known, { clock: world.clock, ca: access.clientTls().ca, entry });
    if (found !== known && this.clients.has(name)) {
      identity.changeCluster({
        servers: identity.cluster.servers.map((each) => (each.name === name ? reachableAddress(each, found) : each)),
      });
    }
    return found;
  }

  /**
   * Connects only to this node or its pods. Users can put any address in an EndpointSlice, and the tunnel must not let
   * them into this site's network.
   */
  async #connectLocally(target: Endpoint | undefined): Promise<ByteStream> {
    const { config, network } = this.#context;
    const { address, port } = target ?? { address: network.addresses.advertise, port: config.kubeletPort };
    // A CNI plugin may divide the cluster's range among the nodes in its own way.
    const podCidr = config.podNetwork === "cni" ? config.podCidr : network.podCidr;
    const isOwn =
      network.addresses.internal.includes(address) ||
      cidrsOf(podCidr).some((range) => cidrContainsIpString(range, address));
    if (!isOwn) throw new Error(`${address} belongs neither to this node nor to its pods`);
    return byteStreamOf(await connectTcp({ address, port }));
  }

  async #describeNode({ peerPort }: HelloMessage): Promise<ReachabilityRequest | undefined> {
    const { config, identity, network, kubelet } = this.#context;
    if (kubelet.current() === undefined) return undefined;
    const isCandidate = identity.cluster.role === "worker" && peerPort !== undefined && !config.isRemote;
    const peer = { address: network.addresses.node, port: config.peerPort, nonce: this.#nonce };
    return {
      type: "measure",
      kubelet: { address: network.addresses.advertise, port: config.kubeletPort },
      externalAddresses: config.externalAddresses,
      peer: isCandidate && (await (this.#peerPort ??= this.#openPeerPort())) ? peer : undefined,
    };
  }

  async #openPeerPort(): Promise<Disposable | undefined> {
    const { config } = this.#context;
    this.peerPortFailure = undefined;
    return serveNonce({ address: bindAddress(config), port: config.peerPort }, this.#nonce).catch((error: unknown) => {
      this.peerPortFailure = errorMessage(error);
      return (this.#peerPort = undefined);
    });
  }
}
