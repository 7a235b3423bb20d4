/** Tests pods on real interfaces, in isolated network namespaces. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { closeSync, existsSync, openSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { cidrOf } from "#lib/base/index.ts";
import { nft, NftBatch, NftSocket, readSysctl, RouteSocket, writeSysctl } from "#lib/netlink/index.ts";
import { setNetworkNamespace } from "#lib/linux/io.ts";
import { thrownErrorCode, connectMachines, TestNamespace } from "#test/netns/netns.ts";
import { createPodNetwork, type NodePodNetwork } from "./network.ts";
import { readHostPorts } from "./pool.ts";
import type { AttachRequest } from "./types.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";

const world = createSystemWorld({ level: "error" });
const clusterCidr = "10.42.0.0/16";
const podCidr = "10.42.0.0/24";
const nodeAddress = "192.0.2.1";
const outsideAddress = "192.0.2.9";
const serviceCidr = "10.43.0.0/16";
const dnsAddress = "10.43.0.10";

let home: number;
let directory: string;
let node: TestNamespace;
let network: NodePodNetwork;
let cleanUp: Disposable[];

function newNetwork(options: { readonly podCidr?: string; readonly directory?: string } = {}) {
  return createPodNetwork({
    world,
    directory: options.directory ?? directory,
    podCidr: options.podCidr ?? podCidr,
    clusterCidr,
    reserved: { ports: [6443], serviceCidr },
    routedNetworks: [cidrOf(`${outsideAddress}/32`)],
  });
}

function namespace(): TestNamespace {
  const made = new TestNamespace();
  cleanUp.push(made);
  return made;
}

async function pod(
  sandboxId: string,
  portMappings: AttachRequest["portMappings"] = [],
  of: NodePodNetwork = network,
): Promise<{ readonly namespace: TestNamespace; readonly ip: string }> {
  const made = namespace();
  const { ips } = await of.attach({ sandboxId, netnsPath: made.path, portMappings, pod: { namespace: sandboxId } });
  return { namespace: made, ip: ips[0] ?? "" };
}

/** Another machine on the node's network. */
function outside(options: { readonly gateway: boolean }): TestNamespace {
  const machine = namespace();
  connectMachines(node, machine, { subnet: "192.0.2.0/24", nodeAddress, machineAddress: outsideAddress });
  if (!options.gateway) return machine;
  using route = machine.run(() => new RouteSocket());
  route.setRoute({ destination: "10.42.0.0/16", gateway: nodeAddress });
  return machine;
}

/** Sends a short message over a new connection. Returns the client address that the server saw. */
function reach(client: TestNamespace, address: string, port: number, server: TestNamespace, serverPort = port): string {
  using listener = server.listen("0.0.0.0", serverPort);
  using connection = client.connect(address, port);
  using accepted = listener.accept();
  connection.write("ping");
  expect(accepted.read()).toBe("ping");
  return accepted.peer;
}

const tcp = (containerPort: number, hostPort: number, hostIp = ""): AttachRequest["portMappings"][number] => ({
  protocol: "TCP",
  containerPort,
  hostPort,
  hostIp,
});

