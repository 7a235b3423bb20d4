/** A pod returns to a node while the controller is detaching its volume. */
import { expect, test } from "bun:test";
import { volumeAttachmentName, isDetaching } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { attachDetachController } from "#control/controllers/volumeattachment/controller.ts";
import { newNode, newPod } from "./cluster.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";
import { claimOf, apiErrorResponse } from "./storage-objects.ts";

const { nodes, persistentVolumeClaims, persistentVolumes, pods, volumeAttachments } = resourceReferences;
const api = new SharedApiServer();

test("a detach is announced before the Node is checked, and a delayed deletion fails once it is canceled", async () => {
  const csi = { driver: "disk.example.com", volumeHandle: "disk-1" };
  const claim = claimOf("data");
  const { metadata } = await api.add(persistentVolumeClaims, {
    ...claim,
    spec: { ...claim.spec, volumeName: "pv" },
    status: { phase: "Bound" },
  });
  const claimRef = { namespace: "default", name: "data", uid: metadata.uid };
  await api.add(persistentVolumes, {
    metadata: { name: "pv" },
    spec: { accessModes: ["ReadWriteOnce"], capacity: { storage: "1Gi" }, csi, claimRef },
  });
  await api.add(nodes, newNode("n1"));
  const pod = newPod("db", { nodeName: "n1", volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }] });
  await api.add(pods, pod);
  const controller = new ControllerStepper(api, attachDetachController);
  await controller.settle();

  const name = await volumeAttachmentName(csi, "n1");
  let wasAnnounced = false;
  let deleteOptions = {};
  controller.intercept = async (line, request) => {
    if (line === "GET nodes/n1") wasAnnounced = isDetaching(await api.get(volumeAttachments, name));
    if (request.method !== "DELETE") return undefined;
    deleteOptions = (await request.json()) as object;
    return apiErrorResponse(504, "Timeout");
  };
  await api.remove(pods, "db");
  await expect(controller.settle()).rejects.toThrow();
  expect(wasAnnounced).toBe(true);

  await api.add(pods, pod);
  await new ControllerStepper(api, attachDetachController).settle();
  await expect(api.client.delete(volumeAttachments, { name }, deleteOptions)).rejects.toThrow();
  expect(isDetaching(await api.get(volumeAttachments, name))).toBe(false);
});
