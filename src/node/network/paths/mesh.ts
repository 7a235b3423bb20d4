/**
 * Maintains the paths from this node to all others.
 *
 * ```
 * members ──► plan ──► routes, rules, WireGuard
 *    ▲          └────► prober ──► record ──► this node's Node object ──┐
 *    └─────────────────────────────────────────────────────────────────┘
 * ```
 *
 * A measurement takes effect only after it has been published and read back, so no encapsulation changes while the API
 * is down. Endpoint changes need no agreement, and apply immediately.
 */
import { join } from "node:path";
import {
  type Diagnosis,
  type Cancel,
  cidrContainsIpString,
  cidrOf,
  cidrSize,
  cidrsOf,
  ipFamilyOf,
  formatCidr,
  getKey,
  isLoopbackIp,
  type World,
} from "#lib/base/index.ts";
import { RouteSocket, RTPROT_KUBUN } from "#lib/netlink/index.ts";
import type { NodePodNetwork } from "../network.ts";
import type { PeerRoute } from "../types.ts";
import { planForwarding, localGuestRoutes } from "./forwarding.ts";
import { type KeyPair, sharedSecret, withoutDuplicateKeys } from "./keys.ts";
import {
  type Endpoint,
  type PathMeasurements,
  type MeshMember,
  mtuRange,
  type NetworkMode,
  type NetworkRecord,
} from "./member.ts";
import { measuredMtuOf, type MeshPath, planPaths } from "./plan.ts";
import { ProbeSockets } from "./probe-sockets.ts";
import { PathProber } from "./prober.ts";
import { StateFile } from "./state-file.ts";
import { neighborsInRing, planProbeTargets, type ProbeTarget } from "./targets.ts";
import { type WireGuardImplementation, WireGuardDevice } from "./wireguard.ts";

export interface MeshOptions {
  readonly world: World;
  readonly network: NodePodNetwork;
  readonly directory: string;
  readonly nodeName: string;
  /** This node's first InternalIP. */
  readonly address: string;
  readonly serviceCidr: string;
  readonly mode: NetworkMode;
  /** Defaults to the best implementation available on the host. */
  readonly wireguard?: WireGuardImplementation | undefined;
  /** Requests a call to `apply`, after which `record` may have changed. */
  readonly onChange: () => void;
}

export interface AppliedPath extends MeshPath {
  readonly routes: readonly PeerRoute[];
}

const keyAgeMsMax = 30 * 24 * 3_600_000;
/**
 * Two WireGuard handshakes that cross block each other for 5 s, so a node switches to its new key slightly after its
 * peers have switched.
 */
const keySwitchDelayMs = 200;
/** Maximum number of peers in a record, per kind of probe. */
const measurementsMax = 64;

export class Mesh {
  /** Keyed by peer name. */
  paths: ReadonlyMap<string, AppliedPath> = new Map();
  readonly #options: MeshOptions;
  readonly #route = new RouteSocket();
  readonly #state: StateFile;
  readonly #wireguard: WireGuardDevice;
  readonly #sockets: ProbeSockets;
  readonly #prober: PathProber;
  #neighbors: ReadonlySet<MeshMember> = new Set();
  #measured: Pick<NetworkRecord, "routes" | "tunnels"> = { routes: {}, tunnels: {} };
  #cancelKeySwitch: Cancel | undefined;

