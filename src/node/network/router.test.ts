/** Tests a neighbor that routes through the node, on real interfaces in isolated network namespaces. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { closeSync, openSync } from "node:fs";
import { anyAddress, cidrOf, hostCidr, ipBytes, ipFamilies } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { setNetworkNamespace } from "#lib/linux/io.ts";
import { nft, NftBatch, NftSocket, readSysctl, RouteSocket, writeSysctl } from "#lib/netlink/index.ts";
import { TestNamespace } from "#test/netns/netns.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { createPodNetwork, type PodNetworkOptions } from "./network.ts";

const world = createSystemWorld({ level: "error" });
const settings = {
  IPv4: {
    sysctl: "net/ipv4/ip_forward",

    podCidr: "10.42.0.0/24",
    clusterCidr: "10.42.0.0/16",
  },
  IPv6: {
    sysctl: "net/ipv6/conf/all/forwarding",

    podCidr: "fd00:42::/64",
    clusterCidr: "fd00:42::/56",
  },
} as const;

interface Machine {
  readonly namespace: TestNamespace;
  readonly address: string;
}

describe.skipIf(cannotRun(noRoot)).each([...ipFamilies])("forwarding of %s", (family) => {
  const { sysctl, podCidr, clusterCidr } = settings[family];
  const addressIn = (net: number, host: number) =>
    family === "IPv4" ? `192.168.${net}.${host}` : `2001:db8:${net}::${host}`;
  const peerCidr = family === "IPv4" ? "10.42.1.0/24" : "fd00:42:0:1::/64";
  let stack: AsyncDisposableStack;
  let directory: string;
  let neighbor: Machine;
  let hidden: Machine;

  /** Connects a machine to a new network of the node, and makes the node its gateway. */
  function connect(net: number, { isBridged = false } = {}): Machine {
    const namespace = stack.use(new TestNamespace()).loopbackUp();
    const gateway = addressIn(net, 1);
    const address = addressIn(net, 2);
    const prefix = family === "IPv4" ? "/24" : "/64";
    using here = new RouteSocket();
    using there = namespace.run(() => new RouteSocket());
    const macOf = (host: number) => Uint8Array.of(2, 0, 0, 0, net, host);
    here.addVeth({
      name: `lan${net}`,
      mac: macOf(1),
      mtu: 1500,
      peer: { name: "eth0", mac: macOf(2), netnsFd: namespace.fd },
    });
    const port = here.link(`lan${net}`)!.index;
    if (isBridged) here.addDevice({ name: `br${net}`, kind: "bridge" });
    const near = here.link(`br${net}`)?.index ?? port;
    if (isBridged) here.setLink(port, { master: near });
    const far = there.link("eth0")!.index;
    for (const index of new Set([port, near])) here.setUp(index);
    there.setUp(far);
    here.addAddress({ interfaceIndex: near, address: gateway + prefix });
    there.addAddress({ interfaceIndex: far, address: address + prefix });
    there.setRoute({ destination: `${anyAddress[family]}/0`, gateway });
    here.setNeighbour({ interfaceIndex: near, address, mac: there.link(far)!.address });
    there.setNeighbour({ interfaceIndex: far, address: gateway, mac: here.link(near)!.address });
    expect([here.link(port)!.running, here.link(near)!.up, there.link(far)!.running]).toEqual([true, true, true]);
    return { namespace, address };
  }

  /** The node boots: it has a new network namespace, in which forwarding is off. */
  function boot(): void {
    setNetworkNamespace(stack.use(new TestNamespace()).loopbackUp().fd);
    writeSysctl(sysctl, "0");
    neighbor = connect(1);
    hidden = connect(2);
  }

  async function start(options: Partial<PodNetworkOptions> = {}) {
    const network = createPodNetwork({ world, directory, podCidr, clusterCidr, ...options });
    await network.start();
    const namespace = stack.use(new TestNamespace());
    const sandboxId = crypto.randomUUID();
    const { ips } = await network.attach({ sandboxId, netnsPath: namespace.path, portMappings: [] });
    return { network, pod: { namespace, address: ips[0]! } };
  }

  /** Returns whether a datagram arrives. A second one from the node, which always arrives, ends the wait. */
  function reaches(from: Machine, to: Machine): boolean {
    using receiver = to.namespace.udp(anyAddress[family], 7000);
    using sender = from.namespace.udp(anyAddress[family]);
    sender.send("routed", { address: to.address, port: 7000 });
    using own = to.namespace.udp(anyAddress[family]);
    own.send("local", { address: to.address, port: 7000 });
    return receiver.receive().text === "routed";
  }

  beforeEach(() => {
    stack = new AsyncDisposableStack();
    const home = openSync("/proc/thread-self/ns/net", "r");
    stack.defer(() => {
      setNetworkNamespace(home);
      closeSync(home);
    });
    directory = testDirectory();
    boot();
  });

  afterEach(() => stack.disposeAsync());

  test("a LAN host reaches neither pods nor another network, while pods, nodes and bridges do", async () => {
    const { network, pod } = await start();
    expect([reaches(neighbor, pod), reaches(neighbor, hidden), reaches(pod, hidden)]).toEqual([false, false, true]);
    const container = connect(3, { isBridged: true });
    expect([reaches(container, hidden), reaches(neighbor, container)]).toEqual([true, false]);

    network.setPeers([{ podCidr: peerCidr, encapsulation: "routes", address: neighbor.address }]);
    expect([reaches(neighbor, pod), reaches(neighbor, hidden)]).toEqual([true, false]);
    const restarted = await start();
    expect([reaches(neighbor, restarted.pod), reaches(hidden, restarted.pod)]).toEqual([true, false]);
  });

  test("external connections forwarded to a peer use the node address known to that peer as their source", async () => {
    const { network } = await start();
    const source = addressIn(2, 9);
    const remotePod = family === "IPv4" ? "10.42.1.5" : "fd00:42:0:1::5";
    using there = hidden.namespace.run(() => new RouteSocket());
    there.addAddress({ interfaceIndex: there.link("lo")!.index, address: hostCidr(remotePod) });
    network.setPeers([{ podCidr: peerCidr, encapsulation: "routes", address: hidden.address, source }]);
    using socket = new NftSocket(family);
    const translate = [nft.immediate(8, ipBytes(remotePod)), nft.immediate(12, Uint8Array.of(0, 80))];
    socket.commit(
      new NftBatch(family)
        .addTable("service")
        .addChain("service", "port", { type: "nat", hook: "prerouting", priority: -105 })
        .addRule("service", "port", [
          ...nft.isForPort("udp", 80, 8),
          ...translate,
          nft.destinationNat(family, { address: 8, port: 12 }),
        ]),
    );
    using receiver = hidden.namespace.udp(anyAddress[family], 80);
    using client = neighbor.namespace.udp(anyAddress[family]);
    client.send("hello", { address: addressIn(1, 1), port: 80 });
    expect(receiver.receive()).toMatchObject({ text: "hello", address: source });
  });

  test("a bridge with the default route is treated as part of the LAN", async () => {
    const lan = connect(3, { isBridged: true });
    using route = new RouteSocket();
    route.setRoute({ destination: `${anyAddress[family]}/0`, gateway: lan.address });
    const { pod } = await start();
    expect([reaches(lan, pod), reaches(lan, hidden), reaches(pod, lan)]).toEqual([false, false, true]);
  });

  test("an allow-listed network can reach only pods", async () => {
    const { pod } = await start({ routedNetworks: [cidrOf(hostCidr(neighbor.address))] });
    expect([reaches(neighbor, pod), reaches(neighbor, hidden), reaches(hidden, pod)]).toEqual([true, false, false]);
  });

  test("the forwarding filter is restored after a flush and after a reboot, and a reset removes it", async () => {
    const { network } = await start();
    using socket = new NftSocket(family);
    const tables = new Set(socket.chains().map(({ table }) => table));
    for (const table of tables) socket.commit(new NftBatch(family).deleteTable(table));
    expect(reaches(neighbor, hidden)).toBe(true);
    await network.repairHost();
    expect(reaches(neighbor, hidden)).toBe(false);

    boot();
    const rebooted = await start();
    expect(reaches(neighbor, hidden)).toBe(false);
    await rebooted.network.destroy();
    using after = new NftSocket(family);
    expect([readSysctl(sysctl), after.chains()]).toEqual(["0", []]);
  });

  test("IP forwarding that was enabled before kubun started is preserved, except toward pods", async () => {
    await start();
    boot();
    writeSysctl(sysctl, "1");
    const { network, pod } = await start();
    expect([reaches(neighbor, hidden), reaches(neighbor, pod), reaches(pod, hidden)]).toEqual([true, false, true]);
    await network.destroy();
    expect(reaches(neighbor, hidden)).toBe(true);
  });
});
