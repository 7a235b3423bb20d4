import { expect, mock, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { ImageStatus, Runtime } from "#node/runtime/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import type { KubeletEvents } from "../events.ts";
import { ImageGcManager, type ImageGcManagerOptions } from "./image-gc-manager.ts";

const minuteMs = 60_000;

/** Each image takes 10 of the disk's 100 bytes. Collection starts at 10 free bytes, and stops at 20. */
async function start(names: readonly string[], options: Partial<ImageGcManagerOptions> = {}) {
  const world = createFakeWorld();
  const images = new Map<string, ImageStatus>();
  const put = (id: string, changes: Partial<ImageStatus> = {}) =>
    void images.set(id, {
      id,
      repoTags: [`${id}:1`],
      repoDigests: [],
      sizeBytes: 10,
      pinned: false,
      user: "",
      ...changes,
    });
  for (const name of names) put(name);
  const supplies: Record<string, object> = {};
  const runtime = {
    nodeStats: async () => ({ supplies }),
    listContainers: async () => [{ imageId: "by-id", image: "by-tag:1" }],
    images: {
      list: async () => [...images.values()],
      status: async (name: string) => (name === "INVALID" ? Promise.reject(new Error("invalid")) : images.get(name)),
      remove: async (id: string) => (id === "busy" ? Promise.reject(new Error("busy")) : images.delete(id)),
    },
  };
  const events: string[] = [];
  const onRemoved = mock();
  const collector = new ImageGcManager({
    world,
    runtime: runtime as unknown as Runtime,
    events: { node: (...words) => void events.push(words.join(" ")) } as KubeletEvents,
    directory: "/kubelet",
    policy: { highThresholdPercent: 90, lowThresholdPercent: 80, minimumAgeMs: 2 * minuteMs },
    pods: () => [],
    isNeeded: async () => false,
    onRemoved,
    ...options,
  });
  await collector.start();
  const left = () => [...images.keys()];
  /** Lets a minute pass with this much free space, and returns the remaining images. */
  const collectAt = async (available: number) => {
    supplies["imagefs.available"] = { available, capacity: 100 };
    await world.advance(minuteMs);
    return left();
  };
  return { world, runtime, collector, put, left, collectAt, events, onRemoved };
}

test("an image that is unused for the maximum age is removed even when disk usage is low", async () => {
  const policy = { highThresholdPercent: 90, lowThresholdPercent: 80, minimumAgeMs: 0, maximumAgeMs: 1.5 * minuteMs };
  const { collectAt, put } = await start(["old", "by-id"], { policy });
  put("new");
  expect(await collectAt(50)).toEqual(["old", "by-id", "new"]);
  expect(await collectAt(50)).toEqual(["by-id", "new"]);
});

test("image garbage collection runs only at high disk usage, frees only what is needed, and stops on shutdown", async () => {
  const { world, collector, collectAt, events, onRemoved } = await start(["a", "b"]);
  await world.advance(minuteMs);
  expect(await collectAt(11)).toEqual(["a", "b"]);
  expect(await collectAt(10)).toEqual(["b"]);
  collector.stop();
  expect(await collectAt(0)).toEqual(["b"]);
  expect(events).toEqual([]);
  expect(onRemoved).toHaveBeenCalledTimes(1);
  expect(world.logs).toEqual([
    { level: "info", message: "removing an unused image", fields: { image: "a:1", bytes: 10 } },
  ]);
});

test("a new image is kept until it reaches the minimum age", async () => {
  const { put, collectAt, events, onRemoved } = await start([]);
  put("new");
  await collectAt(50);
  expect(await collectAt(10)).toEqual(["new"]);
  expect(onRemoved).not.toHaveBeenCalled();
  expect(await collectAt(10)).toEqual([]);
  expect(events).toEqual([
    "Warning FreeDiskSpaceFailed Wanted to free 10 bytes of the disk for images, but unused images took only 0. Other files fill the disk.",
  ]);
});

test("disk pressure removes new images too, but none that a container, a pod or the cluster needs", async () => {
  const containers = ["INVALID", "not-pulled", "app"].map((image) => ({ name: "c", image }));
  const volumes = [{ name: "a" }, { name: "b", image: { reference: "volume" } }];
  const pods: Pod[] = [
    { metadata: namespacedMeta(), spec: { containers } },
    { metadata: namespacedMeta(), spec: { containers: [], initContainers: [{ name: "i", image: "init" }], volumes } },
  ];
  const kept = ["by-id", "by-tag", "app", "init", "volume", "last-copy", "pinned"];
  const { collector, put, left } = await start(["old", ...kept], {
    pods: () => pods,
    isNeeded: async ({ id }) => id === "last-copy",
  });
  put("pinned", { pinned: true });
  put("new");
  await collector.removeUnused();
  expect(left()).toEqual(kept);
});

test.each<Partial<ImageStatus>>([{ pinned: true }, { repoTags: ["a:1", "a:2"] }])(
  "an image that changes to %j during the collection is kept",
  async (changes) => {
    const isNeeded = async (): Promise<boolean> => {
      put("a", changes);
      return false;
    };
    const { collector, put, left } = await start(["a"], { isNeeded });
    await collector.removeUnused();
    expect(left()).toEqual(["a"]);
  },
);

test("failures are logged, and do not stop the removal of other images", async () => {
  const { world, runtime, collectAt, events } = await start(["busy", "b"]);
  expect(await collectAt(0)).toEqual(["busy"]);
  expect(events).toEqual([expect.stringContaining("took only 10.")]);
  runtime.nodeStats = () => Promise.reject(new Error("down"));
  await collectAt(0);
  expect(world.logs.filter(({ level }) => level === "warn")).toMatchObject([
    { message: "failed to remove an unused image", fields: { image: "busy:1" } },
    { message: "failed to remove unused images" },
    { message: "failed to remove unused images", fields: { error: new Error("down") } },
  ]);
});

test("removals and lists that keep failing are a problem until a collection succeeds", async () => {
  const { runtime, collector, collectAt } = await start(["busy"]);
  const problemAt = (available: number) => collectAt(available).then(() => collector.problem?.detail);
  expect([await problemAt(0), await problemAt(0)]).toEqual([undefined, "failed to remove unused images: busy:1: busy"]);
  expect(await problemAt(50)).toBeUndefined();
  runtime.images.list = () => Promise.reject(new Error("down"));
  expect([await problemAt(50), await problemAt(50)]).toEqual([undefined, "failed to remove unused images: down"]);
});
