/** The per-family part of a node's pod network: gateway, rules and forwarding. */
import {
  type Diagnosis,
  addressBits,
  type Cidr,
  cidrContains,
  cidrContainsIpString,
  cidrSize,
  equalJson,
  ipFamilyOf,
  formatCidr,
  formatIp,
  hostCidr,
  type IpFamily,
  type Logger,
} from "#lib/base/index.ts";
import {
  isErrno,
  kernelSupportsFamily,
  NftBatch,
  NftSocket,
  readSysctl,
  type RouteSocket,
} from "#lib/netlink/index.ts";
import { setMetadataClients } from "./metadata-rules.ts";
import { gatewayOf } from "./ranges.ts";
import {
  addHostPorts,
  egressProbeChain,
  type NetworkRules,
  removeHostPorts,
  setDirectRoutes,
  podNetworkTableBatch,
} from "./rules.ts";
import { HostFirewalls } from "./firewall/host-firewalls.ts";
import type { FirewallPort, PodTraffic } from "./firewall/plan.ts";
import { PublishedPortFilter } from "./firewall/published-ports.ts";
import type { IpReservation } from "./pool.ts";
import { Router } from "./router.ts";
import type { PeerRoute } from "./types.ts";

export interface IpFamilyNetworkOptions extends Omit<NetworkRules, "table"> {
  readonly log: Logger;
  /** Where the original sysctl values are saved. */
  readonly directory: string;
  readonly ownPorts: readonly FirewallPort[];
  /** Networks, of either family, that may route to pods and Services. */
  readonly routedNetworks: readonly Cidr[];
}

/** Interface indexes on the host. */
export interface HostDevices {
  readonly loopback: number;
  readonly lanBridges: readonly number[];
}

export class IpFamilyNetwork {
  readonly family: IpFamily;
  /** The node's address as seen by its pods. */
  readonly gateway: string;
  readonly #options: IpFamilyNetworkOptions;
  readonly #firewalls: HostFirewalls;
  readonly #router: Router;
  #traffic: PodTraffic;
  /** The nf_tables table alternates between these names, so that a replacement can coexist with the old table. */
  readonly #tableNames: readonly [string, string];
  #rules: NetworkRules;
  #socket: NftSocket | undefined;

  /** Throws if the CIDRs are unusable. */
  constructor(options: IpFamilyNetworkOptions) {
    const { podCidr, clusterCidr, devicePrefix, log } = options;
    const range = `the pod CIDR ${formatCidr(podCidr)}`;
    if (cidrSize(podCidr) < 8n) {
      throw new Error(`${range} is too small: it needs a /${addressBits[podCidr.family] - 3} or larger`);
    }
    if (!cidrContains(clusterCidr, podCidr) || clusterCidr.prefixLength > podCidr.prefixLength) {
      throw new Error(`${range} is outside the cluster CIDR ${formatCidr(clusterCidr)}`);
    }
    this.family = podCidr.family;
    this.gateway = gatewayOf(podCidr);
    this.#options = options;
    this.#firewalls = new HostFirewalls(log);
    const isOfFamily = ({ family }: Cidr) => family === this.family;
    const routedNetworks = options.routedNetworks.filter(isOfFamily);
    const serviceCidr = options.reserved?.serviceCidrs.find(isOfFamily);
    this.#router = new Router({ ...options, serviceCidr, routedNetworks, socket: () => this.#nft });
    this.#traffic = { devicePrefix, podCidr, clusterCidr, ports: options.ownPorts, peers: [], routedNetworks };
    this.#tableNames = [`kubun-pods-${devicePrefix}-a`, `kubun-pods-${devicePrefix}-b`];
    this.#rules = { ...options, table: this.#tableNames[0] };
  }

  start(route: RouteSocket, devices: HostDevices, reservations: Iterable<IpReservation>): void {
    if (this.family === "IPv6" && readSysctl("net/ipv6/conf/lo/disable_ipv6") !== "0") {
      const remedy = kernelSupportsFamily("IPv6")
        ? "set net.ipv6.conf.all.disable_ipv6 to 0"
        : "start its kernel without ipv6.disable=1";
      throw new Error(`the cluster uses IPv6, which is switched off on this machine; ${remedy}`);
    }
    this.#makeRouter(route, devices);
    this.setRules(reservations);
  }

