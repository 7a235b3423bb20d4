/**
 * Machines on one Ethernet segment: network namespaces that are joined by a bridge. Everything disappears with this
 * process, because nothing has a name outside of it.
 */
import { closeSync, openSync, writeFileSync } from "node:fs";
import { anyAddress, ipFamilyOf, ipBytes, type IpFamily } from "#lib/base/index.ts";
import { inNetworkNamespace, unshareNetworkNamespace } from "#lib/linux/io.ts";
import { nft, NftBatch, NftSocket, RouteSocket } from "#lib/netlink/index.ts";

export interface Machine {
  readonly number: number;
  readonly name: string;
  readonly address: string;
  /** Returns the command to run `command` on this machine. */
  inside(command: readonly string[]): readonly string[];
}

export interface SegmentMachine extends Machine {
  /** There is one address for each IP family of the segment. The first one is `address`. */
  readonly addresses: readonly string[];
  /** Calls `body`, which must be synchronous, in the network namespace of the machine. */
  run<T>(body: () => T): T;
  /** Disconnects or connects the machine. */
  setConnected(isConnected: boolean): void;
  /** Drops IPv4 packets from these machines: all of them, or only those to one TCP port. */
  setDeaf(to: readonly SegmentMachine[], port?: number): void;
  /** Moves the machine between its first addresses and a second set, as a DHCP client would. */
  changeAddress(): void;
  /** Gives the machine a new network namespace, without the devices and rules of the old one. It is disconnected then. */
  reset(): void;
}

export const bridge = "kubun-chaos";
const table = "kubun-chaos";
const networks = { near: 78, far: 79 } as const;
const gatewayNumber = 254;
/** The second address of a machine is higher by this number. */
const secondAddressOffset = 100;
const addressOf = (family: IpFamily, network: number, number: number): string =>
  family === "IPv4" ? `192.168.${network}.${number}` : `2001:db8:${network}::${number}`;
const withPrefix = (address: string): string => `${address}/${ipFamilyOf(address) === "IPv4" ? 24 : 64}`;
/** The bridge's address, at which the machines reach this process. */
export const gatewayAddress = addressOf("IPv4", networks.near, gatewayNumber);
/** Returns the name of the machine's veth on the bridge side. */
export const bridgeVethName = (number: number): string => `chaos${number}`;

interface SegmentOptions {
  readonly behindRouter?: number;
  /**
   * Places the segment behind a machine of another segment, with addresses 192.168.`network`.x and machine names
   * prefixed with `name`.
   */
  readonly site?: { readonly router: SegmentMachine; readonly name: string; readonly network: number };
  /** The default is IPv4. */
  readonly families?: readonly IpFamily[];
}

export class NetworkSegment implements Disposable {
  readonly machines: readonly SegmentMachine[];
  readonly #families: readonly IpFamily[];
  readonly #site: SegmentOptions["site"];
  /** The key is the number of the machine. */
  readonly #namespaces = new Map<number, number>();

  /**
   * Needs root, and a network namespace that no other program uses. The machine with the number `behindRouter` has a network of its
   * own, and this namespace is its router.
   */
  constructor(count: number, { behindRouter, site, families = ["IPv4"] }: SegmentOptions = {}) {
    this.#families = families;
    this.#site = site;
    using route = this.#routeAtBridge();
    route.setUp(route.link("lo")!.index);
    route.addDevice({ name: bridge, kind: "bridge" });
    const { index } = route.link(bridge)!;
    route.setUp(index);
    this.#addGateways(route, index, site?.network ?? networks.near);
    // Set a fixed MAC address. Otherwise the bridge would take the lowest MAC address of its ports, which changes when
    // a machine is reset.
    route.setLink(index, { mac: Uint8Array.of(2, 0x78, 0, 0, 0, gatewayNumber) });
    this.machines = Array.from({ length: count }, (_, i) =>
      this.#add(i + 1 === behindRouter ? undefined : index, i + 1),
    );
    if (behindRouter === undefined) return;
    writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
    if (families.includes("IPv6")) writeFileSync("/proc/sys/net/ipv6/conf/all/forwarding", "1");
  }

