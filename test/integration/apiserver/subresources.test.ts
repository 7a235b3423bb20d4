/** Unusual requests to the scale, eviction, binding and token subresources, and to the access reviews. */
import { afterAll, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  pod,
  defaultPodsPath,
  serviceAccount,
  strategicPatch,
} from "./fixtures.ts";
import { startServer } from "./harness.ts";

const world = createFakeWorld({ startMs: Date.UTC(2026, 0, 1) });
const api = await startServer({ world });
afterAll(() => api[Symbol.asyncDispose]());

const accounts = "/api/v1/namespaces/default/serviceaccounts";
const account = (await api.call("POST", accounts, serviceAccount)).body;
const runPod = (name: string) => api.call("POST", defaultPodsPath, pod(name, { nodeName: "n1" }));

/** Adds a policy that warns about every new object of `resource`, with the value of the CEL expression. */
async function warnAbout(resource: string, messageExpression: string): Promise<void> {
  const group = "/apis/admissionregistration.k8s.io/v1";
  const metadata = { name: resource.replace("/", "-") };
  const resourceRules = [{ operations: ["CREATE"], apiGroups: [""], apiVersions: ["v1"], resources: [resource] }];
  await api.call("POST", `${group}/validatingadmissionpolicies`, {
    metadata,
    spec: { matchConstraints: { resourceRules }, validations: [{ expression: "false", messageExpression }] },
  });
  await api.call("POST", `${group}/validatingadmissionpolicybindings`, {
    metadata,
    spec: { policyName: metadata.name, validationActions: ["Warn"] },
  });
  // A list waits for the watch cache, which admission reads.
  await api.call("GET", `${group}/validatingadmissionpolicybindings`);
}

test("a strategic merge patch may name another kind, as Ansible's k8s_scale does", async () => {
  await api.call("POST", defaultDeploymentsPath, deployment("web"));
  const patch = { apiVersion: "apps/v1", kind: "Deployment", spec: { replicas: 3 } };
  expect((await api.call("PATCH", `${defaultDeploymentsPath}/web/scale`, patch, strategicPatch)).body).toMatchObject({
    kind: "Scale",
    spec: { replicas: 3 },
  });
});

test("a request body may have an empty apiVersion and duplicate ownerReferences", async () => {
  const owner = { apiVersion: "v1", kind: "Pod", name: "a", uid: "u1", controller: true };
  const { body, headers } = await api.call("POST", defaultConfigMapsPath, {
    ...configMap("owned", { ownerReferences: [owner, owner] }),
    apiVersion: "",
  });
  expect(body.metadata.ownerReferences).toEqual([owner]);
  expect(headers.get("warning")).toContain("duplicate UID(s) observed: u1");
});

test.each([
  ["beta", { apiVersion: "policy/v1beta1", kind: "Eviction" }, 201],
  ["unsafe", { deleteOptions: { ignoreStoreReadErrorWithClusterBreakingPotential: true } }, 422],
  ["sideways", { deleteOptions: { propagationPolicy: "Sideways" } }, 422],
])("the eviction %s with %j returns %d", async (name, fields, code) => {
  await runPod(name);
  expect((await api.call("POST", `${defaultPodsPath}/${name}/eviction`, { metadata: { name }, ...fields })).code).toBe(
    code,
  );
});

test.each([-1, -5])("a grace period of %d seconds does not force the deletion", async (gracePeriodSeconds) => {
  const name = `negative${gracePeriodSeconds}`;
  await runPod(name);
  await api.call("DELETE", `${defaultPodsPath}/${name}`, {
    apiVersion: "v1",
    kind: "DeleteOptions",
    gracePeriodSeconds,
  });
  expect((await api.call("GET", `${defaultPodsPath}/${name}`)).body.metadata.deletionGracePeriodSeconds).toBe(1);
});

test("a shorter grace period counts from the first deletion", async () => {
  await runPod("slow");
  const remove = async (gracePeriodSeconds: number) =>
    (await api.call("DELETE", `${defaultPodsPath}/slow`, { gracePeriodSeconds })).body.metadata;
  await remove(30);
  await world.advance(20_000);
  expect([await remove(25), await remove(10)]).toMatchObject([
    { deletionTimestamp: "2026-01-01T00:00:25Z", deletionGracePeriodSeconds: 25, generation: 2 },
    { deletionTimestamp: "2026-01-01T00:00:20Z", deletionGracePeriodSeconds: 1, generation: 2 },
  ]);
});

test("an admission policy can match the bindings resource", async () => {
  await warnAbout("bindings", "'bound to ' + object.target.name");
  await api.call("POST", defaultPodsPath, pod("pending"));
  const { headers } = await api.call("POST", "/api/v1/namespaces/default/bindings", {
    metadata: { name: "pending" },
    target: { name: "n1" },
  });
  expect(headers.get("warning")).toContain("bound to n1");
});

test("an admission policy receives a defaulted TokenRequest", async () => {
  await warnAbout("serviceaccounts/token", "string(object.spec.expirationSeconds) + ' ' + object.spec.audiences[0]");
  const { body, headers } = await api.call("POST", `${accounts}/default/token`, {});
  expect(headers.get("warning")).toContain("3600 https://kubernetes.default.svc");
  expect(body.metadata.uid).toBe(account.metadata.uid);
});

const onNodes = (...values: string[]) => ({ requirements: [{ key: "spec.nodeName", operator: "In", values }] });

test.each<[object, object]>([
  [{ fieldSelector: onNodes("n1", "n2") }, { status: { allowed: false } }],
  [
    { fieldSelector: onNodes("n1"), labelSelector: { requirements: [{ key: "a", operator: "Near" }] } },
    { status: { allowed: true } },
  ],
  [{ fieldSelector: { ...onNodes("n2"), rawSelector: "spec.nodeName=n1" } }, { code: 422 }],
  [{ labelSelector: {} }, { code: 422 }],
])("an access review for a node that lists pods with %j returns %j", async (selectors, expected) => {
  const resourceAttributes = { verb: "list", resource: "pods", ...selectors };
  const spec = { user: "system:node:n1", groups: ["system:nodes"], resourceAttributes };
  expect((await api.call("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", { spec })).body).toMatchObject(
    expected,
  );
});
