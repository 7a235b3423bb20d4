import { expect, test } from "bun:test";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { type DrainConstraints, planDrain } from "./drain-plan.ts";

const pod: Pod = {
  metadata: namespacedMeta({ namespace: "shop", name: "db-0" }),
  spec: { containers: [], volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
};
const volumeOf = (name: string): PersistentVolume => ({
  metadata: liveMeta({ name }),
  spec: { claimRef: { namespace: "shop", name } },
});
const plan = (ties: Partial<DrainConstraints>, keepVolumes = false) => {
  const volumes = [volumeOf("data"), volumeOf("unused")];
  return planDrain(
    [pod],
    { force: true, keepVolumes },
    { pins: new Map(), volumes, isOnlyNode: false, isReady: true, hasTarget: true, ...ties },
  );
};

test("a drain moves the volumes of the pods that it evicts", () => {
  expect(plan({})).toMatchObject({ volumes: [volumeOf("data")], refusals: [] });
});

test("a drain is refused if a volume cannot move, unless the volume may stay", () => {
  expect(plan({ hasTarget: false }).refusals[0]).toBe("cannot move shop/data: no other node is ready and schedulable");
  expect(plan({ isReady: false }).refusals[0]).toBe("cannot move shop/data: the node is not ready");
  expect(plan({ hasTarget: false }, true)).toMatchObject({ volumes: [], refusals: [] });
});

test("neither volumes nor pinned pods block the drain of the only node", () => {
  const pins = new Map([[pod, "it mounts ./certs"]]);
  expect(plan({ isOnlyNode: true, hasTarget: false, pins })).toMatchObject({
    evicted: [pod],
    volumes: [],
    refusals: [],
  });
});

test("with --force, a pinned pod stays with the pods that share its volume, and the others leave", () => {
  const sibling = { ...pod, metadata: namespacedMeta({ namespace: "shop", name: "db-1" }) };
  const other = { ...pod, metadata: namespacedMeta({ namespace: "blog", name: "web" }) };
  const pins = new Map([[pod, "it mounts ./certs"]]);
  const ties = { pins, volumes: [volumeOf("data")], isOnlyNode: false, isReady: true, hasTarget: true };
  expect(planDrain([pod, sibling, other], {}, ties).refusals).toContain("in shop, it mounts ./certs");
  expect(planDrain([pod, sibling, other], { force: true }, ties)).toMatchObject({
    evicted: [other],
    skipped: [pod, sibling],
    volumes: [],
    refusals: [],
  });
});
