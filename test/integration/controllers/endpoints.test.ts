/** The controllers of Endpoints and EndpointSlices, when Services and nodes are deleted or recreated. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { endpointsController } from "#control/controllers/endpoints/controller.ts";
import { endpointSliceController } from "#control/controllers/endpointslice/controller.ts";
import { endpointSliceMirroringController } from "#control/controllers/endpointslicemirroring/controller.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";
import { nodeOf, podOf, terminating } from "./storage-objects.ts";

const { endpoints, endpointSlices, nodes, pods, services } = resourceReferences;
const api = new SharedApiServer();
const selector = { app: "web" };
const addService = (spec: object, metadata: object = {}) =>
  api.add(services, { metadata: { name: "web", ...metadata }, spec: { clusterIP: "None", ...spec } });
const addPod = () =>
  api.add(pods, podOf("web", [], { metadata: { labels: selector }, status: { phase: "Running", podIP: "10.0.0.1" } }));
const slices = async () =>
  (await api.client.list(endpointSlices, { labelSelector: "kubernetes.io/service-name=web" })).items;
const addresses = async () =>
  (await slices()).flatMap((slice) => slice.endpoints ?? []).flatMap((each) => each.addresses);

test("an EndpointSlice includes a pod that lacks the named port, but not a pod whose Node is missing", async () => {
  await api.add(nodes, nodeOf("m1"));
  await addService({ selector, ports: [{ port: 80, targetPort: "missing" }] });
  await addPod();
  await new ControllerStepper(api, endpointSliceController).settle();
  expect(await addresses()).toEqual(["10.0.0.1"]);
  await api.remove(nodes, "m1");
  await new ControllerStepper(api, endpointSliceController).settle();
  expect(await addresses()).toEqual([]);
});

test("a recreated Service gets its own EndpointSlices", async () => {
  await addService({ selector });
  await new ControllerStepper(api, endpointSliceController).settle();
  await api.remove(services, "web");
  const { uid } = (await addService({ selector })).metadata;
  await new ControllerStepper(api, endpointSliceController).settle();
  expect(await slices()).toMatchObject([{ metadata: { ownerReferences: [{ uid }] } }]);
});

test("the Endpoints of a terminating Service still track its pods", async () => {
  await addService({ selector }, { ...terminating, finalizers: ["example.com/hold"] });
  await addPod();
  await new ControllerStepper(api, endpointsController).settle();
  expect((await api.get(endpoints, "web")).subsets).toHaveLength(1);
});

test("a user's Endpoints are mirrored in full, and deleted with their Service", async () => {
  const annotations = { note: "kept" };
  const targetRef = { kind: "Node", name: "m1", uid: "m1" };
  const ips = ["10.0.0.1", "10.0.0.2"];
  const subsets = [{ addresses: ips.map((ip) => ({ ip, targetRef })) }];
  await api.add(endpoints, { metadata: { name: "web", annotations }, subsets });
  const controllers = [
    new ControllerStepper(api, endpointsController),
    new ControllerStepper(api, endpointSliceMirroringController),
  ];
  for (const controller of controllers) expect(await controller.settle()).toEqual([]);
  await addService({});
  for (const controller of controllers) await controller.settle();
  expect([await addresses(), (await slices())[0]!.metadata.annotations]).toEqual([ips, annotations]);
  await api.remove(services, "web");
  for (const controller of controllers) await controller.settle();
  expect([await api.names(endpoints), await slices()]).toEqual([["kubernetes"], []]);
});
