/** Tests which pods a NoExecute taint on a device evicts. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { Draft } from "#api/index.ts";
import { deviceTaintController } from "#control/controllers/device-taints/controller.ts";
import { testRequest } from "#control/scheduler/devices/test-devices.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { newPod } from "./cluster.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";

const { deviceTaintRules, pods, resourceClaims } = resourceReferences;
const api = new SharedApiServer();

async function addUsersOfTaintedDevice(...wanted: Draft<Pod>[]): Promise<void> {
  const users = await Promise.all(wanted.map((pod) => api.add(pods, pod)));
  await api.add(resourceClaims, {
    metadata: { name: "gpu" },
    spec: { devices: { requests: [testRequest("gpu")] } },
    status: {
      allocation: { devices: { results: [{ request: "gpu", driver: "example.com", pool: "n1", device: "gpu-0" }] } },
      reservedFor: users.map(({ metadata }) => ({ resource: "pods", name: metadata.name, uid: metadata.uid })),
    },
  });
  await api.add(deviceTaintRules, {
    metadata: { name: "repair" },
    spec: { deviceSelector: { pool: "n1" }, taint: { key: "broken", effect: "NoExecute" } },
  });
}

test("device taint eviction skips unscheduled pods", async () => {
  await addUsersOfTaintedDevice(newPod("bound", { nodeName: "n1" }), newPod("waiting"));
  await new ControllerStepper(api, deviceTaintController).reconcile("default/gpu");
  expect(await api.names(pods)).toEqual(["bound (terminating)", "waiting"]);
});

test("a failed pod deletion does not block other evictions from the device", async () => {
  await addUsersOfTaintedDevice(newPod("a", { nodeName: "n1" }), newPod("b", { nodeName: "n1" }));
  const controller = new ControllerStepper(api, deviceTaintController);
  controller.intercept = (line) => line === "DELETE pods/a" && new Response("denied", { status: 403 });
  await expect(controller.reconcile("default/gpu")).rejects.toThrow();
  expect(await api.names(pods)).toEqual(["a", "b (terminating)"]);
});
