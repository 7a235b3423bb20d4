/** The node autoscaler with the real API server and scheduler, and a provider whose machines are Node objects. */
import { expect, test } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import { clusterImages, findCondition, localVolumeDriver, snapshotCrds, snapshotResources } from "#api/index.ts";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { type NodePool, nodePools } from "#features/autoscaler/api/index.ts";
import { NodeAutoscaler, type MachineProvider } from "#features/autoscaler/controllers/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { eventually } from "../../support/eventually.ts";
import { addNode, newDeployment, newNode, startFakeKubelet, startCluster, type TestCluster } from "./cluster.ts";

function startAutoscaler(cluster: TestCluster, provider: MachineProvider): NodeAutoscaler {
  const send = cluster.transportAs({ username: "system:node-autoscaler", groups: ["system:authenticated"] });
  // The agent serves join tokens. A bare API server does not.
  const transport = async (request: Request) =>
    request.url.endsWith("/tokens") ? Response.json({ token: "t" }) : send(request);
  const client = createClient({ transport, userAgent: "test" });
  return new NodeAutoscaler({ world: createSystemWorld({ level: "error" }), client, provider });
}

function createPool({ client }: TestCluster, name: string, spec: object): Promise<NodePool> {
  const usual = { maxNodes: 5, capacity: { cpu: 4, memory: "8Gi" }, provider: { command: { name: "cloud" } } };
  const pool = { apiVersion: "kubun.dev/v1alpha1", kind: "NodePool", metadata: { name }, spec: { ...usual, ...spec } };
  return client.create(nodePools, pool as unknown as NodePool);
}

test("nodes are created from the working pool, survive a leader change, and are deleted with their pool", async () => {
  await using cluster = await startCluster({ controllers: true, scheduler: true });
  const { client, until } = cluster;
  startFakeKubelet(cluster);
  const pools = cluster.informers.informer(nodePools);
  await pools.synced;
  const machines = new Set<string>();
  const asked = Promise.withResolvers<void>();
  const provider: MachineProvider = {
    async create({ pool, machine }) {
      if (pool.metadata.name === "spot") throw new Error("sold out");
      machines.add(machine.name);
      await addNode(cluster, newNode(machine.name));
    },
    delete: async ({ machine }) => void machines.delete(machine.name),
  };
  // The first leader stops before its provider has done anything.
  let autoscaler = startAutoscaler(cluster, { ...provider, create: () => new Promise(() => asked.resolve()) });
  try {
    await createPool(cluster, "spot", { price: 0.5 });
    await createPool(cluster, "steady", {
      labels: { "node-role.kubernetes.io/web": "" },
      scaleDown: { idleSeconds: 0, cooldownSeconds: 0 },
    });
    const web = newDeployment("web", 3);
    web.spec!.template.spec!.containers[0]!.resources = { requests: { cpu: "2" } };
    await client.create(resourceReferences.deployments, web);
    await asked.promise;
    await autoscaler.stop();
    autoscaler = startAutoscaler(cluster, provider);

    await until(() => cluster.deployments.get("default/web")?.status?.availableReplicas === 3);
    await until(() =>
      [...cluster.nodes.list()].every(({ metadata }) => "node-role.kubernetes.io/web" in metadata.labels!),
    );
    expect(machines.size).toBe(2);
    expect(pools.get("spot")?.status?.conditions?.[0]?.message).toEndWith("the provider failed: sold out");

    await client.patch(
      resourceReferences.deployments,
      { name: "web", namespace: "default" },
      { spec: { replicas: 2 } },
      { type: "merge" },
    );
    await until(
      () =>
        [...cluster.nodes.list()].length === 1 &&
        cluster.deployments.get("default/web")?.status?.availableReplicas === 2,
    );

    await client.delete(resourceReferences.deployments, { name: "web", namespace: "default" });
    await Promise.all(["spot", "steady"].map((name) => client.delete(nodePools, { name })));
    await until(() => [...pools.list()].length === 0, pools);
    expect([machines.size, (await client.list(resourceReferences.nodes)).items]).toEqual([0, []]);
  } finally {
    await autoscaler.stop();
  }
});

