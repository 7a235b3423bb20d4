import { describe, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import type { KubeletEvents } from "../events.ts";
import { defaultEvictionPolicy } from "./defaults.ts";
import { EvictionManager } from "./eviction-manager.ts";
import type { MeasurePodUsage } from "./measure-pod.ts";
import { StorageLimitMonitor } from "./storage-limit-monitor.ts";

interface Moment {
  /** Time since the first reading after startup. */
  readonly ms: number;
  readonly isMeasured: boolean;
  readonly evicted: readonly string[];
}

/** Returns the pods evicted within a minute. They all have the same usage, so they are evicted in the given order. */
async function evictedWith(names: readonly string[], read: (at: Moment) => { isShort: boolean; oomKills?: number }) {
  const world = createFakeWorld();
  const evicted: string[] = [];
  let isStarted = false;
  let isMeasured = false;
  let firstMs: number | undefined;
  const elapsedMs = () => world.clock.monotonicMs() - (firstMs ??= world.clock.monotonicMs());
  const manager = new EvictionManager({
    world,
    runtime: {
      async nodeStats() {
        const { isShort = false, oomKills = 0 } = isStarted ? read({ ms: elapsedMs(), isMeasured, evicted }) : {};
        const memory = { available: isShort ? 2 ** 20 : 2 ** 30, capacity: 2 ** 31 };
        return { supplies: { "memory.available": memory }, hasDedicatedImageFs: false, oomKills };
      },
      usage: async () => {
        isMeasured = true;
        return [];
      },
    },
    events: { node() {} } as unknown as KubeletEvents,
    directory: "/",
    policy: defaultEvictionPolicy,
    measurePod: async () => ({ containers: [], volumes: new Map() }),
    pods: () =>
      names
        .filter((name) => !evicted.includes(name))
        .map((name) => ({
          pod: { metadata: namespacedMeta({ name }), spec: { containers: [] } },
          evict: async () => void evicted.push(name),
        })),
    reclaimPods: async () => {},
    reclaimImages: async () => undefined,
    onConditionsChanged() {},
  });
  await manager.start();
  isStarted = true;
  await world.advance(60_000);
  manager.stop();
  expect([...manager.conditions]).toEqual(["MemoryPressure"]);
  return evicted;
}

describe("memory pressure", () => {
  test("evicts no pod if it clears while pod usage is being measured", async () => {
    expect(await evictedWith(["innocent"], ({ isMeasured }) => ({ isShort: !isMeasured }))).toEqual([]);
  });

  test("evicts no pod immediately after an OOM kill", async () => {
    expect(await evictedWith(["innocent"], ({ ms }) => ({ isShort: ms < 500, oomKills: 1 }))).toEqual([]);
  });

  test("evicts no second pod immediately after an eviction", async () => {
    expect(await evictedWith(["large", "innocent"], ({ ms }) => ({ isShort: ms < 500 }))).toEqual(["large"]);
  });

  test("evicts a pod if it persists, even during repeated OOM kills", async () => {
    const read = ({ ms, evicted }: Moment) => ({ isShort: evicted.length === 0, oomKills: 1 + ms });
    expect(await evictedWith(["large", "innocent"], read)).toEqual(["large"]);
  });
});

describe("a pod whose disk usage measurement hangs", () => {
  function setUp(names: readonly string[], sizeLimit?: string) {
    const evicted: string[] = [];
    const measurePod: MeasurePodUsage = async ({ metadata }, { type }) =>
      metadata.name === "endless" && type === "disks"
        ? new Promise(() => {})
        : { containers: [], volumes: new Map([["data", { bytes: 4096, inodes: 1 }]]) };
    const spec = { containers: [], volumes: [{ name: "data", emptyDir: { sizeLimit } }] };
    const pods = () =>
      names
        .filter((name) => !evicted.includes(name))
        .map((name) => ({
          pod: { metadata: namespacedMeta({ name, uid: name }), spec },
          evict: async () => void evicted.push(name),
        }));
    return { world: createFakeWorld(), evicted, measurePod, pods };
  }

  test("does not block storage limit enforcement for other pods", async () => {
    const node = setUp(["endless", "large"], "1Ki");
    new StorageLimitMonitor(node).start();
    await node.world.advance(15_000);
    expect(node.evicted).toEqual(["large"]);
  });

  test("delays no memory eviction, and is evicted first under disk pressure", async () => {
    const node = setUp(["large", "innocent", "endless"]);
    const supply = (isShort: boolean) => ({ available: isShort ? 0 : 2 ** 30, capacity: 2 ** 31 });
    let hasGrown = false;
    const supplies = () => ({
      "memory.available": supply(hasGrown && !node.evicted.includes("large")),
      "nodefs.available": supply(!node.evicted.includes("endless")),
    });
    await new EvictionManager({
      ...node,
      runtime: {
        nodeStats: async () => ({ supplies: supplies(), hasDedicatedImageFs: false, oomKills: 0 }),
        usage: async () => [],
      },
      events: { node() {} } as unknown as KubeletEvents,
      directory: "/",
      policy: defaultEvictionPolicy,
      reclaimPods: async () => {},
      reclaimImages: async () => {},
      onConditionsChanged() {},
    }).start();
    await node.world.advance(5_000);
    hasGrown = true;
    await node.world.advance(3_000);
    expect(node.evicted).toEqual(["large"]);
    await node.world.advance(60_000);
    expect(node.evicted).toEqual(["large", "endless"]);
  });
});

test("a failure to read node usage is reported after a minute, and cleared on recovery", async () => {
  const world = createFakeWorld();
  let isBroken = false;
  const manager = new EvictionManager({
    world,
    runtime: {
      async nodeStats() {
        if (isBroken) throw new Error("input/output error");
        return { supplies: {}, hasDedicatedImageFs: false, oomKills: 0 };
      },
      usage: async () => [],
    },
    events: {} as KubeletEvents,
    directory: "/",
    policy: defaultEvictionPolicy,
    measurePod: async () => ({ containers: [], volumes: new Map() }),
    pods: () => [],
    reclaimPods: async () => {},
    reclaimImages: async () => undefined,
    onConditionsChanged() {},
  });
  await manager.start();
  isBroken = true;
  await world.advance(50_000);
  expect(manager.problem).toBeUndefined();
  await world.advance(20_000);
  expect(manager.problem?.detail).toBe("failed to check node pressure: input/output error");
  isBroken = false;
  await world.advance(10_000);
  expect(manager.problem).toBeUndefined();
  manager.stop();
});

test("retained data is freed before any pod is evicted, and only as much as needed", async () => {
  const world = createFakeWorld();
  const disk = { available: 0, capacity: 100 };
  const evicted: string[] = [];
  await new EvictionManager({
    world,
    runtime: {
      nodeStats: async () => ({ supplies: { "nodefs.available": { ...disk } }, hasDedicatedImageFs: false }),
      usage: async () => [],
    },
    events: { node() {} } as unknown as KubeletEvents,
    directory: "/",
    policy: defaultEvictionPolicy,
    measurePod: () => Promise.reject(new Error("unused")),
    pods: () => [
      {
        pod: { metadata: namespacedMeta({ name: "web" }), spec: { containers: [] } },
        evict: async () => void evicted.push("web"),
      },
    ],
    reclaimPods: async () => {},
    reclaimImages: async () => {},
    async reclaimRetainedData(isRelieved) {
      while (!(await isRelieved())) disk.available += 5;
    },
    onConditionsChanged() {},
  }).start();
  await world.advance(60_000);
  expect({ evicted, available: disk.available }).toEqual({ evicted: [], available: 10 });
});

test.each([5, 1 / 64])(
  "while volumes cause a shortage of %d GiB, only the pods that make it worse are evicted",
  async (deficit) => {
    const world = createFakeWorld();
    const gibibytes = { shop: 60, preview: 30 + deficit, elsewhere: 0 };
    const running = new Set(["shop", "preview"]);
    const capacity = 100 * 2 ** 30;
    const available = () => capacity - Object.values(gibibytes).reduce((sum, each) => sum + each) * 2 ** 30;
    const manager = new EvictionManager({
      world,
      runtime: {
        nodeStats: async () => ({
          supplies: { "nodefs.available": { available: available(), capacity } },
          hasDedicatedImageFs: false,
          oomKills: 0,
        }),
        usage: async () => [],
      },
      events: { node() {} } as unknown as KubeletEvents,
      directory: "/",
      policy: defaultEvictionPolicy,
      measurePod: async () => ({ containers: [], volumes: new Map([["cache", { bytes: 2 ** 26, inodes: 1 }]]) }),
      measureVolumes: async () =>
        (["shop", "preview"] as const).map((name) => ({
          claim: `${name}/data`,
          bytes: gibibytes[name] * 2 ** 30,
          inodes: 1,
        })),
      pods: () =>
        Array.from(running, (namespace) => ({
          pod: { metadata: namespacedMeta({ namespace, name: "db" }), spec: { containers: [] } },
          evict: async () => void running.delete(namespace),
        })),
      reclaimPods: async () => {},
      reclaimImages: async () => undefined,
      onConditionsChanged() {},
    });
    const runningLater = () => world.advance(60_000).then(() => [...running]);
    await manager.start();
    expect(await runningLater()).toEqual(["shop", "preview"]);
    gibibytes.preview += 2;
    expect(await runningLater()).toEqual(["shop"]);
    gibibytes.elsewhere += 2;
    expect(await runningLater()).toEqual([]);
    manager.stop();
  },
);
