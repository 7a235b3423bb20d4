/** The pod network of one node: addresses, interfaces, routes and rules. */
import {
  type Cancel,
  type Cidr,
  cidrContainsIpString,
  cidrOf,
  cidrsOf,
  type Diagnosis,
  errorMessage,
  ipFamilyOf,
  formatCidr,
  hostCidr,
  type IpFamily,
  type World,
} from "#lib/base/index.ts";
import { directoryOwnerDigest } from "#lib/base/io.ts";
import { existsSync, readFileSync } from "node:fs";
import { removeTreeSync } from "#lib/linux/io.ts";
import {
  isErrno,
  type Link,
  type Route,
  RouteSocket,
  RTPROT_KERNEL,
  RTPROT_KUBUN,
  writeSysctl,
} from "#lib/netlink/index.ts";
import { type Listener, parseListeners } from "./listeners.ts";
import { addressHashOf, echoAddressOf, proberAddressOf } from "./ranges.ts";
import { avoidHostListeners, hostPortConflict, isReservedHostPort, type ReservedHostPorts } from "./rules.ts";
import type { AttachRequest, PeerRoute, PodNetwork, PathProbeConfig } from "./types.ts";
import { redirectDockerDns } from "./docker-dns.ts";
import { IpFamilyNetwork, type HostDevices } from "./family-network.ts";
import type { FirewallPort } from "./firewall/plan.ts";
import { lanBridgesOf } from "./forward-guard.ts";
import { PodProbe, type ProbeRole } from "./probe.ts";
import { noPathProbes, Overlay } from "./overlay.ts";
import { ipv6MtuMin } from "./paths/forwarding.ts";
import { AddressPool, poolDirectoryOf, type IpReservation } from "./pool.ts";
import { documentationAddresses, findUplinks } from "./uplinks.ts";
import { hostMacOf, setUpPodVeth } from "./pod-veth.ts";

/** For dual stack, each CIDR is a comma-separated list: `10.42.0.0/24,fd00:42::/64`. */
export interface PodNetworkOptions {
  readonly world: World;
  /** Stores the address reservations. Its path also distinguishes the interfaces of several agents on one host. */
  readonly directory: string;
  /** This node's pod CIDR, such as `10.42.0.0/24`. Its first host address is the pods' gateway. */
  readonly podCidr: string;
  /** The cluster's pod CIDR, such as `10.42.0.0/16`. Traffic within it is not masqueraded. */
  readonly clusterCidr: string;
  /** Defaults to the smallest MTU of the uplinks and the interfaces that reach other nodes. */
  readonly mtu?: number;
  /** What host ports must not take: the node's own TCP ports, and Service addresses. */
  readonly reserved?: { readonly ports: readonly number[]; readonly serviceCidr: string };
  /**
   * Returns the inodes of the listening sockets that give way to a host port. These are the HTTP proxy's sockets, which
   * it opens even while a pod has the port, so the outcome must not depend on which of the two came first.
   */
  readonly yieldingSockets?: () => readonly number[];
  /** Node ports that the host's firewalls must let pods reach. */
  readonly ownPorts?: readonly FirewallPort[];
  /** Networks that may route to pods and Services through this node. Defaults to none. */
  readonly routedNetworks?: readonly Cidr[];
  /** If true, no packet to another node's pods leaves unencrypted once `start` has run. */
  readonly mustEncrypt?: boolean;
}

type NodeAttachRequest = Omit<AttachRequest, "pod"> & { readonly pod?: { readonly namespace: string } };

interface ListedAddress {
  readonly address: string;
  readonly namespace: string;
}

