import { expect, mock, test } from "bun:test";
import { clusterIdHeader } from "#api/kubun/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createInMemoryKubeletHost } from "#node/kubelet/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import { replicationExtension, type ReplicationHost } from "./index.ts";
import { Replica } from "./replica.ts";
import { SnapshotTree } from "./snapshot-tree.ts";
import { Standby } from "./standby.ts";

const generation = "0123456789abcdef";

const label = { claim: "shop/db", capacityBytes: 2 ** 33 };
const copyTime = "2026-06-10T11:59:55Z";

test.each([
  ["this cluster is deleted", "before", undefined, []],
  ["before a restore becomes a directory", "after", undefined, ["replicated.db.01234567"]],
  ["before a restore is deleted after a failover to it", "after", "finished", ["replicated.db.new"]],
  ["before a restore outlives a canceled failover", "after", "canceled", ["replicated.db.01234567"]],
])("an unused copy from %s", async (_, clusterId, failover, expected) => {
  const world = createFakeWorld();
  const host = createInMemoryKubeletHost();
  const snapshots = [{ directory: "replicated.db", generation, sizeBytes: 1, clusterId: "before", label }];
  host.put(`/pool/received/shop.m1/replicated.db/${generation}/rows`, "");
  host.put("/pool/received/shop.m1/.manifest.json", JSON.stringify({ copyTime, snapshots }));
  const labels = new Map<string, unknown>();
  const kubelet = {
    world,
    host,
    client: { raw: async () => new Response("ok", { headers: { [clusterIdHeader]: clusterId } }) },
    pool: { paths: { root: "/pool" }, findDamaged: async () => [] },
    localVolumes: {
      fill: async (name: string, request: { label: unknown }) => void labels.set(name, request.label),
      has: async (name: string) => labels.has(name),
    },
  };
  const destroy = (path: string) => host.removeTree(path);
  const standby = new Standby(
    kubelet as unknown as KubeletExtensionContext,
    { destroy, flush: async () => undefined } as unknown as ReplicationHost,
  );
  const volumes = [
    { sourceDirectory: "replicated.db", targetDirectory: "replicated.db.new", generation, capacityBytes: 1 },
  ];
  if (failover) await standby.promote({ name: "shop.m1", volumes }, new AbortController().signal);
  if (failover === "canceled") labels.clear();
  await standby.remove("shop.m1");
  expect([...labels]).toEqual(expected.map((name) => [name, { ...label, copyTime }]));
  expect(await host.list("/pool/received")).toEqual([]);
});

test("an unused copy that cannot be deleted is a problem until a retry succeeds", async () => {
  const world = createFakeWorld();
  const host = createInMemoryKubeletHost();
  host.put("/pool/received/shop.m1/replicated.db/0123456789abcdef/rows", "");
  const destroy = mock<ReplicationHost["destroy"]>().mockRejectedValue(new Error("read-only file system"));
  const client = { get: async () => ({ status: { phase: "Current", standby: "m3" } }) };
  const kubelet = {
    world,
    host,
    client,
    nodeName: "m2",
    pool: { paths: { root: "/pool" }, findDamaged: async () => [] },
    localVolumes: { mounts: {} },
  };
  const extension = replicationExtension({ destroy } as unknown as ReplicationHost);
  extension.start!(kubelet as unknown as KubeletExtensionContext);

  await world.advance(90_000);
  expect(extension.problems!()).toEqual([
    { code: "VolumeCopyNotDeleted", detail: "/pool/received/shop.m1: read-only file system" },
  ]);
  destroy.mockResolvedValue();
  await world.advance(30_000);
  expect([extension.problems!(), await host.list("/pool/received")]).toEqual([[], []]);
});

test("a standby does not say what it has before its kubelet has mounted the pool", async () => {
  const host = createInMemoryKubeletHost();
  const started = Promise.withResolvers<void>();
  const pool = { paths: { root: "/pool" }, findDamaged: async () => [] };
  const parts = { world: createFakeWorld(), host, pool, started: started.promise };
  const standby = new Standby(parts as unknown as KubeletExtensionContext, {} as ReplicationHost);
  const state = standby.state("shop.m1");
  await parts.world.advance(1_000);
  host.put(`/pool/received/shop.m1/db/${generation}/rows`, "");
  const snapshots = [{ directory: "db", generation, sizeBytes: 1 }];
  host.put("/pool/received/shop.m1/.manifest.json", JSON.stringify({ copyTime, snapshots }));
  started.resolve();
  expect((await state).copy?.copyTime).toBe(copyTime);
});

test("a copy is never missing or of unknown age while it is being replaced", async () => {
  const host = createInMemoryKubeletHost();
  const kubelet = { world: createFakeWorld(), host, pool: { paths: { root: "/pool" }, findDamaged: async () => [] } };
  const tools = { flush: async () => {}, destroy: (path: string) => host.removeTree(path) };
  const parts = [kubelet as unknown as KubeletExtensionContext, tools as unknown as ReplicationHost] as const;
  const tree = new SnapshotTree(...parts, "received");
  const replica = new Replica(...parts, tree, "shop.m1");
  async function replace(number: number): Promise<void> {
    const snapshot = { directory: "db", generation: String(number).padStart(16, "0"), sizeBytes: 1, copyTime };
    host.put(`${tree.pathOf("shop.m1", "db", snapshot.generation)}/rows`, "");
    await replica.manifest.confirm([snapshot], 0);
    await tree.keepOnly("shop.m1", "db", [snapshot]);
  }
  await replace(1);
  const { list } = host;
  host.list = async (path) => {
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    return list(path);
  };

  const states = [];
  for (const replaced = replace(2); Bun.peek.status(replaced) === "pending"; await Promise.resolve())
    states.push(replica.state());
  expect(new Set((await Promise.all(states)).map(({ copy }) => typeof copy?.ageMs))).toEqual(new Set(["number"]));
});
