/**
 * Tests behaviors from the Kubernetes conformance suite that no other suite here covers. Each test is named after the
 * original. Object life cycles are in test/conformance/kinds.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { deployment, defaultDeploymentsPath, mergePatch, service, defaultServicesPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

let api: TestServer;

beforeAll(async () => {
  api = await startServer();
});

afterAll(async () => {
  await api[Symbol.asyncDispose]();
});

const table = { headers: { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" } };
const applyPatch = { headers: { "content-type": "application/apply-patch+yaml" } };

test("Servers with support for Table transformation should return a 406 for a backend which does not implement metadata", async () => {
  const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
  const review = { spec: { resourceAttributes: { verb: "get", resource: "pods" } } };
  const { code, body } = await api.call("POST", path, review, table);
  expect([code, body.reason]).toEqual([406, "NotAcceptable"]);
});

test("Discovery should validate PreferredVersion for each APIGroup", async () => {
  const { groups } = (await api.call("GET", "/apis")).body;
  for (const { name, preferredVersion } of groups) {
    const group = (await api.call("GET", `/apis/${name}`)).body;
    expect(group.versions).toContainEqual(preferredVersion);
    expect(group.preferredVersion).toEqual(preferredVersion);
  }
});

test.each(["v2", "v2beta1"])(
  "AggregatedDiscovery should support raw aggregated discovery endpoint Accept headers: %s",
  async (version) => {
    const accept = `application/json;g=apidiscovery.k8s.io;v=${version};as=APIGroupDiscoveryList`;
    for (const path of ["/api", "/apis"]) {
      const { body, headers } = await api.call("GET", path, undefined, { headers: { accept } });
      expect([body.kind, body.apiVersion]).toEqual(["APIGroupDiscoveryList", `apidiscovery.k8s.io/${version}`]);
      expect(headers.get("content-type")).toContain("as=APIGroupDiscoveryList");
    }
  },
);

test("FieldValidation should detect unknown and duplicate fields of a typed object", async () => {
  const path = `${defaultDeploymentsPath}?fieldManager=me&fieldValidation=Strict`;
  const twice = '"unknownField":"foo","replicas":2,"replicas":3';
  const text = JSON.stringify(deployment("strict", 3)).replace('"replicas":3', twice);
  const { code, body } = await api.call("POST", path, text);
  const problems = 'strict decoding error: unknown field "spec.unknownField", duplicate field "spec.replicas"';
  expect([code, body.message]).toEqual([400, expect.stringContaining(problems)]);
  const yaml = "apiVersion: apps/v1\nkind: Deployment\nspec:\n  paused: true\n  paused: false\n";
  const applied = await api.call("PATCH", path.replace("?", "/strict?"), yaml, applyPatch);
  expect([applied.code, applied.body.message]).toEqual([400, expect.stringContaining('"paused" already set in map')]);
});

test("FieldValidation should detect unknown metadata fields of a typed object", async () => {
  const object = deployment("strict");
  const wrong = { ...object, metadata: { ...object.metadata, unknownMeta: "foo" } };
  const { code, body } = await api.call("POST", `${defaultDeploymentsPath}?fieldValidation=Strict`, wrong);
  expect([code, body.message]).toEqual([400, expect.stringContaining('unknown field "metadata.unknownMeta"')]);
});

test("Namespaces should apply a finalizer to a Namespace, and changes to its status", async () => {
  const made = (await api.call("POST", "/api/v1/namespaces", { metadata: { name: "final" } })).body;
  const finalizers = [...made.spec.finalizers, "e2e.example.com/fakeFinalizer"];
  const { code, body } = await api.call("PUT", "/api/v1/namespaces/final/finalize", { ...made, spec: { finalizers } });
  expect([code, body.spec.finalizers]).toEqual([200, finalizers]);
  const condition = { type: "StatusPatch", status: "True", reason: "E2E", message: "Patched" };
  const status = { status: { conditions: [condition] } };
  const patched = await api.call("PATCH", "/api/v1/namespaces/final/status", status, mergePatch);
  expect(patched.body.status.conditions).toEqual([expect.objectContaining(condition)]);
  expect((await api.call("GET", "/api/v1/namespaces/final")).body.status.phase).toBe("Active");
});

test("ResourceQuota should apply changes to a resourcequota status", async () => {
  const path = "/api/v1/namespaces/default/resourcequotas";
  await api.call("POST", path, { metadata: { name: "q" }, spec: { hard: { cpu: "500m", memory: "500Mi" } } });
  const status = { hard: { cpu: "2", memory: "2Gi" } };
  const { body } = await api.call("PATCH", `${path}/q/status`, { status }, mergePatch);
  expect([body.status.hard, body.spec.hard.cpu]).toEqual([status.hard, "500m"]);
});

test("Services should complete a service status lifecycle", async () => {
  await api.call("POST", defaultServicesPath, service("lb", { type: "LoadBalancer" }));
  const ingress = [{ ip: "203.0.113.1" }];
  const change = { metadata: { annotations: { patchedstatus: "true" } }, status: { loadBalancer: { ingress } } };
  const { body } = await api.call("PATCH", `${defaultServicesPath}/lb/status`, change, mergePatch);
  expect(body.status.loadBalancer.ingress).toMatchObject(ingress);
  expect(body.metadata.annotations).toEqual({ patchedstatus: "true" });
  const condition = { type: "StatusUpdate", status: "True", reason: "E2E", message: "Set from e2e test" };
  const updated = await api.call("PUT", `${defaultServicesPath}/lb/status`, {
    ...body,
    status: { ...body.status, conditions: [condition] },
  });
  expect(updated.body.status.conditions).toEqual([expect.objectContaining(condition)]);
});

test("Events should manage the lifecycle of an event", async () => {
  const events = "/api/v1/namespaces/default/events";
  const involvedObject = { namespace: "default", kind: "Pod", name: "p" };
  const event = {
    metadata: { name: "e", labels: { t: "1" } },
    involvedObject,
    message: "first",
    reason: "Test",
    type: "Normal",
  };
  await api.call("POST", events, event);
  const found = await api.call("GET", "/api/v1/events?labelSelector=t%3D1");
  expect(found.body.items).toHaveLength(1);
  const patched = await api.call("PATCH", `${events}/e`, { message: "second" }, mergePatch);
  expect(patched.body.message).toBe("second");
  await api.call("DELETE", `${events}?labelSelector=t%3D1`);
  expect((await api.call("GET", "/api/v1/events?labelSelector=t%3D1")).body.items).toEqual([]);
});
