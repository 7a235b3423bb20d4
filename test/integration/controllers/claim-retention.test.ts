/** A StatefulSet's PVC retention policy when the user changes their mind, one reconciliation at a time. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { statefulSetController } from "#control/controllers/statefulset/controller.ts";
import { newDeployment } from "./cluster.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";
import { claimOf } from "./storage-objects.ts";

const { persistentVolumeClaims: claims, pods, statefulSets } = resourceReferences;
const api = new SharedApiServer();
const finalizers = ["example.com/hold"];

async function start(): Promise<ControllerStepper> {
  const { selector, template } = newDeployment("db", 1).spec!;
  await api.add(statefulSets, {
    metadata: { name: "db" },
    spec: {
      selector,
      template: { ...template, metadata: { ...template.metadata, finalizers } },
      volumeClaimTemplates: [claimOf("data", { metadata: { finalizers } })],
      persistentVolumeClaimRetentionPolicy: { whenScaled: "Delete" },
    },
  });
  const controller = new ControllerStepper(api, statefulSetController);
  await controller.settle();
  return controller;
}

const owners = async () => (await api.get(claims, "data-db-0")).metadata.ownerReferences?.map(({ kind }) => kind) ?? [];

test.each([
  ["Running", { replicas: 1 }],
  ["Succeeded", { replicas: 1 }],
  ["Running", { persistentVolumeClaimRetentionPolicy: { whenScaled: "Retain" } }],
])("the PVC of a terminating pod in the phase %s is kept after %j", async (phase, spec) => {
  const controller = await start();
  await api.patch(statefulSets, "db", { spec: { replicas: 0 } });
  await controller.settle();
  expect([await api.names(pods), await owners()]).toEqual([["db-0 (terminating)"], ["Pod"]]);
  await api.patch(pods, "db-0", { status: { phase } });
  await api.patch(statefulSets, "db", { spec });
  await controller.settle();
  expect(await owners()).toEqual([]);
});

test("a PVC inherits finalizers from its volumeClaimTemplate", async () => {
  await start();
  expect((await api.get(claims, "data-db-0")).metadata.finalizers).toContain(finalizers[0]);
});

test("a condemned pod does not own its PVC while the scale-down is blocked", async () => {
  const controller = await start();
  await api.patch(statefulSets, "db", { spec: { ordinals: { start: 1 } } });
  await controller.settle();
  expect([await api.names(pods), await owners()]).toEqual([["db-0", "db-1"], []]);
});

test("a pod waits for the deletion of its old PVC without polling", async () => {
  const controller = await start();
  await api.client.delete(claims, { namespace: "default", name: "data-db-0" });
  await api.remove(pods, "db-0");
  await controller.settle();
  expect([await controller.reconcile("default/db"), await api.names(pods)]).toEqual([{}, []]);
  await api.patch(claims, "data-db-0", { metadata: { finalizers: null } });
  await controller.settle();
  expect(await api.names(pods)).toEqual(["db-0"]);
});
