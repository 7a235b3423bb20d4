/**
 * Tests encrypted paths. Node shop1 always uses wireguard-go. The other nodes pick the kernel's WireGuard automatically
 * if it exists, as in test/vm/wireguard.test.ts. The tests depend on each other.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kernelHasWireGuard } from "#lib/netlink/index.ts";
import { NftPolicyTable } from "#node/policy/nft-policy-table.ts";
import { PolicyPlanner } from "#node/policy/planner.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { UdpSocket } from "../../netns/netns.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { Internet, type Site } from "../internet.ts";
import { capturePackets, sendSpoofedPacket, type LabNode, MeshLab, sh, meshTestTimeoutMs } from "./lab.ts";

const secret = "top secret";
const inKernel = !noRoot && kernelHasWireGuard();

describe.skipIf(cannotRun(noRoot))(`WireGuard ${inKernel ? "in the kernel" : "in userspace"}`, () => {
  const stack = new AsyncDisposableStack();
  const step = (title: string, body: () => Promise<void>) => test(title, body, meshTestTimeoutMs);
  let homeSite: Site;
  let server: LabNode;
  let home: LabNode;
  let shop: LabNode;

  beforeAll(async () => {
    const internet = stack.use(new Internet());
    const lab = stack.use(new MeshLab());
    const best = inKernel ? ({ wireguard: "kernel" } as const) : ({ mode: "wireguard" } as const);
    server = lab.add(internet.machine(), { ...best, isServer: true });
    homeSite = await internet.site("home");
    const shopSite = await internet.site("shop", { network: 2 });
    home = lab.add(homeSite.machines[0]!, { ...best, site: homeSite });
    shop = lab.add(shopSite.machines[0]!, { mode: "wireguard", site: shopSite });
  }, meshTestTimeoutMs);
  afterAll(() => stack.disposeAsync());

  step("connects nodes behind NAT, and sends no pod traffic in plaintext", async () => {
    await home.hasPaths({ m1: "wireguard 1440", shop1: "wireguard 1440 through m1" });
    await server.reaches(home, shop);
    await home.reaches(shop);
    const wire = capturePackets(server.machine, () => home.send(shop, secret));
    expect(wire.length).toBeGreaterThan(20_000);
    expect(wire).not.toContain(secret);
    expect(wire).not.toContain(String.fromCharCode(10, 42, 2, 2, 10, 42, 3, 2));
  });

  step("lets no node send for the pods of another, and accepts nothing in the clear", async () => {
    await Promise.all(
      [server, home, shop].map(({ machine }) =>
        sh(machine, "for each in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 > $each; done"),
      ),
    );
    for (const source of shop.podAddresses) expect(home.canForge(source, server)).toBe(false);
    for (const source of server.podAddresses) expect(home.canForge(source, shop)).toBe(false);
    expect(home.canForge("10.42.2.99", shop)).toBe(true);

    await homeSite.sh(`ip route add 10.42.2.0/24 via ${home.machine.address}`);
    using victim = home.pod.udp();
    for (const source of [shop.podAddresses[0], "192.0.2.1"])
      sendSpoofedPacket(homeSite.router, source, { address: home.podAddresses[0], port: victim.port });
    expect(victim.receive().address).toBe("192.0.2.1");
  });

  step("keeps NetworkPolicies in force", async () => {
    const planner = new PolicyPlanner("IPv4");
    planner.setNamespace("default", {});
    for (const node of [server, home, shop]) {
      const { name } = node.member;
      const addresses = [node.podAddresses[0]];
      planner.setPod({
        key: `default/${name}`,
        namespace: "default",
        labels: { name },
        addresses,
        ports: [],
        isLocal: node === home,
      });
    }
    const ingress = [{ from: [{ podSelector: { matchLabels: { name: "shop1" } } }] }];
    planner.setPolicy("default", "shop", {
      metadata: namespacedMeta({ namespace: "default", name: "shop" }),
      spec: { podSelector: {}, policyTypes: ["Ingress"], ingress },
    });
    home.machine.run(() => {
      const table = new NftPolicyTable({ family: "IPv4", dnsAddress: undefined });
      table.replace(planner.takeAll());
      shop.send(home);
      expect(() => server.send(home)).toThrow("connect");
      table.destroy();
      table.close();
    });
  });

  step("continues without the agents, even when a router forgets its connections", async () => {
    await Promise.all([server.kill(), home.kill()]);
    home.send(shop);
    await homeSite.forgetConnections();
    await home.reaches(shop);
    server.start();
    while (server.history.length === 0) {
      shop.send(home);
      await Bun.sleep(100);
    }
    shop.send(home);
  });

  step("replaces an old key, while each connection succeeds", async () => {
    const path = join(home.directory, "paths.json");
    const state = () => JSON.parse(readFileSync(path, "utf8")) as { readonly wireguardSeeds: readonly string[] };
    const [seed] = state().wireguardSeeds;
    const { key } = home.member.record!.wireguard!;
    writeFileSync(path, JSON.stringify({ ...state(), createdMs: 0 }));
    home.start();
    while (state().wireguardSeeds.includes(seed!)) {
      shop.send(home);
      await Bun.sleep(100);
    }
    shop.send(home);
    expect(home.member.record!.wireguard!.key).not.toBe(key);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  step("all nodes replace their keys at once, while each connection succeeds", async () => {
    const all = [server, home, shop];
    const seeds = () =>
      all.flatMap(({ directory }) => readFileSync(join(directory, "paths.json"), "utf8").match(/[\w+/]{43}=/g)!);
    const stolen = new Set(seeds());
    // Nodes that switch together may lose a handshake, which WireGuard repeats after 5 s.
    const send = (from: LabNode, to: LabNode) => from.send(to, "hello", { timeoutMs: 20_000 });
    for (const each of all) each.replaceKeys();
    while (seeds().some((seed) => stolen.has(seed))) {
      send(shop, home);
      await Bun.sleep(100);
    }
    send(shop, home);
    send(home, server);
  });

  step("sends nothing while its device and its rules are gone", async () => {
    await home.kill();
    using exporter = shop.machine.run(() => new UdpSocket(shop.machine.address, 0));
    using socket = home.pod.udp();
    const toMachine = () => socket.send(secret, { address: shop.machine.address, port: exporter.port });
    toMachine();
    expect(exporter.receive().address).toBe(home.podAddresses[0]);
    await sh(home.machine, "ip link delete $(ip -o link | grep -o 'kub[0-9a-f]*-wg')");
    expect(capturePackets(home.machine, toMachine)).not.toContain(secret);
    await sh(home.machine, "nft flush ruleset");
    expect(
      capturePackets(home.machine, () => socket.send(secret, { address: server.podAddresses[0], port: 53 })),
    ).not.toContain(secret);
  });

  step("is replaced by unencrypted VXLAN on request, except on a node that requires encryption", async () => {
    await server.kill();
    server.start({ mode: "auto" });
    home.start({ mode: "vxlan" });
    await server.hasPaths({ home1: "vxlan 1450", shop1: "wireguard 1440" });
    await server.reaches(home, shop);
    expect(capturePackets(server.machine, () => home.send(server, secret))).toContain(secret);
    await eventually("the end of the relay", async () => shop.history.at(-1)!["home1"] === "lost");
    expect(() => home.send(shop)).toThrow("connect");
  });
});
