/** Admission webhooks for custom resources. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mergePatch } from "../apiserver/fixtures.ts";
import {
  patchWith,
  startWebhookServer,
  webhook,
  type WebhookHandler,
  type WebhookServer,
} from "../apiserver/webhook-server.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  createCrd,
  thingCrd,
  crdCollectionPath,
  codeAndMessageOf,
  specSchema,
  startCustomCluster,
  stringJsonSchema,
  thing,
  thingsPath,
  crdVersion,
} from "./definitions.ts";

const group = "hooked.example.com";

let cluster: TestCluster;
let hooks: WebhookServer;
beforeAll(async () => {
  cluster = await startCustomCluster();
  hooks = await startWebhookServer();
  const schema = specSchema({ color: stringJsonSchema, size: { ...stringJsonSchema, default: "small" } });
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema), crdVersion("v2", schema)]));
});
afterAll(async () => {
  hooks[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

async function withHook<T>(
  kind: "mutating" | "validating",
  name: string,
  rule: object,
  answer: WebhookHandler,
  use: () => Promise<T>,
) {
  const path = `/apis/admissionregistration.k8s.io/v1/${kind}webhookconfigurations`;
  const rules = [{ operations: ["*"], apiGroups: [group], apiVersions: ["v1"], resources: ["things"], ...rule }];
  const webhooks = [webhook(name, hooks.serve(`/${name}`, answer), { rules })];
  const { code } = await cluster.api.call("POST", path, { metadata: { name }, webhooks });
  expect(code).toBe(201);
  try {
    return await use();
  } finally {
    await cluster.api.call("DELETE", `${path}/${name}`);
  }
}

const denies: WebhookHandler = () => ({ allowed: false, status: { message: "no" } });

test("a webhook can deny custom resource create, update and delete", async () => {
  const { api } = cluster;
  await api.call("POST", thingsPath(group), thing(group, "there"));
  await withHook("validating", "deny", {}, denies, async () => {
    const refused = [400, 'admission webhook "deny.example.com" denied the request: no'] as [number, string];
    expect(codeAndMessageOf(await api.call("POST", thingsPath(group), thing(group, "new")))).toEqual(refused);
    const patch = { spec: { color: "red" } };
    expect(codeAndMessageOf(await api.call("PATCH", `${thingsPath(group)}/there`, patch, mergePatch))).toEqual(refused);
    expect(codeAndMessageOf(await api.call("DELETE", `${thingsPath(group)}/there`))).toEqual(refused);
  });
});

test("a mutation that only sets an empty value is kept", async () => {
  const adds: WebhookHandler = () => patchWith({ op: "add", path: "/spec/color", value: "" });
  const { body } = await withHook("mutating", "empty", {}, adds, () =>
    cluster.api.call("POST", thingsPath(group), { ...thing(group, "empty"), spec: {} }),
  );
  expect(body.spec).toEqual({ color: "", size: "small" });
});

test("mutated objects are pruned and defaulted", async () => {
  const value = { color: "red", unknown: true };
  const adds: WebhookHandler = () => patchWith({ op: "add", path: "/spec", value });
  await withHook("mutating", "prune", {}, adds, async () => {
    const { body } = await cluster.api.call("POST", thingsPath(group), thing(group, "pruned"));
    expect(body.spec).toEqual({ color: "red", size: "small" });
  });
});

test("a webhook gets objects in the version that it supports", async () => {
  const adds: WebhookHandler = ({ object }) =>
    patchWith({ op: "add", path: "/spec/color", value: (object as { apiVersion: string }).apiVersion });
  await withHook("mutating", "versions", {}, adds, async () => {
    const made = await cluster.api.call("POST", thingsPath(group, "v2"), thing(group, "other", { spec: {} }, "v2"));
    expect([made.code, made.body.apiVersion, made.body.spec.color]).toEqual([201, `${group}/v2`, `${group}/v1`]);
    const [seen] = hooks.asked.get("/versions")!;
    expect([seen!.kind!.version, seen!.requestKind!.version]).toEqual(["v1", "v2"]);
  });
});

test("a webhook can deny CRDs", async () => {
  const rule = { apiGroups: ["apiextensions.k8s.io"], apiVersions: ["*"], resources: ["customresourcedefinitions"] };
  await withHook("validating", "definitions", rule, denies, async () => {
    const wanted = thingCrd("denied.example.com", [crdVersion("v1", specSchema({}))]);
    expect(codeAndMessageOf(await cluster.api.call("POST", crdCollectionPath, wanted))).toEqual([
      400,
      'admission webhook "definitions.example.com" denied the request: no',
    ]);
  });
});

test("a CRD group has APIServices while it is served", async () => {
  const path = "/apis/apiregistration.k8s.io/v1/apiservices";
  const events = await cluster.api.watch(`${path}?fieldSelector=metadata.name=v2.${group}`);
  const { object } = (await events.next())!;
  expect(object.spec).toEqual({ group, version: "v2", groupPriorityMinimum: 1000, versionPriority: 100 });
  await cluster.api.call("DELETE", `${crdCollectionPath}/things.${group}`);
  expect(await events.names(1)).toEqual([`DELETED v2.${group}`]);
  events.close();
});
