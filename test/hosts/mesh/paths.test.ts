/**
 * Tests direct routes and VXLAN on real links: the chosen encapsulation, its MTU, and the reaction to network changes.
 */
import { describe, expect, test } from "bun:test";
import { NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { Listener } from "../../netns/netns.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { Internet } from "../internet.ts";
import { sendSpoofedPacket, MeshLab, sh, meshTestTimeoutMs } from "./lab.ts";

/** Silently drops matching packets before they reach the machine. */
const lose = (machine: SegmentMachine, match: string) =>
  sh(
    machine,
    `nft 'add table netdev wire; add chain netdev wire in { type filter hook ingress device eth0 priority 0; }; add rule netdev wire in ${match} drop'`,
  );

describe.skipIf(cannotRun(noRoot))("the pod network", () => {
  test(
    "uses direct routes within an L2 segment, but not to a machine whose NIC checks source addresses",
    async () => {
      using segment = new NetworkSegment(3, { families: ["IPv4", "IPv6"] });
      await using lab = new MeshLab();
      await lose(segment.machines[2]!, "ip saddr != 192.168.78.0/24");
      const [a, b, checked] = segment.machines.map((machine) => lab.add(machine));
      await a!.hasPaths({ m2: "routes 1500", m3: "vxlan 1450" });
      await a!.reaches(b!, checked!);
      await eventually("the verdict", async () => checked!.member.record!.routes["m1"] === 0);
      expect(JSON.stringify(checked!.history)).not.toContain("routes");

      await a!.kill();
      a!.start();
      await sh(checked!.machine, "nft delete table netdev wire");
      await a!.hasPaths({ m3: "routes 1500" });
      expect(new Set(a!.history.map(({ m2 }) => m2))).toEqual(new Set(["routes 1500"]));
      await a!.reaches(b!, checked!);
    },
    meshTestTimeoutMs,
  );

  test(
    "tunnels through a VPN with the layout and the MTU of Tailscale",
    async () => {
      using segment = new NetworkSegment(2);
      await using lab = new MeshLab();
      for (const machine of segment.machines) {
        await lose(machine, "ip daddr != 192.168.78.0/24");
        await sh(
          machine,
          `ip address flush dev eth0; ip address add ${machine.address}/32 dev eth0; ip link set eth0 mtu 1280
         ip route add 192.168.78.${3 - machine.number} dev eth0 table 52; ip rule add lookup 52 priority 5270`,
        );
      }
      const [a, b] = segment.machines.map((machine) => lab.add(machine));
      await a!.hasPaths({ m2: "vxlan 1230" });
      await a!.reaches(b!);
    },
    meshTestTimeoutMs,
  );

  test(
    "connects a server behind one-to-one NAT and home networks with the same addresses, behind any router",
    async () => {
      using internet = new Internet();
      await using lab = new MeshLab();
      const cloud = await internet.site("cloud", { network: 9, count: 2 });
      const home = await internet.site("home", { count: 2 });
      const shop = await internet.site("shop");
      await cloud.forward(cloud.machines[0]!);
      await lose(shop.router, "meta l4proto udp ip length > 1401");
      const server = lab.add(cloud.machines[0]!, { isServer: true, site: cloud });
      const beside = lab.add(cloud.machines[1]!, { site: cloud });
      const [first, second] = home.machines.map((machine) => lab.add(machine, { site: home }));
      const far = lab.add(shop.machines[0]!, { site: shop });
      await first!.hasPaths({ cloud1: "vxlan 1450", home2: "routes 1500", shop1: "vxlan 1351 through cloud1" });
      await first!.reaches(server, beside, second!, far);
      await second!.reaches(server, far);

      // Pods reach a machine behind NAT at its own address. Host processes on other machines do not try to.
      using exporter = second!.machine.run(() => new Listener(second!.machine.address, 9100));
      for (const { pod, podAddresses } of [server, beside]) {
        using _scrape = pod.connect(second!.machine.address, 9100);
        using accepted = exporter.accept();
        expect(accepted.peer).toBe(podAddresses[0]);
      }
      expect(await sh(server.machine, `ip route get ${second!.machine.address}`)).toContain("dev eth0");

      for (const source of second!.podAddresses)
        expect([server, far].map((to) => first!.canForge(source, to))).toEqual([false, false]);
      expect(first!.canForge("10.42.3.99", far)).toBe(true);
      const tunnel = "$(ip -o link show type vxlan | cut -d : -f 2)";
      await first!.kill();
      first!.send(far);
      await sh(first!.machine, `ip link set ${tunnel} address 0a:6b:0a:2a:04:00`);
      using victim = server.pod.udp();
      sendSpoofedPacket(first!.machine, second!.podAddresses[0], {
        address: server.podAddresses[0],
        port: victim.port,
      });
      second!.send(server);
      expect(victim.hasDatagram).toBe(false);
      first!.start();

      await home.forgetConnections();
      shop.router.changeAddress();
      await server.reaches(first!, second!, far);
      await far.reaches(first!);
    },
    meshTestTimeoutMs,
  );

  test(
    "survives a node that answers probes from a link-local address",
    async () => {
      using segment = new NetworkSegment(3, { families: ["IPv4", "IPv6"] });
      await using lab = new MeshLab();
      const [first, , third] = segment.machines;
      await lose(third!, "meta protocol ip");
      await sh(
        third!,
        `ip address add fe80::3/64 dev eth0 nodad; ip route add ${first!.addresses[1]} dev eth0 src fe80::3`,
      );
      await sh(
        first!,
        "nft 'add table inet seen; add chain inet seen in { type filter hook input priority 0; }; add rule inet seen in ip6 saddr fe80::3 udp dport 8472 counter'",
      );
      const [victim, honest] = segment.machines.map((machine) => lab.add(machine, { mode: "vxlan" }));
      await eventually("a hostile probe", async () =>
        /packets [1-9]/.test(await sh(first!, "nft list table inet seen")),
      );

      await eventually("the verdict", async () => victim!.member.record?.tunnels["m3"] === 0, 30_000);
      await victim!.reaches(honest!);
    },
    meshTestTimeoutMs,
  );

  test(
    "switches relays when a relay dies, and detects a site that blocks outbound UDP",
    async () => {
      using internet = new Internet();
      await using lab = new MeshLab();
      const [relay] = [internet.machine(), internet.machine()].map((machine) => lab.add(machine, { isServer: true }));
      const sites = [await internet.site("home"), await internet.site("shop")] as const;
      await sites[0].sh("nft add rule ip router through meta l4proto udp drop");
      const [home, shop] = sites.map((site) => lab.add(site.machines[0]!, { site }));
      await home!.hasPaths({ m1: "lost", m2: "lost", shop1: "lost" });
      await sites[0].sh("nft flush chain ip router through");
      await home!.hasPaths({ shop1: "vxlan 1450 through m1" });
      await home!.reaches(shop!);

      await relay!.kill();
      relay!.machine.setConnected(false);
      await home!.hasPaths({ shop1: "vxlan 1450 through m2" });
      await home!.reaches(shop!);
    },
    meshTestTimeoutMs,
  );
});
