/** Tests create on update, updates without a resourceVersion, and fields of disabled features. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { startServer, type TestServer } from "./harness.ts";

let api: TestServer;
beforeAll(async () => {
  api = await startServer();
});
afterAll(() => api[Symbol.asyncDispose]());

const leases = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const put = async (path: string, name: string, own = {}, options = {}) =>
  (await api.call("PUT", `${path}/${name}`, { metadata: { name, ...own } }, options)).code;

test("PUT can create a Lease but not a ConfigMap, and needs a resourceVersion to update the Lease", async () => {
  expect([await put(leases, "lock"), await put(leases, "lock")]).toEqual([201, 422]);
  expect(await put("/api/v1/namespaces/default/configmaps", "new")).toBe(404);
});

test("a PUT with a uid does not recreate a deleted object", async () => {
  expect(await put(leases, "gone", { uid: "1", resourceVersion: "1" })).toBe(404);
});

test("create-on-update requires the create permission", async () => {
  const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
  const metadata = { name: "updater" };
  const rules = [{ apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["update"] }];
  await api.call("POST", `${rbac}/roles`, { metadata, rules });
  await api.call("POST", `${rbac}/rolebindings`, {
    metadata,
    roleRef: { kind: "Role", ...metadata },
    subjects: [{ kind: "User", ...metadata }],
  });
  await api.call("GET", `${rbac}/rolebindings`);
  const { body } = await api.call(
    "PUT",
    `${leases}/other`,
    { metadata: { name: "other" } },
    { user: { username: "updater", groups: [] } },
  );
  expect(body.message).toContain('cannot create resource "leases"');
});

test("a creation with a resourceVersion is rejected, unless it is a dry run", async () => {
  const copy = { metadata: { name: "copy", resourceVersion: "7" } };
  expect((await api.call("POST", leases, copy)).code).toBe(400);
  expect((await api.call("POST", `${leases}?dryRun=All`, copy)).code).toBe(201);
});

test("a field behind a disabled feature gate is dropped with a warning", async () => {
  const volumeMounts = [{ name: "v", mountPath: "/v", bindMountOptions: ["noexec"] }];
  const spec = { containers: [{ name: "c", image: "i", volumeMounts }], volumes: [{ name: "v", emptyDir: {} }] };
  const { body, headers } = await api.call("POST", "/api/v1/namespaces/default/podtemplates", {
    metadata: { name: "t" },
    template: { spec },
  });
  expect(body.template.spec.containers[0].volumeMounts).toEqual([{ name: "v", mountPath: "/v" }]);
  expect(headers.get("warning")).toContain(
    "template.spec.containers[0].volumeMounts[0].bindMountOptions was dropped: the feature VolumeBindMountOptions is off",
  );
});

// The expected values below were recorded from kube-apiserver 1.37.2.
const pods = "/api/v1/namespaces/default/pods";
const podSpec = {
  automountServiceAccountToken: false,
  serviceAccountName: "default",
  containers: [{ name: "web", image: "web:1" }],
};

test("a pod can be replaced with its manifest, and keeps its priority and QoS class", async () => {
  await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
  const manifest = { metadata: { name: "replaced" }, spec: podSpec };
  expect((await api.call("POST", pods, manifest)).code).toBe(201);
  const kept = { spec: { priority: 0, preemptionPolicy: "PreemptLowerPriority" }, status: { qosClass: "BestEffort" } };
  const { tolerations } = (await api.call("GET", `${pods}/replaced`)).body.spec;
  const replacement = { ...manifest, spec: { ...podSpec, tolerations } };
  expect(await api.call("PUT", `${pods}/replaced`, replacement)).toMatchObject({ code: 200, body: kept });
  expect(await api.call("PUT", `${pods}/replaced/status`, manifest)).toMatchObject({ code: 200, body: kept });
});

test("a namespace's status can be updated without a phase", async () => {
  const { body } = await api.call("PUT", "/api/v1/namespaces/default/status", { metadata: { name: "default" } });
  expect(body.status).toEqual({ phase: "Active" });
});

test("a CSINode's driver can gain a volume limit", async () => {
  const path = "/apis/storage.k8s.io/v1/csinodes";
  const driver = { name: "disk.example", nodeID: "n1" };
  const { body } = await api.call("POST", path, { metadata: { name: "n1" }, spec: { drivers: [driver] } });
  const limited = { ...body, spec: { drivers: [{ ...driver, allocatable: { count: 8 } }] } };
  expect((await api.call("PUT", `${path}/n1`, limited)).code).toBe(200);
});

test("rollingUpdate is not defaulted for a StatefulSet with an explicit updateStrategy", async () => {
  const labels = { app: "db" };
  const spec = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: podSpec },
    updateStrategy: { type: "RollingUpdate" },
  };
  const { body } = await api.call("POST", "/apis/apps/v1/namespaces/default/statefulsets?dryRun=All", {
    metadata: { name: "db" },
    spec,
  });
  expect(body.spec.updateStrategy).toEqual({ type: "RollingUpdate" });
});

test("status.podIPs is a field selector, and a misspelled fieldValidation is rejected", async () => {
  expect((await api.call("GET", `${pods}?fieldSelector=status.podIPs!%3Dx`)).code).toBe(200);
  expect((await api.call("POST", `${leases}?fieldValidation=strict`, { metadata: { name: "valid" } })).code).toBe(422);
});
