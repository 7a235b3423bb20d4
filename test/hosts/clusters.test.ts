/** Tests faults between hosts. `agent status` must report each one, and its remedy must work. */
import { describe, expect, test } from "bun:test";
import { gatewayAddress, NetworkSegment } from "#lab/chaos/segment.ts";
import { skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import {
  suggestedCommandIn,
  overlayHostConfig,
  waitForHealthyHost,
  waitForHostProblem,
  waitForPeerPath,
  waitMs,
} from "./expectations.ts";
import { Host } from "./host.ts";
import { startFirewalld } from "./programs.ts";

const testMs = 600_000;

const tokenOf = async ({ node }: Host, ...flags: readonly string[]) =>
  (await node.cli(["token", "create", "--uses", "0", ...flags])).stdout.trim();

describe.skipIf(cannotRun(skipReason))("two hosts", () => {
  async function twoHosts(options: ConstructorParameters<typeof NetworkSegment>[1] = {}) {
    const stack = new AsyncDisposableStack();
    stack.use(await overlayHostConfig());
    const { machines } = stack.use(new NetworkSegment(2, options));
    const [first, second] = machines.map((machine) => stack.use(new Host(machine))) as [Host, Host];
    const join = async () => second.node.join(first.address, await tokenOf(first));
    return { first, second, join, [Symbol.asyncDispose]: () => stack.disposeAsync() };
  }

  test(
    "with ufw and VXLAN on one segment report the commands that open the kubelet and tunnel ports",
    async () => {
      await using hosts = await twoHosts();
      const { first } = hosts;
      first.flags.push("--pod-network", "vxlan");
      await first.sh("ufw --force enable; ufw allow 6443,2380/tcp");
      await first.node.start();
      await hosts.join();
      const { remedy, object } = await waitForHostProblem(first, /On m1, run: ufw/);
      expect(object.name).toBe("m1");
      await waitForHostProblem(first, /cannot reach pods on node m1/);
      await first.sh(suggestedCommandIn(remedy));
      // The kubelet port is still closed, so the other server uses the reverse tunnel.
      await waitForHealthyHost(first);
      await eventually("the kubelet", () => hosts.second.node.must(["get", "--raw", "/api/v1/nodes/m1/proxy/healthz"]));
      await first.sh(
        suggestedCommandIn(
          (await first.check("--join", "192.168.78.2")).find(({ check }) => check === "firewall")?.message,
        ),
      );
      await waitForHealthyHost(first);
      expect(await first.sh("ufw status")).not.toMatch(/10250.*Anywhere/);
      const tunnel = "$(ip -o link show type vxlan | cut -d : -f 2)";
      await first.sh(`ip link set ${tunnel} address 02:00:00:00:00:07`);
      await eventually("the address of the tunnel", () => first.sh(`ip link show ${tunnel} | grep 0a:6b:`));
    },
    testMs,
  );

  test(
    "with a tunnel between them let no pod inject packets into it, even through a second address",
    async () => {
      await using hosts = await twoHosts({ behindRouter: 2 });
      const { first, second } = hosts;
      await first.node.start();
      await first.deploy();
      await first.node.must(["wait", "--for=condition=Ready", "pod/client", "--timeout=150s"]);
      await hosts.join();
      await waitForHealthyHost(first);
      await second.sh(`
        ip address add 192.168.79.9/24 dev eth0
        nft add table ip seen; nft add set ip seen ports '{ type inet_service; flags dynamic; }'
        nft add chain ip seen early '{ type filter hook prerouting priority raw; }'
        nft add rule ip seen early ip daddr 192.168.79.9 meta l4proto udp add @ports '{ udp dport }'`);
      await first.inPod(
        "for port in 8472 8473; do timeout 1 tftp -g -r x -l /dev/null 192.168.79.9 $port || true; done",
      );
      expect(await second.sh("nft list set ip seen ports")).toContain("elements = { 8473 }");
    },
    testMs,
  );

  test(
    "report the firewalld fix for pod traffic, and then detect the smaller MTU",
    async () => {
      await using hosts = await twoHosts();
      const { first, second } = hosts;
      await startFirewalld(first);
      await first.node.start();
      await first.sh(suggestedCommandIn(first.node.output));
      await hosts.join();
      await first.sh(
        suggestedCommandIn((await waitForHostProblem(first, /Node ports .* cannot reach the pods on node m1/)).remedy),
      );
      await waitForHealthyHost(first);
      expect((await first.node.cli(["status"])).stdout).toContain("not highly available: while m1 is down");

      await second.sh("ip link set eth0 mtu 1300");
      await waitForPeerPath(first, /m1 +m2 +routes +1300/);
      expect(await first.check()).toContainEqual(
        expect.objectContaining({ node: "m1", check: "pod-network", status: "ok" }),
      );
      await waitForHealthyHost(first);

      await first.node.stop();
      await waitForHostProblem(second, /cannot reach m1, the store's only voter/);
    },
    testMs,
  );

  test(
    "whose first NICs share an address, as with Vagrant, are rejected with a remedy, as is a LAN that overlaps the pod CIDR",
    async () => {
      await using hosts = await twoHosts();
      const { first, second } = hosts;
      for (const host of [first, second]) {
        await host.sh(`
          ip link add nat0 type veth peer name nat1; ip address add 10.0.2.15/24 dev nat0
          ip link set nat0 up; ip link set nat1 up; ip route replace default via 10.0.2.2`);
      }
      await first.node.start();
      await expect(hosts.join()).rejects.toThrow(/m1 advertises 10.0.2.15.*--advertise.*such as 192.168.78.1/);
      await first.node.stop();
      first.flags.push("--advertise", first.address);
      await first.node.start();

      await second.sh("ip address add 10.42.7.50/24 dev eth0");
      await expect(hosts.join()).rejects.toThrow(/eth0 has the address 10.42.7.50.*cut this machine off/);
      expect(await second.sh("ip address show lo")).not.toContain("10.42.");
      await second.sh("ip address delete 10.42.7.50/24 dev eth0");

      await hosts.join();
      const addresses = await first.node.must(["get", "nodes", "-o", "jsonpath={..addresses[0].address}"]);
      expect(addresses).toBe(`${first.address} ${second.address}`);
      await waitForHealthyHost(first);
    },
    testMs,
  );
});

test.skipIf(cannotRun(skipReason))(
  "three servers and a worker recover from a partitioned server, a power failure, and new addresses for all",
  async () => {
    using segment = new NetworkSegment(4);
    await using stack = new AsyncDisposableStack();
    const hosts = segment.machines.map((machine) =>
      stack.use(new Host(machine, ["--node-lease-duration-seconds", "15"])),
    );
    const [first, second, third, worker] = hosts as [Host, Host, Host, Host];
    const servers = [first, second, third];
    await first.node.start();
    for (const { node } of [second, third]) await node.join(first.address, await tokenOf(first));
    await eventually("three voters", async () => (await first.status()).node?.replica?.voters.length === 3, waitMs);
    await worker.node.join(first.address, await tokenOf(first, "--role", "worker"));
    await first.node.must(["create", "configmap", "kept"]);

    const connections = await worker.sh("ss -Htn state established 'dport = :6443'");
    const countOf = ({ address }: Host) => connections.split(` ${address}:6443`).length;
    const [cut, other] = servers.toSorted((a, b) => countOf(b) - countOf(a)) as [Host, Host];
    await cut.sh("for side in --dport --sport; do iptables -A INPUT -p tcp $side 2380 -j DROP; done");
    const { remedy } = await waitForHostProblem(
      cut,
      /is cut off from the store, which is still working on the other servers/,
    );
    expect(remedy).not.toContain("agent recover");
    await eventually(
      "the worker's move",
      async () => worker.node.output.includes(`${cut.machine.name} is not ready, switching to`),
      waitMs,
    );
    await waitForHealthyHost(worker);
    await cut.sh("iptables -F INPUT");
    await waitForHealthyHost(other);

    await Promise.all(hosts.map(({ node }) => node.stop()));
    const ended = first.node.start().catch((error: Error) => error.message);
    await waitForHostProblem(
      first,
      /waiting for a majority of the servers: m2 at 192.168.78.2, m3 at.*agent member update/,
    );
    expect(await first.node.stop()).toBe(0);
    expect(await ended).toContain("SIGTERM: stopping");

    // The second server gets the former address of the first.
    for (const [index, number] of [21, 1, 23, 24].entries()) {
      const host = hosts[index]!;
      host.address = `192.168.78.${number}`;
      await host.sh(
        `ip address flush dev eth0; ip address add ${host.address}/24 dev eth0; ip route add default via ${gatewayAddress}`,
      );
    }
    const update = (host: Host) =>
      host.agent("member", "update", ...servers.map((each) => `${each.machine.name}=${each.address}`));
    const starts = [first.node.start(), second.node.join()];
    for (const host of [first, second]) await waitForHostProblem(host, /waiting for a majority/);
    for (const host of hosts) await update(host);
    await Promise.all([...starts, third.node.join(), worker.node.join()]);
    await waitForHealthyHost(first);
    const addresses = () => first.node.must(["get", "nodes", "-o", "jsonpath={..addresses[0].address}"]);
    expect(await addresses()).toBe(hosts.map(({ address }) => address).join(" "));
    await first.node.must(["get", "configmap", "kept"]);
    expect(worker.node.output).not.toMatch(/verbose: true|\$bunfs/);
  },
  testMs,
);