export interface NodePodNetwork extends PodNetwork {
  attach(request: NodeAttachRequest): Promise<{ readonly ips: readonly string[] }>;
  /** The pods' gateway address in each IP family, such as `10.42.0.1`. They are on `lo` after `start`. */
  readonly gateways: readonly string[];
  readonly podCidrs: readonly string[];
  /** The pod MTU. */
  readonly mtu: number;
  /** Name of the WireGuard interface, which must exist before `setPeers` gets a WireGuard route. */
  readonly wireguardDevice: string;
  /** Replaces the routes to other nodes' pods. If some routes fail, applies the rest and then throws. */
  setPeers(peers: readonly PeerRoute[], probing?: PathProbeConfig): void;
  /** Sets the namespaces whose pods may reach the cloud's metadata service. If it throws, `repair` retries. */
  allowCloudMetadata(namespaces: ReadonlySet<string>): void;
  /**
   * Keeps the addresses that pods' stored statuses list from going to other namespaces. Policies and proxies follow
   * those statuses, and a tenant can make the write fail that would remove a released address.
   */
  followListedAddresses(list: () => readonly ListedAddress[]): void;
  /** Returns whether a pod uses this TCP host port, on any address. */
  hasHostPort(port: number): boolean;
  /**
   * Sets the TCP ports on the first gateway that the pods of all nodes may reach. Takes effect at the next
   * `repairHost`.
   */
  admitToGateway(ports: readonly number[]): void;
  /**
   * Restores sysctls, and allows pod traffic through each firewall. Returns the host problems that it cannot repair.
   */
  repairHost(): Promise<readonly Diagnosis<"HostNetworkConflict">[]>;
  /** Returns the interface to which the kernel routes a pod address, if that differs from kubun's route. */
  detourOf(address: string): string | undefined;
  /**
   * Returns the IP families in which this host has an outbound route, but does not forward new pod connections along
   * that route. `send` must send a packet from the prober (see `probe.ts`). That packet is dropped before it leaves the
   * host.
   */
  findBlockedEgress(send: (address: string) => Promise<void>): Promise<readonly IpFamily[]>;
  /**
   * Creates the connectivity probe, which uses the last two addresses of each pod CIDR. The caller must dispose of it.
   */
  createProbe(): PodProbe;
  readonly echoAddresses: readonly string[];
  readonly proberAddresses: readonly string[];
}

const loopbackDevice = "lo";
const problemsOfOneKindMax = 3;
const ethernetMtu = 1_500;
/**
 * Deleting an interface blocks for about 15 ms. A pod's namespace usually goes away right after `detach`, and the
 * kernel then deletes the interface in the background. So `detach` only removes the route, and any remaining interfaces
 * are deleted in one batch after this delay.
 */
const reapDelayMs = 2000;

/** Returns the part of interface and namespace names that tells the agents on one host apart. */
export const ownerIdOf = (directory: string): string => directoryOwnerDigest(directory).toString("hex").slice(0, 5);

export function createPodNetwork(options: PodNetworkOptions): NodePodNetwork {
  return new RoutedPodNetwork(options);
}

class RoutedPodNetwork implements NodePodNetwork {
  readonly gateways: readonly string[];
  readonly echoAddresses: readonly string[];
  readonly proberAddresses: readonly string[];
  readonly podCidrs: readonly string[];
  readonly wireguardDevice: string;
  readonly #overlay: Overlay;
  readonly #tunnelDevices: readonly string[];
  readonly #options: PodNetworkOptions;
  readonly #pool: AddressPool;
  readonly #families: readonly IpFamilyNetwork[];
  readonly #devicePrefix: string;
  readonly #reserved: ReservedHostPorts | undefined;
  #route: RouteSocket | undefined;
  readonly #reapGroup: number;
  #cancelReap: Cancel | undefined;
  #mtu = ethernetMtu;
  /** Foreign routes found by the last `repair`. */
  #strayRoutes: readonly Diagnosis<"HostNetworkConflict">[] = [];
  #failedRepairs: readonly Diagnosis<"HostNetworkConflict">[] = [];
  /** Set by `start`, and refreshed by each `repair`. */
  #devices: HostDevices | undefined;
  #peerAddresses: ReadonlySet<string> = new Set();
  #metadataNamespaces: ReadonlySet<string> = new Set();
  #listedAddresses: () => readonly ListedAddress[] = () => [];

