/** Tests which pods a NoExecute taint on a device evicts. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { deviceTaintController } from "#control/controllers/device-taints/controller.ts";
import { testRequest } from "#control/scheduler/devices/test-devices.ts";
import { newPod } from "./cluster.ts";
import { SharedApi, Stepper } from "./stepper.ts";

const { deviceTaintRules, pods, resourceClaims } = resourceReferences;
const api = new SharedApi();

test("a pod that is not bound yet is left to the scheduler", async () => {
  const users = [await api.add(pods, newPod("bound", { nodeName: "n1" })), await api.add(pods, newPod("waiting"))];
  await api.add(resourceClaims, {
    metadata: { name: "gpu" },
    spec: { devices: { requests: [testRequest("gpu")] } },
    status: {
      allocation: { devices: { results: [{ request: "gpu", driver: "example.com", pool: "n1", device: "gpu-0" }] } },
      reservedFor: users.map(({ metadata }) => ({ resource: "pods", name: metadata.name!, uid: metadata.uid! })),
    },
  });
  await api.add(deviceTaintRules, {
    metadata: { name: "repair" },
    spec: { deviceSelector: { pool: "n1" }, taint: { key: "broken", effect: "NoExecute" } },
  });
  await new Stepper(api, deviceTaintController).reconcile("default/gpu");
  expect(await api.names(pods)).toEqual(["bound (terminating)", "waiting"]);
});
