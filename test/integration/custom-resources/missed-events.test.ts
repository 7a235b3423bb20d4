/** Controllers must converge even if their informers miss a deletion, or discovery is stale. */
import { describe, expect, test } from "bun:test";
import type { KubeObject } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { World } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { startCluster, type TestCluster } from "../controllers/cluster.ts";
import { preserveUnknownSchema, createCrd, thingCrd, thing, thingsPath, deleteCrd, crdVersion } from "./definitions.ts";

const { configMaps, resourceQuotas } = resourceReferences;

const group = "missed.example.com";
const namespace = "default";
const paths = {
  ofInformer: `/apis/${group}/v1/things`,
  ofCount: thingsPath(group),
  ofThing: `${thingsPath(group)}/one`,
};

/** The periodic checks of controllers wait at least this long. */
const periodMsMin = 19_000;

/** Starts a cluster whose periodic checks run only on demand, because they would hide a lost event. */
async function start() {
  const system = createSystemWorld({ level: "error" });
  const periodic = new Map<() => void, number>();
  const after: World["clock"]["after"] = (delayMs, callback) => {
    if (delayMs < periodMsMin) return system.clock.after(delayMs, callback);
    periodic.set(callback, delayMs);
    return () => void periodic.delete(callback);
  };
  const holds = new Map<string, () => Promise<void>>();
  const cluster = await startCluster({
    controllers: true,
    world: { ...system, clock: { ...system.clock, after } },
    // The CRD controller lists the same path as the informer.
    beforeRequest: ({ url }, username) =>
      username.endsWith("customresourcedefinition-controller") ? undefined : holds.get(new URL(url).pathname)?.(),
  });
  return {
    ...cluster,
    /** Blocks controller requests for `path` until `release` is called. */
    hold(path: string) {
      const arrived = Promise.withResolvers<void>();
      const released = Promise.withResolvers<void>();
      holds.set(path, () => {
        arrived.resolve();
        return released.promise;
      });
      return { arrived: arrived.promise, release: released.resolve };
    },
    runChecksWithin(ms: number) {
      const due = [...periodic].filter(([, delayMs]) => delayMs <= ms);
      for (const [callback] of due) if (periodic.delete(callback)) callback();
    },
  };
}

async function defineWithThing(cluster: TestCluster): Promise<KubeObject> {
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
  const { code, body } = await cluster.api.call("POST", thingsPath(group), thing(group, "one"));
  expect(code).toBe(201);
  return body;
}

describe("quota usage is released for an object", () => {
  const counted = `count/things.${group}`;

  async function usedBecomes(cluster: TestCluster, used: string): Promise<void> {
    const quotas = cluster.informers.informer(resourceQuotas);
    await cluster.until(() => quotas.get(`${namespace}/q`)?.status?.used?.[counted] === used, quotas);
  }

  /** Gets the thing counted while the informer's first list is still blocked. */
  async function countThing(cluster: Awaited<ReturnType<typeof start>>) {
    const firstList = cluster.hold(paths.ofInformer);
    await defineWithThing(cluster);
    await firstList.arrived;
    const quota = { metadata: { name: "q", namespace }, spec: { hard: { [counted]: "1" } } };
    await cluster.client.create(resourceQuotas, quota);
    await usedBecomes(cluster, "1");
    await cluster.controllers!.settled();
    return firstList;
  }

  test("that was deleted before the informer's initial list", async () => {
    await using cluster = await start();
    const firstList = await countThing(cluster);
    await cluster.api.call("DELETE", paths.ofThing);
    firstList.release();
    await usedBecomes(cluster, "0");
  });

  test("whose kind was removed before the informer's initial list", async () => {
    await using cluster = await start();
    const firstList = await countThing(cluster);
    await deleteCrd(cluster, `things.${group}`);
    firstList.release();
    await usedBecomes(cluster, "0");
  });

  test("whose kind was removed during usage calculation", async () => {
    await using cluster = await start();
    const firstList = await countThing(cluster);
    const count = cluster.hold(paths.ofCount);
    firstList.release();
    const patch = { spec: { hard: { [counted]: "2" } } };
    await cluster.client.patch(resourceQuotas, { name: "q", namespace }, patch, { type: "merge" });
    await count.arrived;
    await deleteCrd(cluster, `things.${group}`);
    count.release();
    await usedBecomes(cluster, "0");
    expect(cluster.controllers!.stats()["resourcequota-controller"]!.errors).toBe(0);
  });
});

describe("the dependent of an owner that no informer has seen is collected", () => {
  /** Deletes the owner after the garbage collector has found it with a direct request. */
  async function loseOwner(cluster: Awaited<ReturnType<typeof start>>) {
    const firstList = cluster.hold(paths.ofInformer);
    const lookUp = cluster.hold(paths.ofThing);
    const { apiVersion = "", kind = "", metadata } = await defineWithThing(cluster);
    await firstList.arrived;
    const ownerReferences = [{ apiVersion, kind, name: metadata.name!, uid: metadata.uid! }];
    await cluster.client.create(configMaps, { metadata: { name: "dependent", namespace, ownerReferences } });
    await lookUp.arrived;
    lookUp.release();
    await cluster.controllers!.settled();
    const copies = cluster.informers.informer(configMaps);
    await cluster.until(() => copies.get(`${namespace}/dependent`), copies);
    await cluster.api.call("DELETE", paths.ofThing);
    return { firstList, collected: cluster.until(() => !copies.get(`${namespace}/dependent`), copies) };
  }

  test("when the initial list completes", async () => {
    await using cluster = await start();
    const { firstList, collected } = await loseOwner(cluster);
    firstList.release();
    await collected;
  });

  test("after 30 s if no list completes", async () => {
    await using cluster = await start();
    const { collected } = await loseOwner(cluster);
    cluster.runChecksWithin(30_000);
    await collected;
  });
});
