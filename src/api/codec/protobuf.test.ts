import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { KubeObject } from "../meta/object.ts";
import { resources } from "../kinds/find-resource.ts";
import { typeOfKind } from "../schema/index.ts";
import { ApiError } from "../meta/status.ts";
import { decodeBody, jsonMediaType, protobufMediaType } from "./decode.ts";
import { encodeBody } from "./encode.ts";

const roundTrip = (object: object): object =>
  decodeBody({ bytes: encodeBody(object, protobufMediaType), contentType: protobufMediaType }).object;

const asJson = (object: object): object =>
  decodeBody({ bytes: encodeBody(object, jsonMediaType), contentType: jsonMediaType }).object;

/** `k8s\0`, then Unknown{typeMeta{v1, Namespace}, raw: {metadata: {name: "a"}}}, encoded by hand. */
const NAMESPACE = "6b387300" + "0a0f" + "0a027631" + "12094e616d657370616365" + "1205" + "0a03" + "0a0161";

test("decodes a hand-encoded body", () => {
  const { object } = decodeBody({
    bytes: Uint8Array.fromHex(NAMESPACE),
    contentType: protobufMediaType,
    type: "core/v1.Namespace",
  });
  expect(object).toEqual({ apiVersion: "v1", kind: "Namespace", metadata: { name: "a" } });
});

test("omits Go zero values: empty strings, zeros and the zero time", () => {
  const written = encodeBody({ apiVersion: "v1", kind: "Namespace", metadata: { name: "a" } }, protobufMediaType);
  expect(written.length).toBeGreaterThan(NAMESPACE.length / 2 + 10);
  expect(decodeBody({ bytes: written, contentType: protobufMediaType }).object).toEqual({
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name: "a" },
    spec: {},
    status: {},
  } as KubeObject);
});

test("supports all scalar types", () => {
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name: "ä€😀",
      creationTimestamp: "2026-11-22T10:00:00Z",
      deletionTimestamp: "1969-12-31T23:59:59Z",
      generation: 2 ** 40,
      labels: { b: "1", a: "" },
      managedFields: [{ manager: "m", fieldsV1: { "f:spec": { ".": {} } } }],
    },
    spec: {
      containers: [
        {
          name: "c",
          resources: { limits: { cpu: "500m" } },
          livenessProbe: { httpGet: { port: "http" }, initialDelaySeconds: -1 },
          readinessProbe: { tcpSocket: { port: 80 } },
        },
      ],
      volumes: [{ name: "v", configMap: { name: "x", defaultMode: 420 } }],
      terminationGracePeriodSeconds: 0,
      securityContext: {},
    },
    status: {},
  };
  expect(roundTrip(pod)).toEqual(pod);
});

test("supports scalar types that only one API group uses", () => {
  const lease = {
    apiVersion: "coordination.k8s.io/v1",
    kind: "Lease",
    metadata: {},
    spec: { renewTime: "2026-01-02T03:04:05.000006Z" },
  };
  const review = {
    apiVersion: "authorization.k8s.io/v1",
    kind: "SubjectAccessReview",
    metadata: {},
    spec: { user: "u", extra: { a: ["x", "y"], b: [] } },
    status: { allowed: false },
  };
  const revision = {
    apiVersion: "apps/v1",
    kind: "ControllerRevision",
    metadata: {},
    data: { a: [1, null] },
    revision: 3,
  };
  const secret = { apiVersion: "v1", kind: "Secret", metadata: {}, data: { a: "AAH/" } };
  for (const object of [lease, review, revision, secret]) expect(roundTrip(object)).toEqual(object);
});

test("supports CRD schemas, where one field can be a boolean, schema or list", () => {
  const schema = {
    properties: {
      a: { additionalProperties: { type: "string" }, items: { type: "integer" }, maximum: 1.5, default: { x: null } },
      b: { additionalProperties: false, enum: ["x", 1], dependencies: { x: ["y"], z: { type: "object" } } },
      c: { additionalProperties: true, items: [{ type: "string" }, { type: "object" }] },
    },
  };
  const crd = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    spec: { group: "g", versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: schema } }] },
  };
  expect(roundTrip(crd)).toMatchObject(crd);
});

