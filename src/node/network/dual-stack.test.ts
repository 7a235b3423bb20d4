/** Tests dual-stack pods on real interfaces, in isolated network namespaces. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { closeSync, openSync, readFileSync } from "node:fs";
import { thrownErrorCode, connectMachines, TestNamespace } from "#test/netns/netns.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun, noIpv6, noRoot } from "#test/support/skip.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { setNetworkNamespace } from "#lib/linux/io.ts";
import { NftSocket, readSysctl, RouteSocket, RTPROT_KUBUN, writeSysctl } from "#lib/netlink/index.ts";
import type { AttachRequest } from "./types.ts";
import { createPodNetwork, type NodePodNetwork } from "./network.ts";

const world = createSystemWorld({ level: "error" });
const podCidrs = ["10.42.0.0/24,fd00:42::/64", "10.42.1.0/24,fd00:42:0:1::/64"] as const;
const gateway = "fd00:42::1";
const uplink = { subnet: "2001:db8::/64", nodeAddress: "2001:db8::1", machineAddress: "2001:db8::9" };

let cleanUp: DisposableStack;
let directory: string;
let node: TestNamespace;
let outside: TestNamespace;
let network: NodePodNetwork;

const newNetwork = (podCidr: string, dir: string): NodePodNetwork =>
  createPodNetwork({
    world,
    directory: dir,
    podCidr,
    clusterCidr: "10.42.0.0/16,fd00:42::/56",
    reserved: { ports: [6443], serviceCidr: "10.43.0.0/16,fd00:43::/112" },
  });

async function pod(sandboxId: string, portMappings: AttachRequest["portMappings"] = [], of = network) {
  const namespace = cleanUp.use(new TestNamespace());
  // Docker leaves a namespace in this state.
  namespace.run(() => writeSysctl("net/ipv6/conf/all/disable_ipv6", "1"));
  const { ips } = await of.attach({ sandboxId, netnsPath: namespace.path, portMappings });
  return { namespace, v4: ips[0]!, v6: ips[1]! };
}

/** Sends more than fits into one packet. Returns the address of the client, as the server sees it. */
function reach(client: TestNamespace, address: string, server: TestNamespace, port = 80): string {
  using listener = server.listen("::", 80);
  using connection = client.connect(address, port);
  using accepted = listener.accept();
  connection.write("x".repeat(5_000));
  for (let length = 0; length < 5_000;) length += accepted.read().length;
  return accepted.peer;
}

const hostPort = (port: number, hostIp = "") =>
  [{ protocol: "TCP", containerPort: 80, hostPort: port, hostIp }] as const;

