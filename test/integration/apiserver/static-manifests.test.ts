/** Policies and webhooks that come from files (KEP-5793). */
import { expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeConfig } from "#app/config/node-config.ts";
import { admissionSettings } from "#app/server/api/admission.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { until } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { configMap, defaultConfigMapsPath, pod, defaultPodsPath } from "./fixtures.ts";
import { startServer } from "./harness.ts";
import { patchWith, startWebhookServer, webhook } from "./webhook-server.ts";

const apiVersion = "admissionregistration.k8s.io/v1";
const name = "guard.static.k8s.io";
const rules = (...resources: readonly string[]) => [
  { operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources },
];
const policy = (expression: string, resource = "configmaps", more: object = {}) => ({
  apiVersion,
  kind: "ValidatingAdmissionPolicy",
  metadata: { name },
  spec: { matchConstraints: { resourceRules: rules(resource) }, validations: [{ expression }], ...more },
});
const binding = {
  apiVersion,
  kind: "ValidatingAdmissionPolicyBinding",
  metadata: { name },
  spec: { policyName: name, validationActions: ["Deny"] },
};
const hooks = (clientConfig: object, more?: object) => ({
  apiVersion,
  kind: "MutatingWebhookConfiguration",
  metadata: { name },
  webhooks: [webhook("guard", clientConfig, more)],
});

/** Returns a manifest directory for one plugin, and server settings that use it. */
function directoryFor(plugin: string, ...documents: readonly object[]) {
  const staticManifestsDir = testDirectory();
  const write = (...all: readonly object[]) =>
    writeFileSync(join(staticManifestsDir, "all.yaml"), all.map((each) => JSON.stringify(each)).join("\n---\n"));
  write(...documents);
  writeFileSync(join(staticManifestsDir, "all.yaml~"), "no manifest");
  const group = { apiVersion: "apiserver.config.k8s.io/v1" };
  const kind = `${plugin.endsWith("Webhook") ? "WebhookAdmission" : plugin}Configuration`;
  const plugins = [{ name: plugin, configuration: { ...group, kind, staticManifestsDir } }];
  const admissionConfigFile = join(testDirectory(), "admission.yaml");
  writeFileSync(admissionConfigFile, JSON.stringify({ ...group, kind: "AdmissionConfiguration", plugins }));
  const flags = { admissionConfigFile, enabledAdmissionPlugins: [], disabledAdmissionPlugins: [] };
  return { path: staticManifestsDir, write, admission: admissionSettings(flags as unknown as NodeConfig) };
}

test("a static policy applies from the first request, including to admission policy objects", async () => {
  const list = { apiVersion, kind: "ValidatingAdmissionPolicyBindingList", items: [{ ...binding, kind: undefined }] };
  const guard = policy("request.operation != 'DELETE'", "validatingadmissionpolicies");
  const { admission } = directoryFor("ValidatingAdmissionPolicy", guard, list);
  await using api = await startServer({ admission });
  const path = `/apis/${apiVersion}/validatingadmissionpolicies`;
  expect((await api.call("GET", path)).body.items).toEqual([]);
  expect((await api.call("POST", path, policy("true"))).body.message).toContain("reserved for static manifests");
  expect((await api.call("POST", path, { ...policy("true"), metadata: { name: "kept" } })).code).toBe(201);
  expect((await api.call("DELETE", `${path}/kept`)).body.message).toContain(`'${name}' denied request`);
});

test("manifest changes apply even to cached pod templates, and invalid manifests are ignored", async () => {
  const world = createFakeWorld();
  const directory = directoryFor("ValidatingAdmissionPolicy", policy("false"), binding);
  await using api = await startServer({ world, admission: directory.admission, admitsPods: true });
  let count = 0;
  const codes = async () => [
    (await api.call("POST", defaultConfigMapsPath, configMap(`c${count++}`))).code,
    (await api.call("POST", defaultPodsPath, pod(`p${count++}`))).code,
  ];
  const reread = async (level: string) => {
    const lines = () => world.logs.filter((each) => each.level === level && each.message.includes("static")).length;
    const before = lines();
    await world.advance(10_000);
    await until(() => lines() > before);
  };
  for (let round = 0; round < 3; round++) expect(await codes()).toEqual([422, 201]);

  directory.write(policy("false", "pods"), binding);
  await reread("warn");
  expect(await codes()).toEqual([201, 422]);

  directory.write(policy("1 +", "pods"), binding);
  await reread("error");
  expect(await codes()).toEqual([201, 422]);

  rmSync(join(directory.path, "all.yaml"));
  await reread("warn");
  expect(await codes()).toEqual([201, 201]);
});

test("static webhooks run before API-defined webhooks, and also intercept webhook configurations", async () => {
  using server = await startWebhookServer();
  const label = (value: string) =>
    server.serve(`/${value}`, () => patchWith({ op: "add", path: "/metadata/labels", value: { last: value } }));
  const everything = { rules: rules("configmaps", "mutatingwebhookconfigurations") };
  const { admission } = directoryFor("MutatingAdmissionWebhook", hooks(label("file"), everything));
  await using api = await startServer({ admission });
  const second = { ...hooks(label("api"), everything), metadata: { name: "a" } };
  const created = await api.call("POST", `/apis/${apiVersion}/mutatingwebhookconfigurations`, second);
  expect(created.body.metadata.labels).toEqual({ last: "file" });
  expect((await api.call("POST", defaultConfigMapsPath, configMap("c"))).body.metadata.labels).toEqual({ last: "api" });
  expect(server.asked.get("/file")!.map((each) => each.name)).toEqual(["a", "c"]);
});

const policies = "ValidatingAdmissionPolicy";
test.each([
  ["must end with .static.k8s.io", policies, [{ ...policy("true"), metadata: { name: "guard" } }]],
  ["is there twice", policies, [policy("true"), policy("true")]],
  ["which no file has", policies, [binding]],
  ['all.yaml: unknown field "spec.typo"', policies, [policy("true", "pods", { typo: 1 })]],
  ["spec.validations[0].expression", policies, [policy("1 +")]],
  [
    "cannot have spec.paramKind",
    policies,
    [policy("true", "pods", { paramKind: { apiVersion: "v1", kind: "Secret" } })],
  ],
  ["expected MutatingAdmissionPolicy or", "MutatingAdmissionPolicy", [policy("true")]],
  ["cannot have clientConfig.service", "MutatingAdmissionWebhook", [hooks({ service: { namespace: "a", name: "b" } })]],
])("invalid manifests fail server startup: %s", async (message, plugin, documents) => {
  await expect(startServer({ admission: directoryFor(plugin, ...documents).admission })).rejects.toThrow(message);
});
