/** Tests the DNS address in a separate network namespace, where pods reach it through their default route. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import packet from "dns-packet";
import { closeSync, openSync } from "node:fs";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { NftSocket, RouteSocket } from "#lib/netlink/index.ts";
import { setNetworkNamespace } from "#lib/linux/io.ts";
import { createPodNetwork, type NodePodNetwork } from "#node/network/io.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { SocketError, TestNamespace } from "#test/netns/netns.ts";
import { service } from "#test/netns/objects.ts";
import { createDns, destroyDns } from "./dns.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";

const world = createSystemWorld({ level: "error" });
const address = "10.43.0.10";
const answerMsMax = 5_000;

/** Queries from a blocking socket in the namespace, while this process's event loop answers. */
async function ask(from: TestNamespace, name: string): Promise<string[]> {
  using socket = from.udp().connect(address, 53);
  socket.sendBytes(packet.encode({ type: "query", id: 1, questions: [{ type: "A", name }] }));
  for (const until = performance.now() + answerMsMax; ;) {
    await new Promise((resolve) => setImmediate(resolve));
    try {
      const answer = packet.decode(Buffer.from(socket.receiveBytes({ timeoutMs: 1 })));
      return (answer.answers ?? []).map((each) => String((each as { data?: unknown }).data));
    } catch (error) {
      if (!(error instanceof SocketError) || error.code !== "EAGAIN" || performance.now() > until) throw error;
    }
  }
}

describe.skipIf(cannotRun(noRoot))("the cluster DNS address", () => {
  let home: number;
  let directory: string;
  let node: TestNamespace;
  let network: NodePodNetwork;

  beforeEach(async () => {
    directory = testDirectory();
    home = openSync("/proc/thread-self/ns/net", "r");
    node = new TestNamespace();
    setNetworkNamespace(node.fd);
    network = createPodNetwork({ world, directory, podCidr: "10.42.0.0/24", clusterCidr: "10.42.0.0/16" });
    await network.start();
  });

  afterEach(async () => {
    await network.destroy();
    setNetworkNamespace(home);
    closeSync(home);
    node[Symbol.dispose]();
  });

  test("pods and the node can query it; stop keeps the address, and destroy removes it", async () => {
    using pod = new TestNamespace();
    await network.attach({ sandboxId: "pod", netnsPath: pod.path, portMappings: [] });
    const options = {
      world,
      services: new MemoryInformer<Service>().put(service("web", "10.43.0.80", [{ port: 80 }])),
      endpointSlices: new MemoryInformer<EndpointSlice>(),
      address,
    };
    using route = new RouteSocket();
    const claimed = () => route.addresses("IPv4").some((each) => each.address === `${address}/32`);
    const dns = createDns(options);
    await dns.start();
    expect(await ask(pod, "web.default.svc.cluster.local")).toEqual(["10.43.0.80"]);
    expect(await ask(node, "web.default.svc.cluster.local")).toEqual(["10.43.0.80"]);
    await dns.stop();
    expect(claimed()).toBe(true);
    const again = createDns(options);
    await again.start();
    expect(await ask(pod, "web.default.svc.cluster.local")).toEqual(["10.43.0.80"]);
    await again.destroy();
    expect(claimed()).toBe(false);
    await destroyDns({ address });
  });

  test("the address and its redirect are restored within a second, each time that they are removed", async () => {
    const fakeWorld = createFakeWorld();
    const informers = { services: new MemoryInformer<Service>(), endpointSlices: new MemoryInformer<EndpointSlice>() };
    const dns = createDns({ world: fakeWorld, address, ...informers });
    await dns.start();
    using route = new RouteSocket();
    using tables = new NftSocket("IPv4");
    for (const quietMs of [0, 0, 3_000]) {
      await fakeWorld.advance(quietMs);
      await destroyDns({ address });
      await fakeWorld.advance(1_000);
      expect(tables.rules("kubun-dns")).toHaveLength(4);
      expect(route.addresses("IPv4").map((each) => each.address)).toContain(`${address}/32`);
    }
    await dns.destroy();
  });
});
