import { expect, test } from "bun:test";
import { releaseContextOf } from "#features/compose/api/run/application.ts";
import type { KubeObject } from "#api/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { convertApplications } from "./steps/applications.ts";
import { convertCaDomains, isOfIngressCa } from "./steps/ca-domains.ts";
import { convertObject, convertValue } from "./values.ts";

const text = (value: Uint8Array) => Buffer.from(value).toString();
const converted = <T>(object: T) => {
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
  const json = (name: string) =>
    `{"apiVersion":"a.b/v1","kind":"A","metadata":{"labels":{"kubun.dev/${name}":""}},"spec":{"n":9007199254740993}}`;
  expect(text(convertValue("/registry/a.b/as/a", Buffer.from(json("automatic")), 1))).toBe(json("auto-created"));
});

test("an annotation is renamed in templates, in managedFields and in the last applied configuration", () => {
  const objectWith = (name: string, option: string) => {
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
  const poolWith = (finalizer: string, field: string) => ({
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
  expect(converted<{ spec: object }>(restore).spec).toEqual({ policy: "Missing" });
});

test("a rollback keeps winning over the image that it has left, but not over a later one", () => {
  const loadedAt = "2027-01-02T10:00:00Z";
  const image = (reference: string, digest: string) => ({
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

test.each(["shop", "my_shop", "1st", "a".repeat(63)])(
  "the directory and node of %s move to its settings",
  (project) => {
    const annotation = "compose.kubun.dev/host-checkout";
    const labels = { "compose.kubun.dev/project": project };
    const terms = [{ matchFields: [{ values: ["m2"] }] }];
    const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } } };
    const workload = (contentHashes: object) => ({
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: {
        namespace: "a",
        labels,
        annotations: { [annotation]: JSON.stringify({ directory: "/srv", contentHashes }) },
      },
      spec: { template: { spec: { affinity } } },
    });
    const added = convertApplications([workload({ a: "1" }), workload({ b: "2" })], createFakeWorld());
    const { application } = releaseContextOf({ project } as never);
    expect(added.map(({ metadata }) => [metadata.name, JSON.parse(metadata.annotations![annotation]!)])).toEqual([
      [`${application}.settings`, { node: "m2", directory: "/srv", contentHashes: { a: "1", b: "2" } }],
    ]);
  },
);

test("the Ingress CA keeps signing for the public hosts that it has signed for, and for no others", () => {
  const secret = (issuer: string, hosts: string) => ({
    kind: "Secret",
    metadata: { annotations: { "kubun.dev/issuer": issuer, "kubun.dev/hosts": hosts } },
  });
  const own: KubeObject = { kind: "IngressClass", metadata: { name: "kubun" } };
  const other: KubeObject = { kind: "IngressClass", metadata: { name: "nginx" } };
  const objects = [
    ...[own, other, secret("acme", "acme.example.org")],
    ...[secret("cluster", "nas.example.com,*.apps.example.net"), secret("cluster", "shop.localhost,*.com,a b")],
  ];
  convertCaDomains(objects.filter(isOfIngressCa));
  expect([own.metadata.annotations, other.metadata.annotations]).toEqual([
    { "kubun.dev/ca-domains": "apps.example.net,nas.example.com" },
    undefined,
  ]);
});
