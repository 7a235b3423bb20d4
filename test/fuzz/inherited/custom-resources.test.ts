import { expect, test } from "bun:test";
import { startServer } from "../../integration/apiserver/harness.ts";
import { eventually } from "../../support/eventually.ts";
import { inheritedNames } from "./names.ts";

test.each([...inheritedNames])("%s is an ordinary field of a custom resource", async (name) => {
  await using api = await startServer();
  const anyObject = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
  const spec = { type: "object", properties: { [name]: { ...anyObject, default: { size: 1 } } } };
  const version = {
    name: "v1",
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { ...anyObject, properties: { spec } } },
    subresources: { status: {}, scale: { specReplicasPath: `.spec.${name}.size`, statusReplicasPath: ".status.size" } },
  };
  const crd = await api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: "things.example.com" },
    spec: { group: "example.com", scope: "Cluster", names: { plural: "things", kind: "Thing" }, versions: [version] },
  });
  const status = {
    ...crd.body.status,
    acceptedNames: crd.body.spec.names,
    conditions: ["NamesAccepted", "Established"].map((type) => ({ type, status: "True" })),
  };
  await api.call("PUT", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.example.com/status", {
    ...crd.body,
    status,
  });
  const things = "/apis/example.com/v1/things";
  await eventually("the kind is served", async () => (await api.call("GET", things)).code === 200);
  const metadata = { name: "a" };
  const created = await api.call("POST", things, {
    apiVersion: "example.com/v1",
    kind: "Thing",
    metadata,
    spec: {},
    [name]: { kept: true },
  });
  expect(created.text).toContain(`"${name}":{"size":1}`);
  expect(await api.call("PUT", `${things}/a/status`, { ...created.body, status: { size: 1 } })).toMatchObject({
    code: 200,
  });
  await api.call("PUT", `${things}/a/scale`, { metadata, spec: { replicas: 2 } });
  const { text } = await api.call("GET", `${things}/a`);
  expect(text).toContain(`"${name}":{"size":2}`);
  expect(text).toContain(`"${name}":{"kept":true}`);
});