  constructor(options: MeshOptions) {
    const { world, network, directory, nodeName, onChange } = options;
    const { podCidrs } = network;
    this.#options = options;
    this.#state = new StateFile(world, { path: join(directory, "paths.json"), nodeName });
    this.#wireguard = new WireGuardDevice(network.wireguardDevice, options.wireguard);
    this.#sockets = new ProbeSockets(podCidrs, (...packet) => this.#prober.receive(...packet));
    this.#prober = new PathProber({
      world,
      self: { name: nodeName, podCidrs },
      secretWith: (key) => sharedSecret(this.#state.probeKey, key),
      mtuMax: () => this.#mtu,
      send: (...packet) => this.#sockets.send(...packet),
      onChange,
    });
  }

  get problem(): Diagnosis<"PodNetworkBroken"> | undefined {
    return this.#state.problem;
  }

  /** Replaces the probe key and the WireGuard key, once for each ID. */
  replaceKeys(rotationId: string): void {
    if (!this.#state.replaceKeys(rotationId)) return;
    this.#prober.renewSecrets();
    this.#options.onChange();
  }

  /** Returns the record that this node should currently publish. */
  record(): NetworkRecord {
    const { mode, address } = this.#options;
    const own = this.#route.addresses(ipFamilyOf(address)).find((each) => each.address.startsWith(`${address}/`));
    const { implementation } = this.#wireguard;
    const { key, proof } = this.#state.wireguardKeys[0]!;
    return {
      mode,
      segment: own === undefined ? address : formatCidr(cidrOf(own.address)),
      mtu: this.#mtu,
      probeKey: this.#state.probeKey.key,
      wireguard: implementation && { key, proof, inKernel: implementation === "kernel" },
      publicPaths: this.#state.publicPaths,
      ...this.#measured,
    };
  }

  /** Returns the subnets in which this host has an address and can have neighbors, oldest interface first. */
  segments(): readonly string[] {
    const networks = this.#options.network.podCidrs
      .flatMap((range) => this.#route.addresses(ipFamilyOf(range)))
      .filter(({ address }) => !isLoopbackIp(address) && !address.startsWith("fe80:"))
      .sort((a, b) => a.interfaceIndex - b.interfaceIndex)
      .map(({ address }) => cidrOf(address));
    return [...new Set(networks.filter((each) => cidrSize(each) > 1n).map(formatCidr))];
  }

  /**
   * Plans and applies the paths. Calls must not overlap. If a step fails, applies the other steps and then rejects.
   *
   * @param rangesOfHost if this node runs on the host of a server that has no network, that server's pod CIDRs
   */
  async apply(members: readonly MeshMember[], rangesOfHost: readonly string[] = []): Promise<void> {
    const { network, nodeName, mode, address } = this.#options;
    const all = withoutDuplicateKeys(members);
    const self = all.find(({ name }) => name === nodeName);
    const isOnLink = (to: string) => this.#isOnLink(to);
    if (self === undefined) {
      if (!isLoopbackIp(address)) return;
      if (mode === "wireguard")
        throw new Error("WireGuard needs an address, and this node has started without a network");
      return network.setPeers(localGuestRoutes(all, isOnLink));
    }
    const peers = all.filter((member) => member !== self);
    const input = { self, peers, mustEncrypt: mode === "wireguard", isOnLink };
    const paths = planPaths(input);
    this.#neighbors = neighborsInRing(self, peers);
    const targets = planProbeTargets(input, paths, this.#neighbors);
    this.#measure(self, targets);
    const endpointOf = (peer: MeshMember) => this.#endpointOf(peer);
    const { routes, wireguard } = planForwarding({ ...input, endpointOf, isTaken: this.#takenAddresses() }, paths);
    this.paths = new Map(paths.map((path) => [path.peer.name, { ...path, routes: routes.get(path.peer.name)! }]));

    const { privateKey } = this.#keyInUse(self);
    const carriers = new Set(targets.map(({ carrier }) => carrier));
    const routeProbes = targets.flatMap(({ candidates, gateway }) =>
      gateway ? { address: candidates[0]!.address, gateway } : [],
    );
    const toHost = input.mustEncrypt ? [] : rangesOfHost.flatMap((podCidr) => this.#byDefaultRoute(podCidr));
    const steps = [
      () => wireguard.length > 0 && this.#wireguard.create(),
      () =>
        network.setPeers([...routes.values(), toHost].flat(), { routeProbes, probesTunnels: carriers.has("tunnel") }),
      () => wireguard.length > 0 && this.#wireguard.configure(privateKey, wireguard),
      () => this.#sockets.retain(carriers),
    ];
    const errors: unknown[] = [];
    for (const step of steps) await Promise.try<unknown, []>(step).catch((error: unknown) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  #byDefaultRoute(podCidr: string): readonly PeerRoute[] {
    const found = this.#route
      .routes(ipFamilyOf(podCidr))
      .find(({ destination }) => cidrOf(destination).prefixLength === 0);
    return found?.gateway ? [{ podCidr, encapsulation: "routes", address: found.gateway }] : [];
  }

  /** Stops probing, but leaves the routes and tunnels in place. */
  async stop(): Promise<void> {
    this.#cancelKeySwitch?.();
    this.#prober.stop();
    this.#route[Symbol.dispose]();
    await this.#sockets.retain(new Set());
  }

  /** Updates the prober's targets, and collects its results. */
  #measure(self: MeshMember, targets: readonly ProbeTarget[]): void {
    this.#prober.setTargets(targets, ({ peer, carrier }) =>
      carrier === "tunnel"
        ? { mtu: measuredMtuOf("tunnels", self, peer), endpoint: this.#endpointOf(peer) }
        : { mtu: measuredMtuOf("routes", self, peer), endpoint: undefined },
    );
    const { tunnels = [], routes = [] } = Object.groupBy(this.#prober.measurements(), ({ target }) =>
      target.carrier === "tunnel" ? "tunnels" : "routes",
    );
    const endpoints = tunnels.flatMap(({ target, endpoint }) =>
      endpoint ? [[target.peer.name, endpoint] as const] : [],
    );
    this.#state.setEndpoints(Object.fromEntries(endpoints));
    this.#measured = { routes: this.#toPublish(routes), tunnels: this.#toPublish(tunnels) };
  }

  /**
   * Selects the measurements to publish. A server may probe thousands of workers, and each worker's own report is
   * enough to show that the path between the two works.
   */
  #toPublish(
    all: readonly { readonly target: { readonly peer: MeshMember }; readonly mtu: number | undefined }[],
  ): PathMeasurements {
    const isEssential = (peer: MeshMember) => peer.isServer || this.#neighbors.has(peer);
    const entries = [...Map.groupBy(all, ({ target }) => target.peer)]
      // Take the minimum, because routes must work in every IP family.
      .map(([peer, results]) => ({ peer, mtu: Math.min(...results.map(({ mtu }) => mtu ?? NaN)) }))
      .filter(({ peer, mtu }) => (isEssential(peer) ? mtu >= 0 : mtu === 0 && peer.isReady))
      .sort((a, b) => Number(isEssential(b.peer)) - Number(isEssential(a.peer)));
    return Object.fromEntries(entries.slice(0, measurementsMax).map(({ peer, mtu }) => [peer.name, mtu]));
  }

  /**
   * Rotates the WireGuard key. Generates a new key when the current key is old, and retires the old key once the new
   * key is published.
   */
  #keyInUse(self: MeshMember): KeyPair {
    const { world, onChange } = this.#options;
    const [newest, former] = this.#state.wireguardKeys;
    if (former === undefined) {
      // A node that is down would not learn the new key, so wait for that node, but not forever.
      const isAnyAway = this.paths.values().some(({ peer }) => !peer.isReady);
      if (this.#state.keyAgeMs > keyAgeMsMax * (isAnyAway ? 2 : 1)) this.#state.addWireGuardKey();
    } else if (self.record?.wireguard?.key === newest!.key) {
      this.#cancelKeySwitch ??= world.clock.after(keySwitchDelayMs, () => {
        this.#cancelKeySwitch = undefined;
        this.#state.dropFormerKeys();
        onChange();
      });
    }
    return former ?? newest!;
  }

  #endpointOf({ name }: MeshMember): Endpoint | undefined {
    return getKey(this.#state.endpoints, name) as Endpoint | undefined;
  }

  get #mtu(): number {
    return Math.max(mtuRange.min, Math.min(this.#options.network.mtu, mtuRange.max));
  }

  #isOnLink(address: string): boolean {
    const route = this.#route.routeTowards(address);
    return route !== undefined && route.gateway === undefined;
  }

  #kernelRoutes() {
    return this.#options.network.podCidrs.flatMap((podCidr) => this.#route.routes(ipFamilyOf(podCidr)));
  }

  /** Reads the kernel's routes lazily, since they are only needed for a node behind NAT. */
  #takenAddresses(): (address: string) => boolean {
    const read = () =>
      this.#kernelRoutes()
        .filter(({ protocol, destination }) => protocol !== RTPROT_KUBUN && !destination.endsWith("/0"))
        .map(({ destination }) => cidrOf(destination))
        .concat(cidrsOf(this.#options.serviceCidr));
    let ranges: ReturnType<typeof read> | undefined;
    return (address) =>
      (ranges ??= read()).some((range) => cidrContainsIpString(range, address)) || this.#isOnLink(address);
  }
}