test("random deployments decode to the same object as JSON", async () => {
  const name = fc.string({ unit: "grapheme", maxLength: 8 });
  const names = fc.dictionary(name, name, { maxKeys: 3 });
  const container = fc.record(
    {
      name,
      args: fc.array(name, { maxLength: 3 }),
      env: fc.array(fc.record({ name, value: name }), { maxLength: 3 }),
      ports: fc.array(fc.record({ containerPort: fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }) }), {
        maxLength: 2,
      }),
      stdin: fc.boolean(),
      securityContext: fc.record({ runAsUser: fc.maxSafeInteger(), privileged: fc.boolean() }, { requiredKeys: [] }),
    },
    { requiredKeys: ["name"] },
  );
  const deployment = fc.record({
    apiVersion: fc.constant("apps/v1"),
    kind: fc.constant("Deployment"),
    metadata: fc.record({ name, labels: names }),
    spec: fc.record({
      replicas: fc.integer({ min: 0, max: 9 }),
      selector: fc.record({ matchLabels: names }),
      strategy: fc.record({ rollingUpdate: fc.record({ maxSurge: fc.oneof(name, fc.integer({ min: 0, max: 9 })) }) }),
      template: fc.record({
        metadata: fc.record({ annotations: names }),
        spec: fc.record({ containers: fc.array(container, { minLength: 1, maxLength: 3 }) }),
      }),
    }),
    status: fc.constant({}),
  });
  await fc.assert(
    fc.property(deployment, (each) => {
      const plain = JSON.parse(JSON.stringify(each)) as object;
      const expected = asJson(plain) as { spec: { template: { spec: { containers: Record<string, unknown>[] } } } };
      // Go always writes a struct that is not a pointer.
      for (const one of expected.spec.template.spec.containers) one["resources"] ??= {};
      expect(roundTrip(plain)).toEqual(expected);
    }),
    { numRuns: 300 },
  );
});

test("all lists have the same field numbers for metadata and items", () => {
  for (const { group, version, kind } of resources) {
    const type = typeOfKind({ group, version, kind: `${kind}List` });
    const numbers = Object.fromEntries(type?.members.map(({ name, number }) => [name, number]) ?? []);
    expect({ kind, numbers }).toEqual({ kind, numbers: { "": undefined, metadata: 1, items: 2 } });
  }
});

describe("corrupt bodies", () => {
  const good = encodeBody(
    { apiVersion: "v1", kind: "Pod", metadata: { name: "a", labels: { a: "b" } } },
    protobufMediaType,
  );
  const decode = (bytes: Uint8Array) => decodeBody({ bytes, contentType: protobufMediaType, type: "core/v1.Pod" });

  test("are rejected or decoded, without other exceptions", async () => {
    await fc.assert(
      fc.property(fc.nat(good.length - 1), fc.nat(255), fc.boolean(), (at, byte, cut) => {
        const bytes = cut ? good.slice(0, at) : good.with(at, byte);
        try {
          expect(decode(bytes).object.kind).toBe("Pod");
        } catch (error) {
          expect(error).toBeInstanceOf(ApiError);
          expect((error as ApiError).code).toBe(400);
        }
      }),
      { numRuns: 2000 },
    );
  });

  test("are rejected if the magic bytes are missing", () => {
    expect(() => decode(new TextEncoder().encode("{}"))).toThrow(
      /does not appear to be a protobuf message, expected prefix \[107 56 115 0\]/,
    );
  });

  test("are rejected if the kind is not built in", () => {
    const bytes = Uint8Array.fromHex(NAMESPACE.replace("4e616d657370616365", "4e616d657370616378"));
    expect(() => decodeBody({ bytes, contentType: protobufMediaType })).toThrow(/no kind "Namespacx" is registered/);
  });

  test("are rejected if a varint exceeds ten bytes", () => {
    const bytes = Uint8Array.fromHex(`6b387300${"ff".repeat(11)}`);
    expect(() => decode(bytes)).toThrow(ApiError);
    expect(() => decode(bytes)).toThrow("proto: integer overflow");
  });
});

test("decodes short, long and non-ASCII strings among large binary values", () => {
  const texts = ["a", "é", "x".repeat(16_383), "y".repeat(16_385), "z".repeat(9000)];
  const data = Object.fromEntries(Array.from({ length: 40 }, (_, index) => [`k${index}`, texts[index % texts.length]]));
  const binaryData = { a: new Uint8Array(50_000).fill(0x9f).toBase64(), b: "AAEC" };
  const configMap = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "a" }, data, binaryData };
  expect(roundTrip(configMap)).toEqual(configMap);
});