  #routeAtBridge(): RouteSocket {
    return this.#site?.router.run(() => new RouteSocket()) ?? new RouteSocket();
  }

  #addGateways(route: RouteSocket, interfaceIndex: number, network: number): void {
    for (const family of this.#families) {
      route.addAddress({ interfaceIndex, address: withPrefix(addressOf(family, network, gatewayNumber)) });
    }
  }

  [Symbol.dispose](): void {
    using route = this.#routeAtBridge();
    // Delete the devices now. The kernel would remove them with their namespaces, but asynchronously, and a new segment
    // may need their names before then.
    for (const name of [bridge, ...this.machines.map(({ number }) => bridgeVethName(number))]) {
      const link = route.link(name);
      if (link !== undefined) route.deleteLink(link.index);
    }
    for (const fd of this.#namespaces.values()) closeSync(fd);
  }

  /** Without a `bridgeIndex`, the machine is behind the router. */
  #add(bridgeIndex: number | undefined, number: number): SegmentMachine {
    const network = bridgeIndex === undefined ? networks.far : (this.#site?.network ?? networks.near);
    const families = this.#families;
    const device = bridgeVethName(number);
    let host = number;
    const addresses = (): readonly string[] => families.map((family) => addressOf(family, network, host));
    const namespace = (): number => this.#namespaces.get(number)!;
    const onCard = (change: (route: RouteSocket, interfaceIndex: number) => void): void =>
      inNetworkNamespace(namespace(), () => {
        using route = new RouteSocket();
        change(route, route.link("eth0")!.index);
      });
    const configure = (route: RouteSocket, interfaceIndex: number): void => {
      route.setUp(route.link("lo")!.index);
      route.setUp(interfaceIndex);
      for (const address of addresses()) {
        const family = ipFamilyOf(address);
        route.addAddress({ interfaceIndex, address: withPrefix(address) });
        route.setRoute({ destination: `${anyAddress[family]}/0`, gateway: addressOf(family, network, gatewayNumber) });
      }
    };
    const machine: SegmentMachine = {
      number,
      name: `${this.#site?.name ?? "m"}${number}`,
      get address() {
        return addresses()[0]!;
      },
      get addresses() {
        return addresses();
      },
      inside: (command) => ["nsenter", `--net=/proc/${process.pid}/fd/${namespace()}`, "--", ...command],
      run: (body) => inNetworkNamespace(namespace(), body),
      setConnected: (isConnected) => {
        using route = this.#routeAtBridge();
        const { index } = route.link(device)!;
        if (isConnected) route.setUp(index);
        else route.setDown(index);
      },
      setDeaf: (to, port) =>
        inNetworkNamespace(namespace(), () =>
          drop(
            to.map((other) => other.address),
            port,
          ),
        ),
      changeAddress: () =>
        onCard((route, interfaceIndex) => {
          for (const address of addresses()) route.deleteAddress({ interfaceIndex, address: withPrefix(address) });
          host = host === number ? number + secondAddressOffset : number;
          configure(route, interfaceIndex);
        }),
      reset: () => {
        this.#wire(bridgeIndex, number);
        onCard(configure);
      },
    };
    machine.reset();
    machine.setConnected(true);
    return machine;
  }

  /** Replaces the namespace of a machine and its wire. */
  #wire(bridgeIndex: number | undefined, number: number): void {
    using route = this.#routeAtBridge();
    const device = bridgeVethName(number);
    const former = this.#namespaces.get(number);
    if (former !== undefined) {
      route.deleteLink(route.link(device)!.index);
      closeSync(former);
    }
    const fd = inNetworkNamespace("/proc/thread-self/ns/net", () => {
      unshareNetworkNamespace();
      return openSync("/proc/thread-self/ns/net", "r");
    });
    this.#namespaces.set(number, fd);
    const mac = (end: number): Uint8Array => Uint8Array.of(2, 0x78, 0, 0, end, number);
    route.addVeth({ name: device, mac: mac(0), mtu: 1500, peer: { name: "eth0", mac: mac(1), netnsFd: fd } });
    const { index } = route.link(device)!;
    if (bridgeIndex === undefined) this.#addGateways(route, index, networks.far);
    else route.setLink(index, { master: bridgeIndex });
  }
}

function drop(sources: readonly string[], port: number | undefined): void {
  using socket = new NftSocket();
  const batch = new NftBatch().addTable(table).deleteTable(table);
  if (sources.length > 0) {
    batch.addTable(table).addChain(table, "in", { type: "filter", hook: "input", priority: -300 });
    for (const source of sources) {
      batch.addRule(table, "in", [
        nft.loadAddress("IPv4", "source", 8),
        nft.compare(8, "==", ipBytes(source)),
        ...(port === undefined ? [] : nft.isForPort("tcp", port, 8)),
        nft.verdict({ type: "drop" }),
      ]);
    }
  }
  socket.commit(batch);
}