  /** Restores settings that other software has changed. Returns the problems that remain. */
  async repairHost(route: RouteSocket, devices: HostDevices): Promise<readonly Diagnosis<"HostNetworkConflict">[]> {
    const addresses = route.addresses(this.family);
    this.#makeRouter(route, devices, addresses);
    const { clusterCidr, podCidr, reserved } = this.#options;
    const ranges = [clusterCidr, ...(reserved?.serviceCidrs ?? [])];
    // Skip kubun's own addresses: those on `lo`, and the tunnel's.
    const clashes = addresses.flatMap(
      ({ interfaceIndex, address: withPrefix }): Diagnosis<"HostNetworkConflict"> | [] => {
        const address = withPrefix.split("/")[0];
        const range = ranges.find((each) => cidrContainsIpString(each, address));
        if (range === undefined || interfaceIndex === devices.loopback || address === formatIp(podCidr)) return [];
        return {
          code: "HostNetworkConflict",
          detail: `The device ${route.link(interfaceIndex)?.name} has the address ${address}, which is in the cluster's range ${formatCidr(range)}, so packets are misrouted in both networks.`,
          remedy: "Move that device's network to a different address range.",
        };
      },
    );
    return [...clashes, ...(await this.#firewalls.admit(this.#traffic))];
  }

  /**
   * Allows traffic from other nodes: immediately in the forward guard, and in the host's firewalls at the next
   * `repairHost`.
   */
  setPeers(routes: readonly PeerRoute[]): void {
    const direct = routes.filter(({ encapsulation }) => encapsulation === "routes");
    const peers = [...new Set(direct.map(({ address }) => address))].sort();
    if (peers.join() !== this.#traffic.peers.join()) this.#traffic = { ...this.#traffic, peers };
    // A peer may use plain routes toward this node even while this node uses a tunnel.
    this.#router.setNodes([...new Set([...peers, ...routes.flatMap(({ senders = [] }) => senders)])].sort());

    const directRoutes = direct.flatMap(({ podCidr, source }) =>
      source !== undefined && ipFamilyOf(podCidr) === this.family ? [{ podCidr, source }] : [],
    );
    if (equalJson(directRoutes, this.#rules.directRoutes ?? [])) return;
    this.#changeRules({ ...this.#rules, directRoutes }, setDirectRoutes);
  }

  /** Lets these pod addresses, of either family, reach the cloud's metadata service. */
  setMetadataClients(addresses: readonly string[]): void {
    const metadataClients = addresses.filter((each) => ipFamilyOf(each) === this.family);
    if (equalJson(metadataClients, this.#rules.metadataClients ?? [])) return;
    this.#changeRules({ ...this.#rules, metadataClients }, setMetadataClients);
  }

  #changeRules(rules: NetworkRules, write: (batch: NftBatch, rules: NetworkRules) => void): void {
    // Without a table, the next repair creates one with these rules.
    if (this.hasRules) {
      const batch = new NftBatch(this.family);
      write(batch, rules);
      this.#nft.commit(batch);
    }
    this.#rules = rules;
  }

  /** Makes the next `repairHost` allow the pods of all nodes to reach these ports. */
  setGatewayPorts(gatewayPorts: readonly number[]): void {
    const present = this.#traffic.gatewayPorts ?? [];
    if (gatewayPorts.join() !== present.join()) this.#traffic = { ...this.#traffic, gatewayPorts };
  }

  #makeRouter(route: RouteSocket, { loopback, lanBridges }: HostDevices, present = route.addresses(this.family)): void {
    this.#router.ensure(lanBridges);
    const address = hostCidr(this.gateway);
    if (!present.some((each) => each.address === address)) route.addAddress({ interfaceIndex: loopback, address });
  }

  get hasRules(): boolean {
    return this.#nft.table(this.#rules.table) !== undefined;
  }

  /** Number of egress probe packets that were about to leave the host. Undefined while the rules are missing. */
  get egressProbeCount(): number | undefined {
    return this.#nft.counters(this.#rules.table).find(({ chain }) => chain === egressProbeChain)?.packets;
  }

  /** Creates the new table before deleting the old table, so that a packet in flight always finds one of the two. */
  setRules(reservations: Iterable<IpReservation>): void {
    const [old, ...surplus] = this.#tables();
    this.#deleteTables(surplus);
    const [first, second] = this.#tableNames;
    this.#rules = { ...this.#rules, table: old === first ? second : first };
    this.#nft.commit(podNetworkTableBatch(this.#rules, reservations));
    if (old !== undefined) this.#deleteTables([old]);
  }

  addHostPorts(reservation: IpReservation): void {
    const batch = new NftBatch(this.family);
    addHostPorts(batch, this.#rules, reservation);
    this.#nft.commit(batch);
  }

  /** `all` is every reservation on the node, including this one. */
  removeHostPorts(reservation: IpReservation, all: Iterable<IpReservation>): void {
    const batch = new NftBatch(this.family);
    removeHostPorts(batch, this.#rules, reservation);
    try {
      this.#nft.commit(batch);
    } catch (error) {
      // `attach` failed before it added the rules, or other software has flushed them.
      if (!isErrno(error, "ENOENT")) throw error;
      this.setRules([...all].filter((each) => each !== reservation));
    }
  }

  /** Works without `start`. */
  async destroy(route: RouteSocket, loopback: number | undefined): Promise<void> {
    if (!kernelSupportsFamily(this.family)) return;
    this.#deleteTables(this.#tables());
    await this.#firewalls.withdraw(this.#traffic);
    await new PublishedPortFilter(this.#traffic.clusterCidr).apply([]);
    if (loopback !== undefined) route.deleteAddress({ interfaceIndex: loopback, address: hostCidr(this.gateway) });
    this.#router.destroy();
  }

  /** Closes the socket, but leaves the rules in place. */
  close(): void {
    this.#socket?.[Symbol.dispose]();
    this.#socket = undefined;
  }

  #tables(): string[] {
    return this.#tableNames.filter((table) => this.#nft.table(table) !== undefined);
  }

  #deleteTables(tables: readonly string[]): void {
    const batch = new NftBatch(this.family);
    for (const table of tables) batch.deleteTable(table);
    this.#nft.commit(batch);
  }

  get #nft(): NftSocket {
    return (this.#socket ??= new NftSocket(this.family));
  }
}
