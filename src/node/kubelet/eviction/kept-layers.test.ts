import { expect, test } from "bun:test";
import { filesFromAnnotation, keptFilesAnnotation } from "#api/application/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { KeptLayerCollector } from "./kept-layers.ts";

const pod = (uid: string, status: object = {}, annotations: object = {}): Pod =>
  ({ metadata: { uid, annotations }, status }) as Pod;

/** Each layer is named after its pod, and has a size in MiB. */
function start(sizes: Readonly<Record<string, number>>, pods: readonly Pod[], kept: string | undefined) {
  const world = createFakeWorld();
  const left = new Set(Object.keys(sizes));
  const node = { metadata: { annotations: { [keptFilesAnnotation]: kept } } } as unknown as Node;
  const collector = new KeptLayerCollector({
    world,
    events: { node: () => undefined },
    layers: {
      list: () => Array.from(left, (id) => ({ id, podUid: id, imageId: "", isInUse: false })),
      measureBytes: async (id) => sizes[id]! * 1024 * 1024,
      remove: async (id) => void left.delete(id),
    },
    pods: () => pods,
    cachedNode: () => undefined,
    readNode: async () => (kept === undefined ? undefined : node),
  });
  collector.start();
  return { world, collector, left };
}

test("a layer stays while its pod, a new pod or a workload needs it", async () => {
  const pods = [
    pod("own"),
    pod("evicted", { reason: "Evicted" }),
    pod("new", {}, { [filesFromAnnotation]: "awaited@m1" }),
    pod("started", { containerStatuses: [{ containerID: "a" }] }, { [filesFromAnnotation]: "spare@m1" }),
  ];
  const { world, left } = start({ own: 1, evicted: 1, awaited: 1, spare: 1, listed: 1, gone: 1 }, pods, "listed");
  await world.advance(25_000);
  expect([...left]).toEqual(["own", "awaited", "spare", "listed", "gone"]);
  await world.advance(60_000);
  expect([...left]).toEqual(["own", "awaited", "listed"]);
});

test("a node that reaches no server keeps the layers of stopped services", async () => {
  const { world, left } = start({ stopped: 1 }, [], undefined);
  await world.advance(600_000);
  expect([...left]).toEqual(["stopped"]);
});

test("disk pressure takes the largest layers of stopped containers, and no more than it must", async () => {
  const pods = [pod("running"), pod("ended", { phase: "Succeeded" })];
  const { collector, left } = start({ running: 900, small: 1, ended: 100, large: 500 }, pods, "small,large");
  await collector.reclaim(async () => !left.has("large"));
  expect([...left]).toEqual(["running", "small", "ended"]);
  await collector.reclaim(async () => false);
  expect([...left]).toEqual(["running", "small"]);
});
