import { expect, test } from "bun:test";
import { allContainersOf, containersOf, podSpecOf, podSpecPatch, podTemplateOf } from "./workloads.ts";

const spec = { containers: [{ name: "web" }, { name: "proxy" }] };
const template = { spec };

test.each([
  ["Pod", template, undefined],
  ["Deployment", { spec: { template } }, template],
  ["CronJob", { spec: { jobTemplate: { spec: { template } } } }, template],
])("reads and patches the pod spec of a %s", (kind, fields, expectedTemplate) => {
  const listItem = { metadata: {}, ...fields };
  expect<unknown>(podTemplateOf(listItem)).toBe(expectedTemplate);
  expect(podSpecOf({ kind, ...listItem })).toBe(spec);
  expect(podSpecPatch({ kind, ...listItem }, spec)).toEqual(fields);
});

test("other kinds have no pod spec", () => {
  const service = { kind: "Service", metadata: {}, spec: { type: "ClusterIP" } };
  expect(podSpecOf(service)).toBeUndefined();
  expect(podSpecOf({ kind: "ConfigMap", metadata: {} })).toBeUndefined();
});

test("lists containers in the order in which they start", () => {
  const full = { ...spec, initContainers: [{ name: "init" }], ephemeralContainers: [{ name: "debug" }] };
  expect(containersOf(full).map(({ name }) => name)).toEqual(["init", "web", "proxy"]);
  expect(allContainersOf(full).map(({ name }) => name)).toEqual(["init", "web", "proxy", "debug"]);
  expect(allContainersOf(undefined)).toEqual([]);
});
