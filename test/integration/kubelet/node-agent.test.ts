/** The status of a node after other clients have changed it. */
import { expect, spyOn, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type Client, createClient, resourceReferences } from "#api/client/index.ts";
import type { World } from "#lib/base/index.ts";
import { createInMemoryKubeletHost } from "#node/kubelet/index.ts";
import { createSimulatedRuntime } from "#node/runtime/index.ts";
import { NodeAgent } from "#node/kubelet/node/node-agent.ts";
import { admin, startServer } from "../apiserver/harness.ts";
import { nodeName, startKubelet } from "./harness.ts";

test("an extended resource is allocatable exactly while it is in the node's capacity", async () => {
  await using t = await startKubelet();
  const { nodes } = resourceReferences;
  const name = { name: nodeName };
  const allocatable = async () => (await t.client.get(nodes, name)).status!.allocatable!;
  const before = await allocatable();
  for (const amount of ["4", "2", undefined]) {
    const patch = { status: { capacity: { "example.com/dongle": amount ?? null } } };
    await t.client.patch(nodes, name, patch, { type: "merge", subresource: "status" });
    await t.eventually(async () => (await allocatable())["example.com/dongle"] === amount);
  }
  expect(await allocatable()).toEqual(before);
});

async function createAgent(world: World, client: Client, address: string, isAligned = false): Promise<NodeAgent> {
  const machine = await createInMemoryKubeletHost().machine();
  return new NodeAgent({
    world,
    client,
    input: async () => ({
      nodeName: "n1",
      addresses: [{ type: "InternalIP", address }],
      capacity: { cpu: "1" },
      allocatable: { cpu: "1" },
      labels: {},
      taints: [],
      machine,
      kubeletVersion: "v1.36.0",
      runtimeVersion: await createSimulatedRuntime({ world }).version(),
      kubeletPort: 10250,
      images: [],
      pressure: new Set<never>(),
      notReady: undefined,
    }),
    leasePeriodMs: 1_000,
    leaseDurationSeconds: 4,
    statusPeriodMs: 300_000,
    alignsWrites: () => isAligned,
  });
}

test.each([
  ["a node that aligns its writes reports an unchanged status at fixed times", true, ["05:00", "10:00"]],
  ["any other node reports an unchanged status at its own phase", false, ["06:07", "11:07"]],
])("%s", async (_, isAligned, expected) => {
  const world = createFakeWorld({ startMs: Date.UTC(2026, 0, 1, 0, 1, 7) });
  const times: string[] = [];
  const client = {
    raw: async () => new Response(null, { status: 204 }),
    get: async () => ({ metadata: { name: "n1" } }),
    create: async (_resource: unknown, object: object) => object,
    async update(resource: unknown, object: object) {
      if (resource === resourceReferences.nodes) times.push(new Date(world.clock.now()).toISOString().slice(14, 19));
      return object;
    },
  } as unknown as Client;
  const agent = await createAgent(world, client, "192.0.2.1", isAligned);
  await agent.start();
  await world.advance(11 * 60_000);
  agent.stop();
  expect(times).toEqual(expected);
});

test.each([3, 10])("a node marked Unknown during a %i s partition reports Ready again", async (seconds) => {
  const world = createFakeWorld({ startMs: Date.UTC(2026, 0, 1) });
  await using api = await startServer({ world });
  let isCutOff = false;
  const client = createClient({
    transport: (request) => (isCutOff ? Promise.reject(new Error("cut off")) : api.server.handle(request, admin)),
    userAgent: "node-agent-test",
  });
  const agent = await createAgent(world, client, "192.0.2.1");
  const ready = async () => {
    const { body } = await api.call("GET", "/api/v1/nodes/n1");
    return body.status.conditions.find((each: { type: string }) => each.type === "Ready").status;
  };
  await agent.start();
  expect(await ready()).toBe("True");

  isCutOff = true;
  await world.advance(seconds * 1_000);
  const { body: node } = await api.call("GET", "/api/v1/nodes/n1");
  const conditions = node.status.conditions.map((each: object) => ({ ...each, status: "Unknown" }));
  await api.call("PUT", "/api/v1/nodes/n1/status", { ...node, status: { ...node.status, conditions } });
  expect(await ready()).toBe("Unknown");

  isCutOff = false;
  for (let second = 0; second < 10 && (await ready()) !== "True"; second++) await world.advance(1_000);
  expect(await ready()).toBe("True");
  agent.stop();
});

test("a node registers its new address despite concurrent Node updates", async () => {
  const world = createFakeWorld({ startMs: Date.UTC(2026, 0, 1) });
  await using api = await startServer({ world });
  const status = { addresses: [{ type: "InternalIP", address: "192.0.2.1" }] };
  await api.call("POST", "/api/v1/nodes", { apiVersion: "v1", kind: "Node", metadata: { name: "n1" }, status });
  let conflictsLeft = 3;
  const transport = async (request: Request) => {
    if (request.method === "PUT" && request.url.includes("/nodes/n1/status") && conflictsLeft > 0) {
      const patch = { metadata: { labels: { writer: String(conflictsLeft--) } } };
      await api.call("PATCH", "/api/v1/nodes/n1", patch, {
        headers: { "content-type": "application/merge-patch+json" },
      });
    }
    return api.server.handle(request, admin);
  };
  const agent = await createAgent(world, createClient({ transport, userAgent: "node-agent-test" }), "192.0.2.2");
  await agent.start();
  agent.stop();
  const { body } = await api.call("GET", "/api/v1/nodes/n1");
  expect([conflictsLeft, body.status.addresses]).toEqual([0, [{ type: "InternalIP", address: "192.0.2.2" }]]);
});

test("a node whose registration is rejected backs off", async () => {
  const world = createFakeWorld();
  let requests = 0;
  async function transport(): Promise<Response> {
    requests++;
    return Response.json({ kind: "Status", status: "Failure", reason: "Forbidden", code: 403 }, { status: 403 });
  }
  const agent = await createAgent(world, createClient({ transport, userAgent: "node-agent-test" }), "192.0.2.1");
  void agent.start();
  for (let second = 0; second < 600; second++) await world.advance(1000);
  agent.stop();
  expect(requests).toBeWithin(30, 200);
});

test("extended resources survive a restart, but not the loss of the data directory", async () => {
  await using t = await startKubelet();
  const { nodes } = resourceReferences;
  const name = { name: nodeName };
  const statusWith = (amount: string) => ({
    capacity: { "example.com/gpu": amount },
    allocatable: { "example.com/gpu": amount },
  });
  await t.client.patch(nodes, name, { status: statusWith("4") }, { type: "merge", subresource: "status" });
  await t.restart();
  expect((await t.client.get(nodes, name)).status).toMatchObject(statusWith("4"));
  spyOn(t.host, "list").mockResolvedValue([]);
  await t.restart();
  expect((await t.client.get(nodes, name)).status).toMatchObject(statusWith("0"));
});
