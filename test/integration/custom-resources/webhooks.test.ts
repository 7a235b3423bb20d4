/** Admission webhooks for custom resources. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mergePatch } from "../apiserver/fixtures.ts";
import {
  patchWith,
  startWebhookServer,
  webhook,
  type Answer,
  type WebhookServer,
} from "../apiserver/webhook-server.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  define,
  definition,
  definitionsPath,
  refusal,
  specSchema,
  startCustomCluster,
  text,
  thing,
  things,
  version,
} from "./definitions.ts";

const group = "hooked.example.com";

let cluster: TestCluster;
let hooks: WebhookServer;
beforeAll(async () => {
  cluster = await startCustomCluster();
  hooks = await startWebhookServer();
  const schema = specSchema({ color: text, size: { ...text, default: "small" } });
  await define(cluster, definition(group, [version("v1", schema), version("v2", schema)]));
});
afterAll(async () => {
  hooks[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

async function withHook<T>(
  kind: "mutating" | "validating",
  name: string,
  rule: object,
  answer: Answer,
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

const denies: Answer = () => ({ allowed: false, status: { message: "no" } });

test("creation, update and deletion can be denied", async () => {
  const { api } = cluster;
  await api.call("POST", things(group), thing(group, "there"));
  await withHook("validating", "deny", {}, denies, async () => {
    const refused = [400, 'admission webhook "deny.example.com" denied the request: no'] as [number, string];
    expect(refusal(await api.call("POST", things(group), thing(group, "new")))).toEqual(refused);
    const patch = { spec: { color: "red" } };
    expect(refusal(await api.call("PATCH", `${things(group)}/there`, patch, mergePatch))).toEqual(refused);
    expect(refusal(await api.call("DELETE", `${things(group)}/there`))).toEqual(refused);
  });
});

test("a mutation that only sets an empty value is kept", async () => {
  const adds: Answer = () => patchWith({ op: "add", path: "/spec/color", value: "" });
  const { body } = await withHook("mutating", "empty", {}, adds, () =>
    cluster.api.call("POST", things(group), { ...thing(group, "empty"), spec: {} }),
  );
  expect(body.spec).toEqual({ color: "", size: "small" });
});

test("mutated objects are pruned and get defaults", async () => {
  const value = { color: "red", unknown: true };
  const adds: Answer = () => patchWith({ op: "add", path: "/spec", value });
  await withHook("mutating", "prune", {}, adds, async () => {
    const { body } = await cluster.api.call("POST", things(group), thing(group, "pruned"));
    expect(body.spec).toEqual({ color: "red", size: "small" });
  });
});

test("a webhook gets objects in the version that it supports", async () => {
  const adds: Answer = ({ object }) =>
    patchWith({ op: "add", path: "/spec/color", value: (object as { apiVersion: string }).apiVersion });
  await withHook("mutating", "versions", {}, adds, async () => {
    const made = await cluster.api.call("POST", things(group, "v2"), thing(group, "other", { spec: {} }, "v2"));
    expect([made.code, made.body.apiVersion, made.body.spec.color]).toEqual([201, `${group}/v2`, `${group}/v1`]);
    const [seen] = hooks.asked.get("/versions")!;
    expect([seen!.kind!.version, seen!.requestKind!.version]).toEqual(["v1", "v2"]);
  });
});

test("a webhook can deny CRDs", async () => {
  const rule = { apiGroups: ["apiextensions.k8s.io"], apiVersions: ["*"], resources: ["customresourcedefinitions"] };
  await withHook("validating", "definitions", rule, denies, async () => {
    const wanted = definition("denied.example.com", [version("v1", specSchema({}))]);
    expect(refusal(await cluster.api.call("POST", definitionsPath, wanted))).toEqual([
      400,
      'admission webhook "definitions.example.com" denied the request: no',
    ]);
  });
});

test("a group of custom resources has APIServices while it is served", async () => {
  const path = "/apis/apiregistration.k8s.io/v1/apiservices";
  const events = await cluster.api.watch(`${path}?fieldSelector=metadata.name=v2.${group}`);
  const { object } = (await events.next())!;
  expect(object.spec).toEqual({ group, version: "v2", groupPriorityMinimum: 1000, versionPriority: 100 });
  await cluster.api.call("DELETE", `${definitionsPath}/things.${group}`);
  expect(await events.names(1)).toEqual([`DELETED v2.${group}`]);
  events.close();
});
