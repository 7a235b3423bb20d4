/** Tests policies with real packets: a node in its own network namespace, its pods, and an external host. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { closeSync, openSync } from "node:fs";
import type { NetworkPolicy, NetworkPolicySpec } from "#api/types/networking.v1.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { cidrOf, ipBytes } from "#lib/base/index.ts";
import { setNetworkNamespace } from "#lib/linux/io.ts";
import { type Expression, NftBatch, NftSocket, RouteSocket } from "#lib/netlink/index.ts";
import { thrownErrorCode, connectMachines, type Listener, TestNamespace } from "#test/netns/netns.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { createPodNetwork, type NodePodNetwork } from "#node/network/io.ts";
import { PolicyPlanner } from "./planner.ts";
import { NftPolicyTable } from "./nft-policy-table.ts";

const world = createSystemWorld({ level: "error" });
const nodeAddress = "192.0.2.1";
const outsideAddress = "192.0.2.9";

interface TestPod {
  readonly namespace: TestNamespace;
  readonly ip: string;
}

describe.skipIf(cannotRun(noRoot))("NetworkPolicy rules in nftables", () => {
  let home: number;
  let node: TestNamespace;
  let network: NodePodNetwork;
  let planner: PolicyPlanner;
  let table: NftPolicyTable;
  let cleanUp: Disposable[];

  beforeEach(async () => {
    home = openSync("/proc/thread-self/ns/net", "r");
    node = new TestNamespace().loopbackUp();
    // The node's own sockets and settings belong to its namespace.
    setNetworkNamespace(node.fd);
    network = createPodNetwork({
      world,
      directory: testDirectory(),
      // Let the external host through the forward guard, so that the policies are what is tested.
      routedNetworks: [cidrOf(`${outsideAddress}/32`)],
      podCidr: "10.42.0.0/24",
      clusterCidr: "10.42.0.0/16",
    });
    await network.start();
    planner = new PolicyPlanner("IPv4");
    planner.setNamespace("default", { team: "a" });
    table = new NftPolicyTable({ family: "IPv4", dnsAddress: nodeAddress });
    expect(table.unsupportedReason()).toBeUndefined();
    table.replace(planner.takeAll());
    cleanUp = [];
  });

  afterEach(async () => {
    table.destroy();
    table.close();
    await network.destroy();
    for (const each of cleanUp) each[Symbol.dispose]();
    setNetworkNamespace(home);
    closeSync(home);
    node[Symbol.dispose]();
  });

  async function pod(name: string, webPort = 8080): Promise<TestPod> {
    const namespace = new TestNamespace();
    cleanUp.push(namespace);
    const { ips } = await network.attach({ sandboxId: name, netnsPath: namespace.path, portMappings: [] });
    const ports = [{ name: "web", protocol: "TCP" as const, port: webPort }];
    const labels = { app: name };
    planner.setPod({ key: `default/${name}`, namespace: "default", labels, addresses: ips, ports, isLocal: true });
    table.update(planner.takeChange());
    return { namespace, ip: ips[0]! };
  }

  function allow(name: string, spec: NetworkPolicySpec | undefined): void {
    const policy = spec && ({ metadata: { namespace: "default", name }, spec } as NetworkPolicy);
    planner.setPolicy("default", name, policy);
    table.update(planner.takeChange());
  }

  function serve(where: TestNamespace, port: number, address = "0.0.0.0"): Listener {
    const listener = where.listen(address, port);
    cleanUp.push(listener);
    return listener;
  }

  const reaches = (from: TestNamespace, address: string, port: number): boolean => {
    const code = thrownErrorCode(() => from.connect(address, port, { timeoutMs: 100 })[Symbol.dispose]());
    expect([undefined, "EAGAIN", "EINPROGRESS"]).toContain(code);
    return code === undefined;
  };

  test("deny by default, then allow by label and by named port; the node always reaches its pods", async () => {
    const web = await pod("web");
    const friend = await pod("friend");
    const outsider = await pod("outsider");
    serve(web.namespace, 8080);
    serve(web.namespace, 9090);
    expect(reaches(outsider.namespace, web.ip, 8080)).toBe(true);

    const podSelector = { matchLabels: { app: "web" } };
    allow("deny", { podSelector, policyTypes: ["Ingress"] });
    expect(reaches(friend.namespace, web.ip, 8080)).toBe(false);
    expect(reaches(node, web.ip, 8080)).toBe(true);

    const from = [{ podSelector: { matchLabels: { app: "friend" } } }];
    allow("friends", {
      podSelector,
      policyTypes: ["Ingress"],
      ingress: [{ from, ports: [{ port: "web", protocol: "TCP" }] }],
    });
    expect(reaches(friend.namespace, web.ip, 8080)).toBe(true);
    expect(reaches(friend.namespace, web.ip, 9090)).toBe(false);
    expect(reaches(outsider.namespace, web.ip, 8080)).toBe(false);
    allow("friends", undefined);
    expect(reaches(friend.namespace, web.ip, 8080)).toBe(false);
    allow("deny", undefined);
    expect(reaches(outsider.namespace, web.ip, 9090)).toBe(true);
  });

  function outside(): TestNamespace {
    const machine = new TestNamespace();
    cleanUp.push(machine);
    connectMachines(node, machine, { subnet: "192.0.2.0/24", nodeAddress, machineAddress: outsideAddress });
    using route = machine.run(() => new RouteSocket());
    route.setRoute({ destination: "10.42.0.0/16", gateway: nodeAddress, interfaceIndex: route.link("eth0")!.index });
    return machine;
  }

  test("other nodes reach all pods, and other machines do not", async () => {
    const machine = outside();
    const web = await pod("web");
    serve(web.namespace, 8080);
    allow("deny", { podSelector: {}, policyTypes: ["Ingress"] });
    expect(reaches(machine, web.ip, 8080)).toBe(false);
    planner.setNodes(new Set([outsideAddress]));
    table.update(planner.takeChange());
    expect(reaches(machine, web.ip, 8080)).toBe(true);
  });

  test("allow egress by IP block with exceptions and port ranges; the name server stays reachable, the node does not", async () => {
    const machine = outside();
    const client = await pod("client");
    const other = await pod("other");
    for (const port of [80, 8080, 8090]) serve(machine, port);
    for (const port of [53, 80]) serve(node, port);
    serve(other.namespace, 8080);

    const ports = [{ protocol: "TCP", port: 8080, endPort: 8100 } as const];
    const to = (except: readonly string[]) => [{ ipBlock: { cidr: "0.0.0.0/0", except: [...except] } }];
    const podSelector = { matchLabels: { app: "client" } };
    allow("out", { podSelector, policyTypes: ["Egress"], egress: [{ to: to(["10.42.0.0/16"]), ports }] });
    expect(reaches(client.namespace, outsideAddress, 8090)).toBe(true);
    expect(reaches(client.namespace, outsideAddress, 80)).toBe(false);
    expect(reaches(client.namespace, other.ip, 8080)).toBe(false);
    expect(reaches(client.namespace, nodeAddress, 53)).toBe(true);
    expect(reaches(client.namespace, nodeAddress, 80)).toBe(false);
    expect(reaches(other.namespace, nodeAddress, 80)).toBe(true);
    allow("out", { podSelector, policyTypes: ["Egress"], egress: [{ to: to(["192.0.2.8/29"]), ports }] });
    expect(reaches(client.namespace, outsideAddress, 8090)).toBe(false);
    expect(reaches(client.namespace, other.ip, 8080)).toBe(true);
  });

  test("a connection that is no longer allowed stops in both directions, and resumes when it is allowed again", async () => {
    const web = await pod("web");
    const client = await pod("client");
    const listener = serve(web.namespace, 8080);
    using connection = client.namespace.connect(web.ip, 8080);
    using accepted = listener.accept();
    const deny: NetworkPolicySpec = { podSelector: { matchLabels: { app: "client" } }, policyTypes: ["Egress"] };
    allow("deny", deny);
    accepted.write("answer");
    connection.write("question");
    expect(thrownErrorCode(() => connection.read())).toBe("EAGAIN");
    allow("deny", undefined);
    expect(connection.read()).toBe("answer");
    expect(accepted.read()).toBe("question");
  });

  test("UDP replies pass, and unsolicited datagrams do not", async () => {
    const server = await pod("server");
    const client = await pod("client");
    using there = server.namespace.udp("0.0.0.0", 5000);
    using here = client.namespace.udp();
    allow("closed", { podSelector: { matchLabels: { app: "client" } }, policyTypes: ["Ingress"] });
    here.send("question", { address: server.ip, port: 5000 });
    const { address, port } = there.receive();
    there.send("answer", { address, port });
    expect(here.receive().text).toBe("answer");
    using outsider = server.namespace.udp();
    outsider.send("unasked", { address, port });
    expect(thrownErrorCode(() => here.receive({ timeoutMs: 50 }))).toBe("EAGAIN");
  });

  test("a pod reaches itself through DNAT", async () => {
    const namespace = new TestNamespace();
    cleanUp.push(namespace);
    const port = { protocol: "TCP", containerPort: 8080, hostPort: 80, hostIp: "" } as const;
    const { ips } = await network.attach({ sandboxId: "web", netnsPath: namespace.path, portMappings: [port] });
    const input = { namespace: "default", labels: {}, ports: [], isLocal: true };
    planner.setPod({ ...input, key: "default/web", addresses: ips });
    const client = await pod("client");
    allow("deny", { podSelector: {}, policyTypes: ["Ingress", "Egress"] });
    serve(namespace, 8080);
    expect(reaches(namespace, network.gateways[0]!, 80)).toBe(true);
    expect(reaches(client.namespace, network.gateways[0]!, 80)).toBe(false);
  });

  test("the kernel accepts the IPv6 table too", () => {
    const ipv6 = new NftPolicyTable({ family: "IPv6", dnsAddress: "fd00::a" });
    expect(ipv6.unsupportedReason()).toBeUndefined();
    const rules = new PolicyPlanner("IPv6");
    const input = { namespace: "default", labels: {}, isLocal: true, ports: [] };
    rules.setPod({ ...input, key: "default/a", addresses: ["fd00::5"] });
    const from = [{ ipBlock: { cidr: "fd00::/16", except: ["fd00::6/128"] } }, { podSelector: {} }];
    const spec: NetworkPolicySpec = { podSelector: {}, policyTypes: ["Ingress"], ingress: [{ from }] };
    rules.setPolicy("default", "p", { metadata: namespacedMeta({ namespace: "default" }), spec });
    ipv6.replace(rules.takeAll());
    expect(ipv6.isIntact()).toBe(true);
    ipv6.destroy();
    ipv6.close();
  });

  test("no packet from an unauthorized host passes, whatever its protocol", async () => {
    const web = await pod("web");
    const friend = await pod("friend");
    const outsider = await pod("outsider");
    const isReached = (from: TestPod, protocol: number, payload: Uint8Array): boolean => {
      using sender = from.namespace.raw(protocol);
      using receiver = web.namespace.raw(protocol);
      sender.sendBytes(payload, { address: web.ip, port: 0 });
      return receiver.hasDatagram;
    };
    const flags = { none: 0, fin: 1, syn: 2, synFin: 3, rst: 4, ack: 16, synAck: 18, all: 63 };
    const passing = (from: TestPod) => [
      ...Object.entries(flags).flatMap(([name, value]) =>
        isReached(from, 6, tcpSegment({ from: from.ip, to: web.ip, flags: value })) ? name : [],
      ),
      // IP in IP, GRE, and an unassigned protocol.
      ...[4, 47, 200].filter((protocol) => isReached(from, protocol, new Uint8Array(24))),
    ];
    expect(passing(outsider)).toEqual([...Object.keys(flags), 4, 47, 200]);
    const from = [{ podSelector: { matchLabels: { app: "friend" } } }];
    const ports = [{ protocol: "TCP", port: 80 } as const];
    allow("friends", {
      podSelector: { matchLabels: { app: "web" } },
      policyTypes: ["Ingress"],
      ingress: [{ from, ports }],
    });
    expect(passing(outsider)).toEqual([]);
    expect(passing(friend)).toEqual(["syn", "ack"]);
  });

  test("untracked packets match no rule", async () => {
    const server = await pod("server");
    const client = await pod("client");
    using there = server.namespace.udp("0.0.0.0", 5000);
    using here = client.namespace.udp();
    const arrives = () => here.send("x", { address: server.ip, port: 5000 }) && there.hasDatagram;
    allow("all-pods", { podSelector: {}, policyTypes: ["Ingress"], ingress: [{ from: [{ podSelector: {} }] }] });
    expect(arrives()).toBe(true);
    using nft = new NftSocket();
    const untracked: Expression = (writer) =>
      void writer.nested(1, () => {
        writer.attributeString(1, "notrack");
        writer.nested(2, () => undefined);
      });
    const batch = new NftBatch().addTable("raw");
    batch.addChain("raw", "prerouting", { type: "filter", hook: "prerouting", priority: -300 });
    nft.commit(batch.addRule("raw", "prerouting", [untracked]));
    expect(arrives()).toBe(false);
    allow("all-pods", undefined);
    expect(arrives()).toBe(true);
  });

  test("replacing the table preserves enforcement, and a deleted table is detected", async () => {
    const web = await pod("web");
    const client = await pod("client");
    serve(web.namespace, 8080);
    allow("deny", { podSelector: {}, policyTypes: ["Ingress"] });
    table.replace(planner.takeAll());
    expect(reaches(client.namespace, web.ip, 8080)).toBe(false);
    expect(table.isIntact()).toBe(true);
    using nft = new NftSocket();
    for (const name of nft.tables()) nft.commit(new NftBatch().deleteTable(name));
    expect(table.isIntact()).toBe(false);
    expect(reaches(client.namespace, web.ip, 8080)).toBe(true);
    table.replace(planner.takeAll());
    expect(reaches(client.namespace, web.ip, 8080)).toBe(false);
  });
});

let lastPort = 2000;

/** Makes a segment to port 80, from another port each time. */
function tcpSegment({ from, to, flags }: { readonly from: string; readonly to: string; readonly flags: number }) {
  const segment = new DataView(new ArrayBuffer(20));
  for (const [index, word] of [++lastPort, 80, 0, 1, 0, 1, 0x5000 | flags, 1024].entries()) {
    segment.setUint16(index * 2, word);
  }
  const pseudo = [...ipBytes(from), ...ipBytes(to), 0, 6, 0, 20, ...new Uint8Array(segment.buffer)];
  let sum = 0;
  for (let index = 0; index < pseudo.length; index += 2) sum += pseudo[index]! * 256 + pseudo[index + 1]!;
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16);
  segment.setUint16(16, ~sum & 0xffff);
  return new Uint8Array(segment.buffer);
}
