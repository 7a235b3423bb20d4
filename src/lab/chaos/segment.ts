/**
 * Machines on one Ethernet segment: network namespaces that are joined by a bridge. Everything disappears with this
 * process, because nothing has a name outside of it.
 */
import { closeSync, openSync, writeFileSync } from "node:fs";
import { ipv4Bytes } from "../../lib/base/index.ts";
import { inNetworkNamespace, unshareNetworkNamespace } from "../../lib/linux/edge/index.ts";
import { nft, NftBatch, NftSocket, RouteSocket } from "../../lib/netlink/index.ts";

export interface Machine {
  readonly number: number;
  readonly name: string;
  readonly address: string;
  /** The command to run `command` on this machine. */
  inside(command: readonly string[]): readonly string[];
}

export interface SegmentMachine extends Machine {
  /** Disconnects or connects the machine. */
  setConnected(isConnected: boolean): void;
  /** Drops all packets from these machines. */
  setDeaf(to: readonly SegmentMachine[]): void;
}

const bridge = "kubun-chaos";
const table = "kubun-chaos";
const network = "192.168.78";
const farNetwork = "192.168.79";
/** The address of the bridge, at which the machines reach this process. */
export const gatewayAddress = `${network}.254`;
/** The end of the machine's wire at the bridge. */
const deviceOf = (number: number): string => `chaos${number}`;

export class Segment implements Disposable {
  readonly machines: readonly SegmentMachine[];
  readonly #namespaces: number[] = [];

  /**
   * Needs root, and a network namespace that no other program uses. The machine with the number `behindRouter` has a network of its
   * own, and this namespace is its router.
   */
  constructor(count: number, { behindRouter }: { readonly behindRouter?: number } = {}) {
    using route = new RouteSocket();
    route.setUp(route.link("lo")!.index);
    route.addDevice({ name: bridge, kind: "bridge" });
    const { index } = route.link(bridge)!;
    route.addAddress({ interfaceIndex: index, address: `${gatewayAddress}/24` });
    route.setUp(index);
    this.machines = Array.from({ length: count }, (_, i) =>
      this.#add(route, i + 1 === behindRouter ? undefined : index, i + 1),
    );
    if (behindRouter !== undefined) writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
  }

  [Symbol.dispose](): void {
    using route = new RouteSocket();
    // The kernel would remove the devices with their namespaces, but later, when a new segment may need their names.
    for (const name of [bridge, ...this.machines.map(({ number }) => deviceOf(number))]) {
      const link = route.link(name);
      if (link !== undefined) route.deleteLink(link.index);
    }
    for (const fd of this.#namespaces) closeSync(fd);
  }

  /** `bridgeIndex` undefined: behind the router. */
  #add(route: RouteSocket, bridgeIndex: number | undefined, number: number): SegmentMachine {
    const home = openSync("/proc/thread-self/ns/net", "r");
    const fd = inNetworkNamespace(home, () => {
      unshareNetworkNamespace();
      return openSync("/proc/thread-self/ns/net", "r");
    });
    closeSync(home);
    this.#namespaces.push(fd);
    const prefix = bridgeIndex === undefined ? farNetwork : network;
    const [device, address, gateway] = [deviceOf(number), `${prefix}.${number}`, `${prefix}.254`];
    const mac = (end: number): Uint8Array => Uint8Array.of(2, 0x78, 0, 0, end, number);
    route.addVeth({ name: device, mac: mac(0), mtu: 1500, peer: { name: "eth0", mac: mac(1), netnsFd: fd } });
    const { index } = route.link(device)!;
    if (bridgeIndex === undefined) route.addAddress({ interfaceIndex: index, address: `${gateway}/24` });
    else route.setLink(index, { master: bridgeIndex });
    route.setUp(index);
    inNetworkNamespace(fd, () => {
      using own = new RouteSocket();
      own.setUp(own.link("lo")!.index);
      const eth = own.link("eth0")!.index;
      own.addAddress({ interfaceIndex: eth, address: `${address}/24` });
      own.setUp(eth);
      own.setRoute({ destination: "0.0.0.0/0", gateway });
    });
    return {
      ...{ number, name: `m${number}`, address },
      inside: (command) => ["nsenter", `--net=/proc/${process.pid}/fd/${fd}`, "--", ...command],
      setConnected(isConnected) {
        using socket = new RouteSocket();
        if (isConnected) socket.setUp(index);
        else socket.setDown(index);
      },
      setDeaf: (to) => inNetworkNamespace(fd, () => drop(to.map((other) => other.address))),
    };
  }
}

function drop(sources: readonly string[]): void {
  using socket = new NftSocket();
  const batch = new NftBatch().addTable(table).deleteTable(table);
  if (sources.length > 0) {
    batch.addTable(table).addChain(table, "in", { type: "filter", hook: "input", priority: -300 });
    for (const source of sources) {
      batch.addRule(table, "in", [
        nft.loadSourceAddress(8),
        nft.compare(8, "==", ipv4Bytes(source)),
        nft.verdict({ type: "drop" }),
      ]);
    }
  }
  socket.commit(batch);
}
