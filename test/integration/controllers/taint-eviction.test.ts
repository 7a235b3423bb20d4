/** Evictions by taints that users add. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { taintEvictionController } from "#control/controllers/node/eviction-controller.ts";
import { SharedApi, Stepper } from "./stepper.ts";
import { nodeOf, podOf } from "./storage-objects.ts";

const { nodes, pods } = resourceReferences;
const api = new SharedApi();
const taint = { key: "maintenance", effect: "NoExecute" } as const;

test.each([
  ["has no time", undefined],
  ["is older than the pod", "2020-01-01T00:00:00Z"],
])("a pod stays as long as its first toleration allows, if the taint %s", async (_, timeAdded) => {
  await api.add(nodes, { ...nodeOf("m1"), spec: { taints: [{ ...taint, timeAdded }] } });
  const tolerations = [60, 1].map((tolerationSeconds) => ({ ...taint, tolerationSeconds }));
  await api.add(pods, podOf("web", [], { spec: { tolerations } }));
  const controller = new Stepper(api, taintEvictionController);
  expect(await controller.reconcile("m1")).toEqual({ requeueAfterMs: 60_000 });
  await controller.world.advance(60_000);
  await controller.reconcile("m1");
  expect(await api.names(pods)).toEqual(["web (terminating)"]);
});
