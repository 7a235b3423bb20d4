/** Evictions by taints that users add, and evictions that were interrupted. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { taintEvictionController } from "#control/controllers/node/eviction-controller.ts";
import { staleDisruptionController } from "#control/controllers/poddisruptionbudget/stale-conditions.ts";
import { formatTime } from "#api/index.ts";
import { SharedApiServer, startMs, ControllerStepper } from "./stepper.ts";
import { nodeOf, podOf } from "./storage-objects.ts";

const { nodes, pods } = resourceReferences;
const api = new SharedApiServer();
const taint = { key: "maintenance", effect: "NoExecute" } as const;

test.each([
  ["has no time", undefined],
  ["is older than the pod", "2020-01-01T00:00:00Z"],
])("a pod's first toleration determines its eviction time if the taint %s", async (_, timeAdded) => {
  await api.add(nodes, { ...nodeOf("m1"), spec: { taints: [{ ...taint, timeAdded }] } });
  const tolerations = [60, 1].map((tolerationSeconds) => ({ ...taint, tolerationSeconds }));
  await api.add(pods, podOf("web", [], { spec: { tolerations } }));
  const controller = new ControllerStepper(api, taintEvictionController);
  expect(await controller.reconcile("m1")).toEqual({ requeueAfterMs: 60_000 });
  await controller.world.advance(60_000);
  await controller.reconcile("m1");
  expect(await api.names(pods)).toEqual(["web (terminating)"]);
});

test("the DisruptionTarget condition of a pod that was not deleted is cleared after two minutes", async () => {
  const condition = { type: "DisruptionTarget", status: "True", lastTransitionTime: formatTime(startMs) };
  for (const [name, reason] of Object.entries({ spared: "DeletionByTaintManager", stopping: "TerminationByKubelet" }))
    await api.add(pods, podOf(name, [], { status: { conditions: [{ ...condition, reason }] } }));
  const controller = new ControllerStepper(api, staleDisruptionController);
  expect(await controller.sync()).toEqual(["default/spared"]);
  expect(await controller.reconcile("default/spared")).toEqual({ requeueAfterMs: 120_000 });
  await controller.world.advance(120_000);
  await controller.reconcile("default/spared");
  expect((await api.get(pods, "spared")).status!.conditions).toMatchObject([{ status: "False" }]);
});