  constructor(options: PodNetworkOptions) {
    const { world, directory, ownPorts = [], routedNetworks = [] } = options;
    const hash = directoryOwnerDigest(directory);
    const devicePrefix = `kub${ownerIdOf(directory)}`;
    const reserved = options.reserved && { ...options.reserved, serviceCidrs: cidrsOf(options.reserved.serviceCidr) };
    const podCidrs = cidrsOf(options.podCidr);
    const clusterCidrs = cidrsOf(options.clusterCidr);
    this.#families = podCidrs.map((podCidr) => {
      const clusterCidr = clusterCidrs.find(({ family }) => family === podCidr.family) ?? clusterCidrs[0]!;
      return new IpFamilyNetwork({
        log: world.log,
        directory,
        devicePrefix,
        podCidr,
        clusterCidr,
        reserved,
        ownPorts,
        routedNetworks,
      });
    });
    this.gateways = this.#families.map(({ gateway }) => gateway);
    this.echoAddresses = podCidrs.map(echoAddressOf);
    this.proberAddresses = podCidrs.map(proberAddressOf);
    const devices = { vxlan: `${devicePrefix}-vxlan`, wireguard: `${devicePrefix}-wg` };
    this.podCidrs = podCidrs.map(formatCidr);
    this.wireguardDevice = devices.wireguard;
    this.#overlay = new Overlay({ devices, podCidrs, clusterCidrs });
    this.#tunnelDevices = Object.values(devices);
    this.#options = options;
    this.#devicePrefix = devicePrefix;
    this.#reserved = reserved;
    this.#pool = new AddressPool(poolDirectoryOf(directory), podCidrs);
    // Link groups are shared by all software on the host. A large pseudorandom number avoids collisions.
    this.#reapGroup = (hash.readUInt32LE() & 0x3fffffff) + 0x40000000;
  }

  async start(): Promise<void> {
    if (this.#route !== undefined) return;
    try {
      this.#route = new RouteSocket();
      this.#prepare(this.#route);
      await this.repairHost();
    } catch (error) {
      this.#close();
      const reason = isErrno(error, "EPERM", "EACCES") ? "it needs root (CAP_NET_ADMIN)" : (error as Error).message;
      throw new Error(`cannot set up the pod network: ${reason}`, { cause: error });
    }
  }

  async attach(request: NodeAttachRequest): Promise<{ readonly ips: readonly string[] }> {
    const route = this.#started();
    const existing = this.#pool.get(request.sandboxId);
    const namespace = request.pod?.namespace;
    const avoided = new Set(
      this.#listedAddresses().flatMap((each) => (each.namespace === namespace ? [] : each.address)),
    );
    const reservation =
      existing ??
      this.#pool.reserve({ ...request, namespace, portMappings: this.#admitHostPorts(request.portMappings) }, avoided);
    try {
      // This comes first, because the address may have belonged to a pod that was allowed.
      this.#updateMetadataClients();
      const addresses = reservation.addresses.map((address) => ({ address, gateway: this.#gatewayFor(address)! }));
      setUpPodVeth(route, request.netnsPath, { device: this.#device(reservation), addresses, mtu: this.#mtu });
      if (request.dockerDns) redirectDockerDns(request.netnsPath, request.dockerDns.address);
      for (const family of this.#families) family.addHostPorts(reservation);
    } catch (error) {
      if (existing === undefined) this.#release(reservation);
      throw error;
    }
    return { ips: reservation.addresses };
  }

  followListedAddresses(list: () => readonly ListedAddress[]): void {
    this.#listedAddresses = list;
  }

  #admitHostPorts(wanted: AttachRequest["portMappings"]): IpReservation["portMappings"] {
    const reserved = this.#reserved;
    const conflict = hostPortConflict(wanted, this.#pool.list());
    if (conflict !== undefined) throw new Error(`host port ${conflict.hostPort}/${conflict.protocol} is in use`);
    return wanted.map((mapping) => {
      const port = `host port ${mapping.hostPort}/${mapping.protocol}`;
      if (isReservedHostPort(mapping, reserved)) throw new Error(`${port} belongs to the node`);
      const listeners = listenersOf(mapping.protocol);
      const yielding = this.#options.yieldingSockets?.() ?? [];
      const admitted = avoidHostListeners(
        mapping,
        listeners.filter(({ inode = -1 }) => !yielding.includes(inode)),
        reserved,
      );
      if (admitted === undefined) throw new Error(`${port} is in use by a process on the node`);
      return admitted;
    });
  }

  deviceOf(sandboxId: string): string | undefined {
    const reservation = this.#pool.get(sandboxId);
    return reservation && this.#device(reservation);
  }

  async detach(sandboxId: string): Promise<void> {
    const reservation = this.#pool.get(sandboxId);
    if (reservation !== undefined) this.#release(reservation);
  }

  async retain(sandboxIds: ReadonlySet<string>): Promise<void> {
    const stale = [...this.#pool.list()].filter((reservation) => !sandboxIds.has(reservation.sandboxId));
    for (const reservation of stale) this.#release(reservation);
  }

  async repair(rewire: (sandboxId: string) => Promise<void>): Promise<void> {
    const failures: Diagnosis<"HostNetworkConflict">[] = [];
    const fail = (what: string, error: unknown, remedy: string): void => {
      failures.push({
        code: "HostNetworkConflict",
        detail: `${what} cannot be repaired: ${errorMessage(error)}`,
        remedy,
      });
    };
    try {
      for (const sandboxId of this.#repairRulesAndFindBroken()) {
        const device = this.deviceOf(sandboxId);
        const remedy = `Delete the pod with the address ${this.#pool.get(sandboxId)?.addresses[0]}; "kubectl get pods -A -o wide" shows it.`;
        await rewire(sandboxId).catch((error: unknown) => fail(`The device ${device} of a pod`, error, remedy));
      }
    } catch (error) {
      fail("The rules and routes of pods", error, "Fix the cause, or reboot this machine.");
    }
    this.#failedRepairs = failures.slice(0, problemsOfOneKindMax);
  }

  #repairRulesAndFindBroken(): readonly string[] {
    const route = this.#started();
    const reservations = [...this.#pool.list()];
    for (const family of this.#families.filter(({ hasRules }) => !hasRules)) {
      this.#options.world.log.warn("recreating missing pod network rules", { family: family.family });
      family.setRules(reservations);
    }
    this.#updateMetadataClients();
    this.#followUplinks(route);
    const links = new Map(route.links().map((link) => [link.name, link]));
    this.#devices = this.#devicesAmong(route, [...links.values()]);
    const routes = this.#families.flatMap(({ family }) => route.routes(family));
    this.#strayRoutes = this.#findStrayRoutes(routes, links.values());
    const devicesOf = new Map(routes.map(({ destination, interfaceIndex }) => [destination, interfaceIndex]));
    const isIntact = (reservation: IpReservation): boolean => {
      const link = links.get(this.#device(reservation));
      return (
        link?.mtu === this.#mtu &&
        Buffer.from(link.address).equals(hostMacOf(reservation.addresses[0]!)) &&
        reservation.addresses.every((each) => devicesOf.get(hostCidr(each)) === link.index)
      );
    };
    return reservations.filter((reservation) => !isIntact(reservation)).map(({ sandboxId }) => sandboxId);
  }

  /**
   * Finds routes added by network managers such as connman and dhcpcd, which mistake pod interfaces for NICs. An
   * administrator's deliberate route through a pod has a gateway and is not a default route, so it is ignored.
   */
  #findStrayRoutes(routes: readonly Route[], links: Iterable<Link>): readonly Diagnosis<"HostNetworkConflict">[] {
    const own = new Map(
      [...links].filter(({ name }) => name.startsWith(this.#devicePrefix)).map(({ index, name }) => [index, name]),
    );
    return routes
      .filter(
        ({ interfaceIndex, protocol }) => own.has(interfaceIndex) && ![RTPROT_KUBUN, RTPROT_KERNEL].includes(protocol),
      )
      .filter(({ gateway, destination }) => gateway === undefined || destination.endsWith("/0"))
      .slice(0, problemsOfOneKindMax)
      .map(({ destination, interfaceIndex }) => ({
        code: "HostNetworkConflict",
        detail: `Other software routes packets for ${destination} into the device of a pod.`,
        remedy: `Make the network manager ignore the devices kub*. Then, on this node, run: ip route delete ${destination} dev ${own.get(interfaceIndex)}`,
      }));
  }

  #devicesAmong(route: RouteSocket, links: readonly Link[]): HostDevices {
    const loopback = links.find(({ name }) => name === loopbackDevice)!.index;
    return { loopback, lanBridges: lanBridgesOf(links, findUplinks(route, this.#peerAddresses)) };
  }

  /** Updates the pod MTU from the uplinks. Keeps it unchanged while the host has none. */
  #followUplinks(route: RouteSocket): void {
    const uplinks = findUplinks(route, this.#peerAddresses).filter(({ name }) => !name.startsWith(this.#devicePrefix));
    const has = (wanted: IpFamily) => this.#families.some(({ family }) => family === wanted);
    const smallest = uplinks.length === 0 ? this.#mtu : Math.min(...uplinks.map(({ mtu }) => mtu));
    this.#mtu = this.#options.mtu ?? Math.max(smallest, has("IPv6") ? ipv6MtuMin : 0);
    // systemd-networkd and `sysctl --system` can disable forwarding for one interface while `ip_forward` stays on.
    if (has("IPv4")) for (const { name } of uplinks) writeSysctl(`net/ipv4/conf/${name}/forwarding`, "1");
  }

  async repairHost(): Promise<readonly Diagnosis<"HostNetworkConflict">[]> {
    const route = this.#started();
    const problems = [...this.#strayRoutes, ...this.#failedRepairs];
    for (const family of this.#families) problems.push(...(await family.repairHost(route, this.#devices!)));
    return problems;
  }

  detourOf(address: string): string | undefined {
    const route = this.#started();
    const own = route
      .routes(ipFamilyOf(address))
      .filter(
        ({ destination, protocol }) => protocol === RTPROT_KUBUN && cidrContainsIpString(cidrOf(destination), address),
      );
    const chosen = route.routeTowards(address)?.interfaceIndex;
    if (own.length === 0 || chosen === undefined || own.some(({ interfaceIndex }) => interfaceIndex === chosen))
      return undefined;
    return route.link(chosen)?.name;
  }

  async findBlockedEgress(send: (address: string) => Promise<void>): Promise<readonly IpFamily[]> {
    const blocked: IpFamily[] = [];
    for (const network of this.#families) {
      const address = documentationAddresses[network.family];
      const before = network.egressProbeCount;
      if (before === undefined || this.#started().routeTowards(address) === undefined) continue;
      await send(address);
      if (network.egressProbeCount === before) blocked.push(network.family);
    }
    return blocked;
  }

  createProbe(): PodProbe {
    const { world } = this.#options;
    const addressesOf = { prober: this.proberAddresses, echo: this.echoAddresses };
    const wire = (role: ProbeRole, netnsPath: string): void => {
      const addresses = addressesOf[role].map((address) => ({ address, gateway: this.#gatewayFor(address)! }));
      setUpPodVeth(this.#started(), netnsPath, { device: `${this.#devicePrefix}-${role}`, addresses, mtu: this.#mtu });
    };
    return new PodProbe({ clock: world.clock, wire, mtu: () => this.#mtu, echoAddresses: this.echoAddresses });
  }

  allowCloudMetadata(namespaces: ReadonlySet<string>): void {
    this.#metadataNamespaces = namespaces;
    this.#updateMetadataClients();
  }

  #updateMetadataClients(): void {
    const allowed = [...this.#pool.list()].filter(({ namespace = "" }) => this.#metadataNamespaces.has(namespace));
    for (const family of this.#families) family.setMetadataClients(allowed.flatMap(({ addresses }) => addresses));
  }

  hasHostPort(port: number): boolean {
    const mappings = [...this.#pool.list()].flatMap(({ portMappings }) => portMappings);
    return mappings.some(({ protocol, hostPort }) => protocol === "TCP" && hostPort === port);
  }

  admitToGateway(ports: readonly number[]): void {
    this.#families[0]!.setGatewayPorts(ports);
  }

  get mtu(): number {
    return this.#mtu;
  }

  setPeers(peers: readonly PeerRoute[], probing = noPathProbes): void {
    const route = this.#started();
    const addresses = new Set(peers.map(({ address }) => address));
    const hasNewAddress = !addresses.isSubsetOf(this.#peerAddresses);
    this.#peerAddresses = addresses;
    if (hasNewAddress) this.#followUplinks(route);
    for (const family of this.#families) family.setPeers(peers);
    const { mustEncrypt = false } = this.#options;
    const errors = this.#overlay.apply(route, { ...probing, peers, mtu: this.#mtu, mustEncrypt });
    if (errors.length > 0) throw new AggregateError(errors, `${errors.length} routes to other nodes cannot be set`);
  }

  async destroy(): Promise<void> {
    const route = (this.#route ??= new RouteSocket());
    try {
      this.#discard(route, () => true);
      this.#cancelReap?.();
      this.#cancelReap = undefined;
      route.deleteLinkGroup(this.#reapGroup);
      const [error] = this.#overlay.apply(route, { ...noPathProbes, peers: [], mtu: this.#mtu, mustEncrypt: false });
      if (error !== undefined) throw error;
      for (const family of this.#families) await family.destroy(route, route.link(loopbackDevice)?.index);
      this.#pool.load();
      this.#pool.clear();
      removeTreeSync(this.#options.directory);
    } finally {
      this.#close();
    }
  }

  #close(): void {
    for (const family of this.#families) family.close();
    this.#route?.[Symbol.dispose]();
    this.#route = undefined;
  }

  #prepare(route: RouteSocket): void {
    this.#pool.load();
    const loopback = route.link(loopbackDevice);
    if (loopback === undefined) throw new Error("this network namespace has no lo");
    if (!loopback.up) route.setUp(loopback.index);
    this.#devices = this.#devicesAmong(route, route.links());
    for (const family of this.#families) family.start(route, this.#devices, this.#pool.list());
    this.#followUplinks(route);
    const inUse = new Set([...this.#pool.list()].map((reservation) => this.#device(reservation)));
    for (const device of this.#tunnelDevices) inUse.add(device);
    if (this.#options.mustEncrypt) this.#overlay.removeCleartextRoutes(route);
    this.#discard(route, (device) => !inUse.has(device));
  }

  /** Moves interfaces into the link group that is deleted in one batch. */
  #discard(route: RouteSocket, select: (device: string) => boolean): void {
    for (const { name, index } of route.links()) {
      if (name.startsWith(this.#devicePrefix) && select(name)) this.#discardLink(route, index);
    }
  }

  #discardLink(route: RouteSocket, index: number): void {
    try {
      route.setLink(index, { group: this.#reapGroup });
    } catch (error) {
      // The pod's namespace is already gone, and the kernel has deleted the interface.
      if (!isErrno(error, "ENODEV")) throw error;
      return;
    }
    this.#cancelReap ??= this.#options.world.clock.after(reapDelayMs, () => {
      this.#cancelReap = undefined;
      try {
        this.#route?.deleteLinkGroup(this.#reapGroup);
      } catch (error) {
        this.#options.world.log.warn("failed to delete the network interfaces of removed pods", { error });
      }
    });
  }

  #release(reservation: IpReservation): void {
    const route = this.#started();
    for (const address of reservation.addresses) route.deleteRoute({ destination: hostCidr(address) });
    const link = route.link(this.#device(reservation));
    if (link !== undefined) this.#discardLink(route, link.index);
    for (const family of this.#families) family.removeHostPorts(reservation, this.#pool.list());
    this.#pool.release(reservation);
  }

  /** Returns the gateway in the IP family of an address or CIDR, or undefined if the node lacks that family. */
  #gatewayFor(address: string): string | undefined {
    return this.gateways.find((gateway) => ipFamilyOf(gateway) === ipFamilyOf(address));
  }

  /** The interface name limit leaves seven hex digits after the prefix. */
  #device({ addresses }: IpReservation): string {
    const digest = Buffer.from(addressHashOf(addresses[0]!)).readUInt32BE();
    return `${this.#devicePrefix}${(digest & 0x0fffffff).toString(16)}`;
  }

  #started(): RouteSocket {
    if (this.#route === undefined) throw new Error("the pod network is not started");
    return this.#route;
  }
}

/** Lists the listening sockets in the calling thread's network namespace. */
export function listenersOf(protocol: "TCP" | "UDP"): readonly Listener[] {
  const name = protocol === "TCP" ? "tcp" : "udp";
  return [name, `${name}6`].flatMap((table) => {
    const path = `/proc/thread-self/net/${table}`;
    // A kernel without IPv6 has only the first table.
    return existsSync(path) ? parseListeners(name, readFileSync(path, "utf8")) : [];
  });
}