test("a halted pool and a retained machine are reported as conditions, Events and problems, and the remedies work", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const { nodes, events, customResourceDefinitions } = resourceReferences;
  for (const each of snapshotCrds()) await client.create(customResourceDefinitions, each);
  const machines = new Set<string>();
  const autoscaler = startAutoscaler(cluster, {
    async create({ machine }) {
      machines.add(machine.name);
      await addNode(cluster, newNode(machine.name));
    },
    delete: async ({ machine }) => void machines.delete(machine.name),
  });
  /** Waits for the problem. Changing the pool makes the autoscaler plan before its next period. */
  const problem = (code: string, detail: string) =>
    eventually(
      `${code} says "${detail}"`,
      async () => {
        const metadata = { annotations: { asked: String(performance.now()) } };
        const pool = await client.get(nodePools, { name: "p" });
        const problems = problemCatalog.find({ nodePools: [pool] }, { nowMs: Date.now(), graceMs: 0 });
        if (problems.some((each) => each.code === code && each.detail?.includes(detail))) return true;
        await client.patch(nodePools, { name: "p" }, { metadata }, { type: "merge" });
        return false;
      },
      60_000,
      1_000,
    );
  try {
    await eventually("the pool is created", () => createPool(cluster, "p", { minNodes: 1 }));
    await eventually("the node runs", async () => (await client.get(nodePools, { name: "p" })).status?.nodes === 1);
    const [name = ""] = machines;
    await client.create(snapshotResources.contents, {
      metadata: { name: "s" },
      spec: {
        driver: localVolumeDriver,
        deletionPolicy: "Retain",
        source: { snapshotHandle: `${name}/snapshot-1` },
        volumeSnapshotRef: { name: "s", namespace: "default" },
      },
    });
    const digest = `sha256:${"0".repeat(64)}`;
    const image = { reference: "kubun.local/web:1", architecture: "amd64", id: digest, digest, sizeBytes: 1 };
    await client.create(clusterImages, {
      metadata: { name: "i" },
      spec: { ...image, nodeName: name, nodeRole: "worker" },
    });

    const status = { conditions: [{ type: "Ready", status: "False" }] };
    await client.patch(nodes, { name }, { status }, { type: "merge", subresource: "status" });
    await problem("NodePoolHalted", "1 of the 1 nodes");
    await client.delete(nodes, { name });
    await problem("MachineNotDeleted", "VolumeSnapshot");
    await client.delete(snapshotResources.contents, { name: "s" });
    await problem("MachineNotDeleted", image.reference);
    expect(machines).toContain(name);
    await client.delete(clusterImages, { name: "i" });
    await eventually("the machine is deleted", async () => !machines.has(name));

    const { conditions } = (await client.get(nodePools, { name: "p" })).status!;
    expect(["Halted", "DeletionBlocked"].map((type) => findCondition(conditions, type)?.status)).toEqual([
      "False",
      "False",
    ]);
    const reasons = (await client.list(events)).items.map(({ type, reason }) => `${type} ${reason}`);
    expect(reasons).toEqual(expect.arrayContaining(["Warning Halted", "Normal Resumed", "Warning DeletionBlocked"]));
  } finally {
    await autoscaler.stop();
  }
});

test.each([
  [{ minNodes: 6 }, "minNodes must not exceed maxNodes"],
  [{ provider: { command: { name: "../../bin/sh" } } }, "spec.provider.command.name"],
  [{ provider: { local: {}, command: { name: "a" } } }, "spec.provider"],
  [{ provider: { ssh: { keyFile: "k", machines: [{ host: "-oProxyCommand=x" }] } } }, "machines[0].host"],
  [{ provider: { webhook: { url: "http://example.com/" } } }, "spec.provider.webhook.url"],
  [{ taints: [{ key: "a b", effect: "NoSchedule" }] }, "spec.taints[0].key"],
  [{ capacity: { cpu: "many", memory: "1Gi" } }, "spec.capacity"],
])("a pool with %j is rejected", async (spec, message) => {
  await using cluster = await startCluster({ controllers: true });
  await eventually("the kind is served", () => cluster.client.list(nodePools));
  await expect(createPool(cluster, "p", spec)).rejects.toThrow(message);
});