describe.skipIf(cannotRun(noRoot))("pod network", () => {
  beforeEach(async () => {
    cleanUp = [];
    directory = testDirectory();
    home = openSync("/proc/thread-self/ns/net", "r");
    node = new TestNamespace().loopbackUp();
    setNetworkNamespace(node.fd);
    network = newNetwork();
    await network.start();
  });

  afterEach(async () => {
    await network.destroy();
    for (const each of cleanUp.reverse()) each[Symbol.dispose]();
    setNetworkNamespace(home);
    closeSync(home);
    node[Symbol.dispose]();
  });

  test("pods reach each other, the node, and themselves", async () => {
    const a = await pod("a");
    const b = await pod("b");
    expect([a.ip, b.ip]).toEqual(["10.42.0.2", "10.42.0.3"]);
    expect(reach(a.namespace, b.ip, 80, b.namespace)).toBe(a.ip);
    expect(reach(a.namespace, a.ip, 80, a.namespace)).toBe(a.ip);
    expect(reach(a.namespace, "127.0.0.1", 80, a.namespace)).toBe("127.0.0.1");
    expect(reach(a.namespace, network.gateways[0]!, 80, node)).toBe(a.ip);
    expect(reach(node, a.ip, 80, a.namespace)).toBe(network.gateways[0]!);
  });

  test("only the pods of allowed namespaces reach the cloud's metadata service, but all reach its DNS", async () => {
    const address = "169.254.169.254";
    const cloud = namespace();
    connectMachines(node, cloud, { subnet: "169.254.169.0/24", nodeAddress: "169.254.169.1", machineAddress: address });
    const reaches = (from: TestNamespace, port = 80) =>
      thrownErrorCode(() => reach(from, address, port, cloud)) === undefined;
    const a = await pod("a");
    expect([reaches(a.namespace), reaches(a.namespace, 53), reaches(node)]).toEqual([false, true, true]);

    network.allowCloudMetadata(new Set(["a", "b"]));
    const b = await pod("b");
    expect([reaches(a.namespace), reaches(b.namespace)]).toEqual([true, true]);

    network = newNetwork();
    await network.start();
    network.allowCloudMetadata(new Set(["a", "b"]));
    expect(reaches(a.namespace)).toBe(true);

    await network.detach("b");
    const heir = namespace();
    await network.attach({ sandboxId: "c", netnsPath: heir.path, portMappings: [], preferredIp: b.ip });
    expect(reaches(heir)).toBe(false);
    network.allowCloudMetadata(new Set());
    expect(reaches(a.namespace)).toBe(false);
  });

  test("an address goes to no other namespace while a pod's status lists it", async () => {
    const { ip } = await pod("a");
    await network.detach("a");
    network.followListedAddresses(() => [{ address: ip, namespace: "a" }]);
    const ipOf = async (sandboxId: string) => {
      const request = { sandboxId, netnsPath: namespace().path, portMappings: [], pod: { namespace: sandboxId } };
      return (await network.attach({ ...request, preferredIp: ip })).ips[0];
    };
    expect(await ipOf("b")).not.toBe(ip);
    expect(await ipOf("a")).toBe(ip);
  });

  test("another process can read the host ports that Services must yield to", async () => {
    await pod("a", [tcp(80, 8080), tcp(80, 8081, "127.0.0.1")]);
    expect(readHostPorts(directory, "TCP")).toEqual([{ address: "::", port: 8080, namespace: "a" }]);
    await network.detach("a");
    expect(readHostPorts(directory, "TCP")).toEqual([]);
  });

  test("a failed repair is reported until it succeeds, and does not block other pods", async () => {
    await pod("a");
    await pod("b");
    using route = new RouteSocket();
    for (const id of ["a", "b"]) route.deleteLink(route.link(network.deviceOf(id)!)!.index);
    const tried: string[] = [];
    await network.repair(async (id) => {
      tried.push(id);
      if (id === "a") throw new Error("its namespace is gone");
    });
    expect(tried).toEqual(["a", "b"]);
    expect(await network.repairHost()).toEqual([
      {
        code: "HostNetworkConflict",
        detail: expect.stringContaining("cannot be repaired: its namespace is gone"),
        remedy: expect.stringContaining("Delete the pod with the address 10.42.0.2;"),
      },
    ]);
    await network.detach("a");
    await network.repair(async () => {});
    expect(await network.repairHost()).toEqual([]);
  });

  test("externally deleted interfaces and rules are detected and restored", async () => {
    const a = await pod("a", [tcp(80, 8080)]);
    const b = await pod("b");
    expect(await findBroken(network)).toEqual([]);
    using route = new RouteSocket();
    const device = route.links().find(({ name }) => name.endsWith("2a0002"))!;
    route.deleteLink(device.index);
    expect(await findBroken(network)).toEqual(["a"]);
    await network.attach({ sandboxId: "a", netnsPath: a.namespace.path, portMappings: [tcp(80, 8080)] });
    expect(await findBroken(network)).toEqual([]);
    expect(reach(b.namespace, a.ip, 80, a.namespace)).toBe(b.ip);

    using rules = new NftSocket();
    const table = [`kubun-pods-${device.name.slice(0, 8)}-a`, `kubun-pods-${device.name.slice(0, 8)}-b`];
    rules.commit(new NftBatch().deleteTable(table.find((name) => rules.table(name) !== undefined)!));
    expect(await findBroken(network)).toEqual([]);
    expect(reach(node, "127.0.0.1", 8080, a.namespace, 80)).toBe(network.gateways[0]!);
  });

  test("traffic that leaves the cluster is masqueraded, and internal traffic is not", async () => {
    const machine = outside({ gateway: true });
    const a = await pod("a");
    expect(reach(a.namespace, outsideAddress, 80, machine)).toBe(nodeAddress);
    expect(reach(machine, a.ip, 80, a.namespace)).toBe(outsideAddress);
    using route = machine.run(() => new RouteSocket());
    const loopback = route.link("lo")?.index ?? 0;
    route.setUp(loopback);
    route.addAddress({ interfaceIndex: loopback, address: "10.42.1.7/32" });
    network.setPeers([{ podCidr: "10.42.1.0/24", encapsulation: "routes", address: outsideAddress }]);
    expect(reach(a.namespace, "10.42.1.7", 80, machine)).toBe(a.ip);
    expect(reach(node, "10.42.1.7", 80, machine)).toBe(network.gateways[0]!);
    network.setPeers([]);
    using here = new RouteSocket();
    expect(here.routes("IPv4").some((each) => each.destination === "10.42.1.0/24")).toBe(false);
  });

  test("with nodes behind a router, pods communicate without NAT, and unknown hosts cannot reach them", async () => {
    const router = namespace();
    const far = namespace();
    connectMachines(node, router, { subnet: "192.0.2.0/24", nodeAddress, machineAddress: outsideAddress });
    const farAddress = "198.51.100.1";
    connectMachines(router, far, {
      subnet: "198.51.100.0/24",
      nodeAddress: "198.51.100.9",
      machineAddress: farAddress,
    });
    router.run(() => writeSysctl("net/ipv4/ip_forward", "1"));
    const routeFrom = (machine: TestNamespace, gateway: string) => {
      using route = machine.run(() => new RouteSocket());
      route.setRoute({ destination: "0.0.0.0/0", gateway });
    };
    routeFrom(node, outsideAddress);
    routeFrom(far, "198.51.100.9");
    const a = await pod("a");
    const there = newNetwork({ podCidr: "10.42.1.0/24", directory: testDirectory() });
    setNetworkNamespace(far.fd);
    await there.start();
    const b = await pod("b", [], there);
    there.setPeers([{ podCidr, encapsulation: "vxlan", address: nodeAddress }]);
    setNetworkNamespace(node.fd);
    network.setPeers([{ podCidr: "10.42.1.0/24", encapsulation: "vxlan", address: farAddress }]);
    expect(reach(a.namespace, b.ip, 80, b.namespace)).toBe(a.ip);
    expect(reach(b.namespace, a.ip, 80, a.namespace)).toBe(b.ip);
    expect(reach(b.namespace, network.gateways[0]!, 80, node)).toBe(b.ip);

    // The node's own packets use a different address than those that it forwards.
    expect(reach(node, b.ip, 80, b.namespace)).toBe(network.gateways[0]!);
    using rules = new NftSocket();
    const batch = new NftBatch().addTable("proxy");
    batch.addChain("proxy", "postrouting", { type: "nat", hook: "postrouting", priority: 100 });
    rules.commit(batch.addRule("proxy", "postrouting", [nft.masquerade()]));
    using routes = router.run(() => new RouteSocket());
    routes.setRoute({ destination: "10.42.0.0/16", gateway: nodeAddress });
    expect(reach(router, b.ip, 80, b.namespace)).toBe("10.42.0.0");
    rules.commit(new NftBatch().deleteTable("proxy"));

    // Full packets are too large for the tunnel, so the kernel tells the pod to send smaller ones.
    using listener = b.namespace.listen("0.0.0.0", 81);
    using connection = a.namespace.connect(b.ip, 81);
    using accepted = listener.accept();
    connection.write("x".repeat(20_000));
    let length = 0;
    while (length < 20_000) length += accepted.read().length;

    // The node accepts nothing from a host that is not in its peer list.
    network.setPeers([{ podCidr: "10.42.2.0/24", encapsulation: "vxlan", address: "198.51.100.7" }]);
    expect(thrownErrorCode(() => reach(b.namespace, a.ip, 80, a.namespace))).toBeDefined();
    network.setPeers([]);
    using route = new RouteSocket();
    expect(route.links().filter(({ name }) => name.endsWith("vxlan"))).toEqual([]);
    setNetworkNamespace(far.fd);
    await there.destroy();
    setNetworkNamespace(node.fd);
  });

  test("a pod cannot spoof its source IP or reach the node's loopback", async () => {
    const a = await pod("a");
    const b = await pod("b");
    using route = a.namespace.run(() => new RouteSocket());
    const interfaceIndex = route.link("eth0")?.index ?? 0;
    route.addAddress({ interfaceIndex, address: "10.42.0.99/32" });
    using server = b.namespace.udp("0.0.0.0", 53);
    using forger = a.namespace.udp("10.42.0.99");
    using honest = a.namespace.udp(a.ip);
    forger.send("forged", { address: b.ip, port: 53 });
    honest.send("honest", { address: b.ip, port: 53 });
    expect(server.receive()).toMatchObject({ text: "honest", address: a.ip });
    // Use UDP, so that no return path is needed to show that a packet arrived.
    using secret = node.udp("127.0.0.1", 7777);
    route.deleteAddress({ interfaceIndex: route.link("lo")?.index ?? 0, address: "127.0.0.1/8" });
    route.setRoute({ destination: "127.0.0.1/32", gateway: network.gateways[0]!, interfaceIndex, onlink: true });
    const knock = () => {
      honest.send("knock", { address: "127.0.0.1", port: 7777 });
      return thrownErrorCode(() => secret.receive({ timeoutMs: 20 }));
    };
    expect(knock()).toBe("EAGAIN");
    // Only the rules keep it out.
    using tables = new NftSocket();
    for (const table of tables.tables()) tables.commit(new NftBatch().deleteTable(table));
    expect(knock()).toBeUndefined();
  });

  test("host ports are reachable on every node address until the pod is removed", async () => {
    const machine = outside({ gateway: false });
    const client = await pod("client");
    const a = await pod("a", [tcp(8080, 80), tcp(9090, 81, nodeAddress)]);
    expect(reach(machine, nodeAddress, 80, a.namespace, 8080)).toBe(outsideAddress);
    expect(reach(node, "127.0.0.1", 80, a.namespace, 8080)).toBe(network.gateways[0]!);
    expect(reach(node, nodeAddress, 80, a.namespace, 8080)).toBe(nodeAddress);
    expect(reach(client.namespace, nodeAddress, 80, a.namespace, 8080)).toBe(client.ip);
    expect(reach(a.namespace, nodeAddress, 80, a.namespace, 8080)).toBe(network.gateways[0]!);
    expect(reach(machine, nodeAddress, 81, a.namespace, 9090)).toBe(outsideAddress);
    expect(thrownErrorCode(() => node.connect("127.0.0.1", 81))).toBe("ECONNREFUSED");
    await expect(pod("b", [tcp(1, 80)])).rejects.toThrow("host port 80/TCP is in use");
    await network.detach("a");
    expect(thrownErrorCode(() => machine.connect(nodeAddress, 80))).toBe("ECONNREFUSED");
    const b = await pod("b", [tcp(1, 80)]);
    expect(reach(machine, nodeAddress, 80, b.namespace, 1)).toBe(outsideAddress);
  });

  test("host ports do not intercept traffic for other destinations", async () => {
    const machine = outside({ gateway: true });
    const client = await pod("client");
    const a = await pod("a", [tcp(8080, 80, outsideAddress), tcp(8081, 81, dnsAddress), tcp(8082, 82)]);
    using there = machine.listen(outsideAddress, 80);
    using dns = node.run(() => {
      using route = new RouteSocket();
      route.addAddress({ interfaceIndex: route.link("lo")?.index ?? 0, address: `${dnsAddress}/32` });
      return node.listen(dnsAddress, 82);
    });
    for (const from of [node, client.namespace]) {
      using _outside = from.connect(outsideAddress, 80);
      expect(there.hasConnection).toBe(true);
      using _dns = from.connect(dnsAddress, 82);
      expect(dns.hasConnection).toBe(true);
      expect(thrownErrorCode(() => from.connect(dnsAddress, 81))).toBe("ECONNREFUSED");
    }
    expect(reach(machine, nodeAddress, 82, a.namespace, 8082)).toBe(outsideAddress);
  });

  test("host ports cannot claim the node's reserved ports", async () => {
    await expect(pod("a", [tcp(8080, 6443)])).rejects.toThrow("host port 6443/TCP belongs to the node");
    using _ssh = node.listen("0.0.0.0", 22);
    await expect(pod("b", [tcp(8080, 22)])).rejects.toThrow("host port 22/TCP is in use by a process on the node");
    await expect(pod("c", [tcp(8080, 22, nodeAddress)])).rejects.toThrow("host port 22/TCP is in use");
    using _resolver = node.udp("127.0.0.1", 53);
    const udp = { ...tcp(53, 53, "127.0.0.1"), protocol: "UDP" } as const;
    await expect(pod("d", [udp])).rejects.toThrow("host port 53/UDP is in use");
    await pod("e", [{ ...udp, hostIp: nodeAddress }]);
  });

  test("a wildcard host port does not intercept loopback traffic for a host process, including a later stub resolver", async () => {
    using _before = node.listen("127.0.0.1", 5353);
    const a = await pod("a", [tcp(80, 5353), tcp(80, 53)]);
    using _after = node.listen("127.0.0.53", 53);
    // The pod is not listening yet, so successful connections reach the host processes.
    node.connect("127.0.0.1", 5353)[Symbol.dispose]();
    node.connect("127.0.0.53", 53)[Symbol.dispose]();
    using _server = a.namespace.listen("0.0.0.0", 80);
    for (const [address, port] of [
      [network.gateways[0]!, 5353],
      [network.gateways[0]!, 53],
      ["127.0.1.1", 53],
    ] as const)
      node.connect(address, port)[Symbol.dispose]();
  });

  test("IPv6 is disabled on host-side pod interfaces, to block router advertisements from pods", async () => {
    await pod("a");
    expect(readSysctl(`net/ipv6/conf/${network.deviceOf("a")}/disable_ipv6`) ?? "1").toBe("1");
  });

  test("attach is idempotent and completes a partial setup", async () => {
    const made = namespace();
    const request = { sandboxId: "a", netnsPath: made.path, portMappings: [] };
    const first = await network.attach(request);
    using route = new RouteSocket();
    const device = () => route.links().find((each) => each.name.startsWith("kub"));
    const { index } = device()!;
    expect(await network.attach(request)).toEqual(first);
    expect(device()?.index).toBe(index);
    route.deleteRoute({ destination: `${first.ips[0]}/32` });
    expect(await network.attach(request)).toEqual(first);
    expect(reach(node, first.ips[0] ?? "", 80, made)).toBe(network.gateways[0]!);
    await network.detach("a");
    await network.detach("a");
    await network.detach("never");
    // The namespace outlives its interface, and the same sandbox may attach again.
    const again = await network.attach(request);
    expect(again.ips).not.toEqual(first.ips);
    expect(reach(node, again.ips[0] ?? "", 80, made)).toBe(network.gateways[0]!);
  });

  test("a failed attach leaves nothing behind", async () => {
    await expect(network.attach({ sandboxId: "a", netnsPath: "/nonexistent", portMappings: [] })).rejects.toThrow();
    expect(readdirSync(join(directory, "addresses"))).toEqual([]);
    using route = new RouteSocket();
    expect(route.links().map((each) => each.name)).toEqual(["lo"]);
  });

  test("a released IP is not reused while others are free, and the exhaustion error suggests a fix", async () => {
    await network.destroy();
    network = newNetwork({ podCidr: "10.42.0.0/29" });
    await network.start();
    const ips: string[] = [];
    for (let index = 0; index < 12; index++) {
      ips.push((await pod(`s${index}`)).ip);
      await network.detach(`s${index}`);
    }
    const cycle = ["10.42.0.2", "10.42.0.3", "10.42.0.4", "10.42.0.5"];
    expect(ips).toEqual([...cycle, ...cycle, ...cycle]);
    for (let index = 0; index < 4; index++) await pod(`t${index}`);
    await expect(pod("one too many")).rejects.toThrow("no free pod address in 10.42.0.0/29");
  });

  test("a restart keeps IP allocations, host ports and running pods", async () => {
    const a = await pod("a", [tcp(8080, 80)]);
    const b = await pod("b");
    await network.detach("b");
    writeFileSync(join(directory, "addresses", "10.42.0.4"), "");
    const again = newNetwork();
    await again.start();
    expect(reach(node, a.ip, 80, a.namespace)).toBe(network.gateways[0]!);
    expect(reach(node, "127.0.0.1", 80, a.namespace, 8080)).toBe(network.gateways[0]!);
    expect(await again.attach({ sandboxId: "a", netnsPath: a.namespace.path, portMappings: [tcp(8080, 80)] })).toEqual({
      ips: [a.ip],
    });
    // Neither the just-released address nor the torn reservation is handed out.
    expect((await pod("c", [], again)).ip).toBe("10.42.0.5");
    expect(b.ip).toBe("10.42.0.3");
    await again.retain(new Set(["a"]));
    expect(readdirSync(join(directory, "addresses")).toSorted()).toEqual([a.ip, `${a.ip}.mirror`]);
    expect(reach(node, a.ip, 80, a.namespace)).toBe(network.gateways[0]!);
  });

  test("host ports are restored after the rules are flushed", async () => {
    using tables = new NftSocket();
    const a = await pod("a", [tcp(8080, 80)]);
    const b = await pod("b", [tcp(8080, 81)]);
    for (const table of tables.tables()) tables.commit(new NftBatch().deleteTable(table));
    await network.detach("b");
    expect(reach(node, "127.0.0.1", 80, a.namespace, 8080)).toBe(network.gateways[0]!);
    expect(thrownErrorCode(() => node.connect("127.0.0.1", 81))).toBe("ECONNREFUSED");
    expect(b.ip).not.toBe(a.ip);
  });

  test("two agents on one host do not disturb each other", async () => {
    const otherDirectory = testDirectory();
    const other = newNetwork({ directory: otherDirectory, podCidr: "10.42.1.0/24" });
    await other.start();
    const a = await pod("same-name");
    const b = await pod("same-name", [], other);
    expect(reach(a.namespace, b.ip, 80, b.namespace)).toBe(a.ip);
    await other.destroy();
    expect(existsSync(otherDirectory)).toBe(false);
    expect(reach(node, a.ip, 80, a.namespace)).toBe(network.gateways[0]!);
  });

  test("destroy cleans up everything, even if start was never called", async () => {
    await pod("a", [tcp(8080, 80)]);
    await pod("b");
    expect(readSysctl("net/ipv4/ip_forward")).toBe("1");
    await newNetwork().destroy();
    using route = new RouteSocket();
    using tables = new NftSocket();
    expect(route.links().map((each) => each.name)).toEqual(["lo"]);
    expect(route.routes("IPv4")).toEqual([]);
    expect(route.addresses("IPv4").map((each) => each.address)).toEqual(["127.0.0.1/8"]);
    expect(tables.tables()).toEqual([]);
    expect(existsSync(directory)).toBe(false);
    expect(readSysctl("net/ipv4/ip_forward")).toBe("0");
  });

  test("allows pod traffic through a firewall added later, after the administrator's rules, and reverts its changes", async () => {
    const a = await pod("a");
    const b = await pod("b");
    const c = await pod("c");
    using tables = new NftSocket("inet");
    const toC = [...nft.isFamily("IPv4", 8), ...nft.inNetwork("destination", "==", cidrOf(`${c.ip}/32`))];
    tables.commit(
      new NftBatch("IPv4", "inet")
        .addTable("mine")
        .addChain("mine", "forward", { type: "filter", hook: "forward", priority: 0 })
        .addRule("mine", "forward", [...toC, nft.verdict({ type: "drop" })])
        .addRule("mine", "forward", [nft.counter(), nft.verdict({ type: "drop" })]),
    );
    const before = { chains: tables.chains(), rules: tables.rules("mine") };
    expect(thrownErrorCode(() => a.namespace.connect(b.ip, 80, { timeoutMs: 50 }))).toBe("EINPROGRESS");
    expect(await network.repairHost()).toEqual([]);
    expect(reach(a.namespace, b.ip, 80, b.namespace)).toBe(a.ip);
    expect(thrownErrorCode(() => a.namespace.connect(c.ip, 80, { timeoutMs: 50 }))).toBe("EINPROGRESS");
    const admitted = tables.rules("mine");
    const again = newNetwork();
    await again.start();
    expect(tables.rules("mine")).toEqual(admitted);
    await again.destroy();
    expect({ chains: tables.chains(), rules: tables.rules("mine") }).toEqual(before);
  });

  test("has a probe that takes the same path as pods, and re-enables forwarding after other software disables it", async () => {
    using probe = network.createProbe();
    await probe.prepare({ isSuspect: false });
    expect(await probe.reachesEcho(network.echoAddresses[0]!, "full")).toBe(true);
    writeSysctl("net/ipv4/ip_forward", "0");
    expect(await probe.reachesEcho(network.echoAddresses[0]!, "small")).toBe(false);
    await network.repairHost();
    expect(await probe.reachesEcho(network.echoAddresses[0]!, "small")).toBe(true);
  });

  test("a pod's interface is repaired in place after link down, a lost route or MAC address, or an uplink MTU change", async () => {
    outside({ gateway: true });
    using route = new RouteSocket();
    route.setRoute({ destination: "0.0.0.0/0", gateway: outsideAddress });
    const uplink = route.link(route.routeTowards(outsideAddress)!.interfaceIndex)!;
    const a = await pod("a");
    const b = await pod("b");
    using inside = a.namespace.run(() => new RouteSocket());
    const { index } = route.link(network.deviceOf("a")!)!;
    const faults = [
      () => route.setDown(index),
      () => route.deleteRoute({ destination: `${a.ip}/32` }),
      () => route.setLink(index, { mac: Uint8Array.of(2, 0, 0, 0, 0, 7) }),
      () => route.setLink(uplink.index, { mtu: 1300 }),
    ];
    for (const fault of faults) {
      fault();
      expect(await findBroken(network)).toContain("a");
      await network.attach({ sandboxId: "a", netnsPath: a.namespace.path, portMappings: [] });
      expect(await findBroken(network)).not.toContain("a");
      expect(reach(b.namespace, a.ip, 80, a.namespace)).toBe(b.ip);
    }
    expect(inside.link("eth0")).toMatchObject({ mtu: 1300, peerIndex: index });
  });

  test("a pod cannot spoof another pod's IP, even with loose rp_filter", async () => {
    writeSysctl("net/ipv4/conf/all/rp_filter", "2");
    const forger = await pod("a");
    const victim = await pod("b");
    const server = await pod("c");
    using inside = forger.namespace.run(() => new RouteSocket());
    inside.addAddress({ interfaceIndex: inside.link("eth0")!.index, address: `${victim.ip}/32` });
    const first = Promise.withResolvers<string>();
    const socket: Bun.udp.SocketHandler<"buffer"> = { data: (_socket, _bytes, _port, from) => first.resolve(from) };
    const listener = await server.namespace.run(() => Bun.udpSocket({ hostname: server.ip, socket }));
    for (const hostname of [victim.ip, forger.ip]) {
      const sender = await forger.namespace.run(() => Bun.udpSocket({ hostname }));
      sender.send("hello", listener.port, server.ip);
      sender.close();
    }
    expect(await first.promise.finally(() => listener.close())).toBe(forger.ip);
  });

  test("a hostPort cannot claim the VXLAN port", async () => {
    await expect(pod("a", [{ ...tcp(80, 8472), protocol: "UDP" }])).rejects.toThrow("8472/UDP belongs to the node");
  });

  test("rejects unusable CIDRs", () => {
    expect(() => newNetwork({ podCidr: "10.42.0.0/30" })).toThrow("too small");
    expect(() => newNetwork({ podCidr: "10.50.0.0/24" })).toThrow("outside the cluster CIDR");
  });
});

async function findBroken(of: NodePodNetwork): Promise<readonly string[]> {
  const broken: string[] = [];
  await of.repair(async (sandboxId) => void broken.push(sandboxId));
  return broken;
}