describe.skipIf(cannotRun(noRoot, noIpv6))("dual-stack pod network", () => {
  beforeEach(async () => {
    cleanUp = new DisposableStack();
    const home = openSync("/proc/thread-self/ns/net", "r");
    cleanUp.defer(() => closeSync(home));
    cleanUp.defer(() => setNetworkNamespace(home));
    node = cleanUp.use(new TestNamespace().loopbackUp());
    outside = cleanUp.use(new TestNamespace().loopbackUp());
    connectMachines(node, outside, uplink);
    setNetworkNamespace(node.fd);
    directory = testDirectory();
    network = newNetwork(podCidrs[0], directory);
    await network.start();
  });

  afterEach(async () => {
    await network.destroy();
    cleanUp.dispose();
  });

  test("pods reach each other and the node over IPv4 and IPv6, and egress is masqueraded", async () => {
    const a = await pod("a");
    const b = await pod("b");
    expect([a.v4, a.v6, b.v6]).toEqual(["10.42.0.2", "fd00:42::2", "fd00:42::3"]);
    expect(reach(a.namespace, b.v4, b.namespace)).toBe(a.v4);
    expect(reach(a.namespace, b.v6, b.namespace)).toBe(a.v6);
    expect(reach(a.namespace, "::1", a.namespace)).toBe("::1");
    expect(reach(node, a.v6, a.namespace)).toBe(gateway);
    expect(reach(a.namespace, uplink.machineAddress, outside)).toBe(uplink.nodeAddress);
    const again = newNetwork(podCidrs[0], directory);
    await again.start();
    const { ips } = await again.attach({ sandboxId: "a", netnsPath: a.namespace.path, portMappings: [] });
    expect(ips).toEqual([a.v4, a.v6]);
  });

  test.each(["fd00:42::99", "fd00:42::4", "2001:db8::9", "fe80::99"])("a pod cannot spoof %s", async (forged) => {
    const a = await pod("a");
    await pod("b");
    await pod("c");
    using route = a.namespace.run(() => new RouteSocket());
    const interfaceIndex = route.link("eth0")!.index;
    route.addAddress({ interfaceIndex, address: `${forged}/128` });
    using server = node.udp("::", 53);
    const sendAs = (preferredSource: string) => {
      route.setRoute({ destination: `${gateway}/128`, interfaceIndex, preferredSource });
      using socket = a.namespace.udp("::");
      socket.send("hello", { address: gateway, port: 53 });
    };
    sendAs(forged);
    sendAs(a.v6);
    expect(server.receive().address).toBe(a.v6);
    expect(readSysctl(`net/ipv6/conf/${network.deviceOf("a")}/accept_ra`)).toBe("0");
  });

  test("a hostPort uses the IP families of its hostIP, and cannot claim a reserved node port", async () => {
    const both = await pod("both", hostPort(8080));
    const v4 = await pod("v4", hostPort(8081, "0.0.0.0"));
    const v6 = await pod("v6", hostPort(8081, "2001:DB8:0::1"));
    expect(reach(outside, uplink.nodeAddress, both.namespace, 8080)).toBe(uplink.machineAddress);
    expect(reach(both.namespace, gateway, both.namespace, 8080)).toBe(gateway);
    expect(reach(node, "127.0.0.1", both.namespace, 8080)).toBe("10.42.0.1");
    expect(reach(node, "127.0.0.1", v4.namespace, 8081)).toBe("10.42.0.1");
    expect(reach(outside, uplink.nodeAddress, v6.namespace, 8081)).toBe(uplink.machineAddress);
    expect(thrownErrorCode(() => node.connect(gateway, 8081))).toBe("ECONNREFUSED");
    expect(thrownErrorCode(() => node.connect("::1", 8080))).toBe("ECONNREFUSED");
    await expect(pod("twin", hostPort(8081, "::"))).rejects.toThrow("host port 8081/TCP is in use");
    await expect(pod("api", hostPort(6443, "::"))).rejects.toThrow("belongs to the node");
    using _ssh = node.listen(uplink.nodeAddress, 22);
    await expect(pod("ssh", hostPort(22))).rejects.toThrow("in use by a process on the node");
    await network.detach("both");
    expect(thrownErrorCode(() => outside.connect(uplink.nodeAddress, 8080))).toBe("ECONNREFUSED");
  });

  test("behind an IPv6 router, IPv4 and IPv6 traffic crosses the tunnel, which pods and unknown hosts cannot use", async () => {
    const far = cleanUp.use(new TestNamespace());
    const farLink = { subnet: "2001:db8:1::/64", nodeAddress: "2001:db8:1::9", machineAddress: "2001:db8:1::1" };
    connectMachines(outside, far, farLink);
    outside.run(() => writeSysctl("net/ipv6/conf/all/forwarding", "1"));
    const there = newNetwork(podCidrs[1], testDirectory());
    const connect = (
      own: NodePodNetwork,
      router: string,
      endpoints: { address: string; source: string },
      ranges: string,
    ) => {
      using route = new RouteSocket();
      route.setRoute({ destination: "::/0", gateway: router });
      own.setPeers(
        ranges.split(",").map((podCidr, _, [firstPodCidr]) => ({
          podCidr,
          firstPodCidr: firstPodCidr!,
          encapsulation: "vxlan",
          ...endpoints,
        })),
      );
    };
    const a = await pod("a");
    connect(
      network,
      uplink.machineAddress,
      { address: farLink.machineAddress, source: uplink.nodeAddress },
      podCidrs[1],
    );
    setNetworkNamespace(far.fd);
    await there.start();
    const b = await pod("b", [], there);
    connect(there, farLink.nodeAddress, { address: uplink.nodeAddress, source: farLink.machineAddress }, podCidrs[0]);
    expect(reach(a.namespace, b.v6, b.namespace)).toBe(a.v6);
    expect(reach(b.namespace, a.v4, a.namespace)).toBe(b.v4);
    expect(reach(node, b.v6, b.namespace)).toBe(gateway);

    // The kernel counts the datagrams that reach the device. Only the last one comes from the other node itself.
    const delivered = () =>
      Number(/Udp6InDatagrams\s+(\d+)/.exec(readFileSync("/proc/thread-self/net/snmp6", "utf8"))![1]);
    const before = delivered();
    for (const sender of [a.namespace, outside]) {
      using socket = sender.udp("::");
      socket.send("x".repeat(100), { address: farLink.machineAddress, port: 8472 });
    }
    using server = b.namespace.udp("::", 53);
    using client = a.namespace.udp("::");
    client.send("last", { address: b.v6, port: 53 });
    expect(server.receive().text).toBe("last");
    expect(delivered()).toBe(before + 1);
    await there.destroy();
    setNetworkNamespace(node.fd);
  });

  test("the host still accepts router advertisements, and destroy reverts all changes", async () => {
    await pod("a", hostPort(8080));
    network.setPeers([{ podCidr: "fd00:42:0:1::/64", encapsulation: "routes", address: uplink.machineAddress }]);
    const settings = () => ["all/forwarding", "uplink/accept_ra"].map((name) => readSysctl(`net/ipv6/conf/${name}`));
    expect(settings()).toEqual(["1", "2"]);
    await newNetwork(podCidrs[0], directory).destroy();
    using route = new RouteSocket();
    using tables = new NftSocket("IPv6");
    expect(settings()).toEqual(["0", "1"]);
    expect(tables.tables()).toEqual([]);
    expect(
      route
        .routes("IPv6")
        .filter(({ protocol }) => protocol === RTPROT_KUBUN)
        .map(({ destination }) => destination),
    ).toEqual([uplink.subnet]);
    expect(thrownErrorCode(() => node.connect(gateway, 80))).toBe("ENETUNREACH");
  });
});
