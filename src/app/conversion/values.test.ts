import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { convertApplications } from "./steps/applications.ts";
import { convertObject, convertValue } from "./values.ts";

const text = (value) => Buffer.from(value).toString();
const converted = (object) => {
  convertObject(object, 1);
  return object;
};

test("a record keeps the order of its fields, and a second conversion changes nothing", () => {
  const once = convertValue("/kubun/tokens/a", Buffer.from('{"id":"a","usesMax":1,"uses":1}'), 1);
  expect(text(once)).toBe('{"id":"a","maxUses":1,"uses":1}');
  expect(convertValue("/kubun/tokens/a", once, 1)).toBe(once);
});

test.each([
  ["a key of an etcd client", "/mine", '{"apiVersion":"v1","metadata":{"labels":{"kubun.dev/automatic":""}}}'],
  ["an encrypted object", "/registry/secrets/a/b", "k8s:enc:kubun.dev/trial"],
  ["the leader's key", "/kubun/leader", "0000000002 m1"],
  [
    "an old name in a user's data",
    "/registry/configmaps/a/b",
    '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"b"},"data":{"kubun.dev/trial":"kubun.dev/trial"}}',
  ],
  [
    "a kind of another group with the same name",
    "/registry/velero.io/restores/a",
    '{"apiVersion":"velero.io/v1","kind":"Restore","metadata":{"name":"kubun.dev"},"spec":{"when":"x"}}',
  ],
])("%s stays as it is", (_, key, json) => {
  const value = Buffer.from(json);
  expect(convertValue(key, value, 1)).toBe(value);
});

test("an integer above 2^53 keeps its digits", () => {
  const json = (name) =>
    `{"apiVersion":"a.b/v1","kind":"A","metadata":{"labels":{"kubun.dev/${name}":""}},"spec":{"n":9007199254740993}}`;
  expect(text(convertValue("/registry/a.b/as/a", Buffer.from(json("automatic")), 1))).toBe(json("auto-created"));
});

test("an annotation is renamed in templates, in managedFields and in the last applied configuration", () => {
  const objectWith = (name, option) => {
    const template = { metadata: { annotations: { "container.kubun.dev/web": `{"${option}":3}` } } };
    const annotations = { [name]: "true" };
    const applied = JSON.stringify({ metadata: { annotations } });
    return {
      metadata: {
        annotations: { ...annotations, "kubectl.kubernetes.io/last-applied-configuration": applied },
        managedFields: [{ manager: "helm", fieldsV1: { "f:metadata": { "f:annotations": { [`f:${name}`]: {} } } } }],
      },
      data: { spec: { template } },
    };
  };
  expect(converted(objectWith("kubun.dev/on-loopback", "restartsMax"))).toEqual(
    objectWith("kubun.dev/publish-on-loopback", "maxRestarts"),
  );
});

test("a NodePool keeps its finalizer, and its manager keeps the renamed field", () => {
  const poolWith = (finalizer, field) => ({
    apiVersion: "kubun.dev/v1alpha1",
    kind: "NodePool",
    metadata: {
      finalizers: [finalizer, "example.com/own"],
      managedFields: [
        {
          fieldsV1: {
            "f:metadata": { "f:finalizers": { [`v:"${finalizer}"`]: {} } },
            "f:spec": { "f:scaleDown": { [`f:${field}`]: {} } },
          },
        },
      ],
    },
    spec: { scaleDown: { [field]: 20 } },
  });
  expect(converted(poolWith("kubun.dev/machines", "belowPercent"))).toEqual(
    poolWith("kubun.dev/machine-cleanup", "utilizationThresholdPercent"),
  );
});

test("a failover that was under way never replaces files that have come back", () => {
  const restore = { apiVersion: "kubun.dev/v1alpha1", kind: "Restore", metadata: {}, spec: { when: "NodeLost" } };
  expect(converted(restore).spec).toEqual({ policy: "Missing" });
});

test("a rollback keeps winning over the image that it has left, but not over a later one", () => {
  const loadedAt = "2027-01-02T10:00:00Z";
  const image = (reference, digest) => ({
    kind: "ClusterImage",
    metadata: { annotations: { "kubun.dev/loaded-at": loadedAt } },
    spec: { reference, digest },
  });
  const pins = {
    "docker.io/library/web:1": { reference: "web:1@sha256:a", rolledBackDigest: "sha256:b" },
    "docker.io/library/api:1": { reference: "api:1@sha256:c", rolledBackDigest: "sha256:d" },
  };
  const configMap = { kind: "ConfigMap", metadata: { name: "compose-a.images" }, data: { pins: JSON.stringify(pins) } };
  const images = [image("docker.io/library/web:1", "sha256:b"), image("docker.io/library/api:1", "sha256:e")];
  expect(convertApplications([configMap, ...images], createFakeWorld())).toEqual([]);
  expect(Object.values(JSON.parse(configMap.data.pins))).toEqual([
    { reference: "web:1@sha256:a", loadedMs: Date.parse(loadedAt) },
    { reference: "api:1@sha256:c" },
  ]);
});

test("a project's directory and node move to its settings, once", () => {
  const annotation = "compose.kubun.dev/host-checkout";
  const labels = { "compose.kubun.dev/project": "my_shop" };
  const terms = [{ matchFields: [{ values: ["m2"] }] }];
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } } };
  const workload = (contentHashes) => ({
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: {
      namespace: "a",
      labels,
      annotations: { [annotation]: JSON.stringify({ directory: "/srv", contentHashes }) },
    },
    spec: { template: { spec: { affinity } } },
  });
  const release = {
    kind: "Secret",
    metadata: { namespace: "a", labels: { "kubun.dev/release-of": "compose-my-shop-x1" } },
    data: { manifests: btoa(JSON.stringify([{ metadata: { labels } }])) },
  };
  const objects = [workload({ a: "1" }), workload({ b: "2" }), release];
  const added = convertApplications(objects, createFakeWorld());
  expect(added.map(({ metadata }) => [metadata.name, JSON.parse(metadata.annotations[annotation])])).toEqual([
    ["compose-my-shop-x1.settings", { node: "m2", directory: "/srv", contentHashes: { a: "1", b: "2" } }],
  ]);
  expect(convertApplications([...objects, ...added], createFakeWorld())).toEqual([]);
});
