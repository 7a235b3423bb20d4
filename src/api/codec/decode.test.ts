import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { ApiError } from "../meta/status.ts";
import { decodeBody, type DecodeOptions, decodePatchedObject } from "./decode.ts";
import { countKeys, jsonDepthMax, scanJson } from "./json-scan.ts";
import { countKeysOf } from "./read-object.ts";

type Loose = Record<string, unknown>;

function decode(body: unknown, options: Partial<DecodeOptions> = {}) {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  return decodeBody<Loose>({ bytes: new TextEncoder().encode(text), contentType: "application/json", ...options });
}

function refusal(run: () => unknown): { code: number; message: string } {
  try {
    run();
  } catch (error) {
    if (error instanceof ApiError) return { code: error.code, message: error.message };
    throw error;
  }
  return expect.unreachable();
}

const pod = (spec: Loose, metadata: Loose = {}): Loose => ({ apiVersion: "v1", kind: "Pod", metadata, spec });
const deployment = (spec: Loose): Loose => ({ apiVersion: "apps/v1", kind: "Deployment", spec });

describe("strict field validation", () => {
  test("removes and reports unknown fields at any depth", () => {
    const { object, problems } = decode(
      pod({ containers: [{ name: "a" }, { name: "b", imge: "x", env: [{ nme: 1 }] }], x: { y: 1 } }),
    );
    expect(object["spec"]).toEqual({ containers: [{ name: "a" }, { name: "b", env: [{}] }] });
    expect(problems).toEqual([
      'unknown field "spec.containers[1].imge"',
      'unknown field "spec.containers[1].env[0].nme"',
      'unknown field "spec.x"',
    ]);
  });

  test("field names are case-sensitive", () => {
    expect(decode(pod({ Containers: [] })).problems).toEqual(['unknown field "spec.Containers"']);
  });

  test("reports duplicates and keeps the last value", () => {
    const { object, problems } = decode(
      `{"kind":"Deployment","apiVersion":"apps/v1","spec":{"replicas":1,"replicas":2,"template":{"metadata":{"labels":{"a":"1","b\\"":"2","a":"3"}}},"x":{"y":1,"y":1}}}`,
    );
    expect(object["spec"]).toMatchObject({ replicas: 2, template: { metadata: { labels: { a: "3" } } } });
    expect(problems).toEqual([
      'unknown field "spec.x"',
      'duplicate field "spec.replicas"',
      'duplicate field "spec.template.metadata.labels.a"',
      'duplicate field "spec.x.y"',
    ]);
  });

  test("reports at most 100 problems of each type", () => {
    const many = Object.fromEntries(Array.from({ length: 300 }, (_, index) => [`x${index}`, index]));
    expect(decode(pod(many)).problems).toHaveLength(100);
  });

  test("reports duplicate YAML keys with YAML-specific messages", () => {
    const text = "apiVersion: v1\nkind: ConfigMap\ndata:\n  a: x\n  a: z\n";
    const { object, problems } = decode(text, { contentType: "application/yaml" });
    expect(object["data"]).toEqual({ a: "z" });
    expect(problems).toEqual(['yaml: unmarshal errors:\n  line 5: key "a" already set in map']);
  });

  test("does not change custom resources", () => {
    const custom = { apiVersion: "example.com/v1", kind: "Thing", spec: { Any: null } };
    expect(decode(custom)).toEqual({ object: custom, problems: [] });
    expect(decode('{"apiVersion":"example.com/v1","kind":"Thing","a":1,"a":2}').problems).toEqual([
      'duplicate field "a"',
    ]);
  });
});

const definition: Loose = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  spec: {
    versions: [
      {
        name: "v1",
        schema: {
          openAPIV3Schema: {
            default: { a: null },
            items: { type: "string" },
            additionalProperties: false,
            dependencies: { a: ["b"] },
          },
        },
      },
    ],
  },
};

describe("normalization for storage", () => {
  const cases: [name: string, given: Loose, stored: Loose][] = [
    ["null is absent", pod({ nodeName: null, containers: null }), pod({})],
    ["null in a map is the zero value", pod({ nodeSelector: { a: null } }), pod({ nodeSelector: { a: "" } })],
    ["null in a list is the zero value", pod({ containers: [null] }), pod({ containers: [{}] })],
    [
      "values that Go omits are removed",
      pod({ hostNetwork: false, nodeName: "", volumes: [], nodeSelector: {} }),
      pod({}),
    ],
    [
      "zeros stay in pointer fields",
      pod({ terminationGracePeriodSeconds: 0 }),
      pod({ terminationGracePeriodSeconds: 0 }),
    ],
    ["empty structs stay", pod({ securityContext: {} }), pod({ securityContext: {} })],
    [
      "quantities are canonical",
      pod({ overhead: { cpu: "0.5", memory: "1024Mi", x: 2, y: "1e3" } }),
      pod({ overhead: { cpu: "500m", memory: "1Gi", x: "2", y: "1e3" } }),
    ],
    [
      "times are UTC seconds",
      pod({}, { creationTimestamp: "2026-01-02T03:04:05.678+01:00" }),
      pod({}, { creationTimestamp: "2026-01-02T02:04:05Z" }),
    ],
    ["the zero time is removed", pod({}, { creationTimestamp: "0001-01-01T00:00:00Z" }), pod({})],
    [
      "micro times keep six digits",
      { apiVersion: "coordination.k8s.io/v1", kind: "Lease", spec: { renewTime: "2026-01-02T03:04:05.678Z" } },
      { apiVersion: "coordination.k8s.io/v1", kind: "Lease", spec: { renewTime: "2026-01-02T03:04:05.678000Z" } },
    ],
    [
      "int-or-string keeps its type",
      deployment({ strategy: { rollingUpdate: { maxSurge: "25%", maxUnavailable: 0 } } }),
      deployment({ strategy: { rollingUpdate: { maxSurge: "25%", maxUnavailable: 0 } } }),
    ],
    ["JSON in schemas does not change", definition, definition],
  ];
  test.each(cases)("%s", (_, given, stored) => {
    const { object, problems } = decode(given);
    expect(problems).toEqual([]);
    const { metadata, ...rest } = stored;
    expect(object).toEqual(
      Object.keys((metadata ?? {}) as Loose).length > 0 ? stored : { ...rest, ...(metadata ? { metadata } : {}) },
    );
  });

  test("adds a missing apiVersion and kind", () => {
    expect(decode({ data: { a: "b" } }, { type: "core/v1.ConfigMap", contentType: undefined }).object).toEqual({
      apiVersion: "v1",
      kind: "ConfigMap",
      data: { a: "b" },
    });
  });
});

describe("error messages", () => {
  const handled = 'Pod in version "v1" cannot be handled as a Pod: ';
  const types: [given: Loose, message: string][] = [
    [
      pod({ containers: {} }),
      "json: cannot unmarshal object into Go struct field PodSpec.spec.containers of type []v1.Container",
    ],
    [
      pod({ containers: [{ env: [{ name: "a", value: 1 }] }] }),
      "json: cannot unmarshal number into Go struct field EnvVar.spec.containers.env.value of type string",
    ],
    [
      pod({}, { labels: { a: true } }),
      "json: cannot unmarshal bool into Go struct field ObjectMeta.metadata.labels of type string",
    ],
    [
      pod({ restartPolicy: 1 }),
      "json: cannot unmarshal number into Go struct field PodSpec.spec.restartPolicy of type v1.RestartPolicy",
    ],
    [
      pod({ priority: 1.5 }),
      "json: cannot unmarshal number 1.5 into Go struct field PodSpec.spec.priority of type int32",
    ],
    [
      pod({ priority: 2 ** 31 }),
      "json: cannot unmarshal number 2147483648 into Go struct field PodSpec.spec.priority of type int32",
    ],
    [
      pod({ volumes: [{ name: "v", emptyDir: "" }] }),
      "json: cannot unmarshal string into Go struct field Volume.spec.volumes.emptyDir of type v1.EmptyDirVolumeSource",
    ],
    [pod({}, { creationTimestamp: "" }), 'parsing time "" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "2006"'],
    [
      pod({}, { creationTimestamp: "yesterday" }),
      'parsing time "yesterday" as "2006-01-02T15:04:05Z07:00": cannot parse "yesterday" as "2006"',
    ],
    [
      pod({}, { creationTimestamp: "2026-02-30T00:00:00Z" }),
      'parsing time "2026-02-30T00:00:00Z" as "2006-01-02T15:04:05Z07:00": cannot parse "2026-02-30T00:00:00Z" as "2006"',
    ],
    [
      pod({ overhead: { cpu: "1 core" } }),
      "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'",
    ],
  ];
  test.each(types)("reports the type error in %j", (given, message) => {
    expect(refusal(() => decode(given))).toEqual({ code: 400, message: handled + message });
  });

  test("reports invalid base64", () => {
    const secret = { apiVersion: "v1", kind: "Secret", data: { a: "ab!=" } };
    expect(refusal(() => decode(secret)).message).toEndWith("illegal base64 data at input byte 2");
  });

  test("reports a kind or version that does not match the path", () => {
    const service = { apiVersion: "v1", kind: "Service" };
    expect(refusal(() => decode(service, { type: "core/v1.Pod" })).message).toStartWith(
      'Service in version "v1" cannot be handled as a Pod',
    );
    const old = { apiVersion: "apps/v1beta1", kind: "Deployment" };
    expect(refusal(() => decode(old, { type: "apps/v1.Deployment" })).message).toBe(
      "the API version in the data (apps/v1beta1) does not match the expected API version (apps/v1)",
    );
  });

  const syntax: [text: string, message: string][] = [
    ["", "unexpected end of JSON input (<empty>)"],
    ['{"kind":', 'unexpected end of JSON input ({"kind":)'],
    ["{kind: 1}", "invalid character 'k' looking for beginning of object key string ({kind: 1})"],
    ['{"a":1,}', `invalid character '}' looking for beginning of object key string ({"a":1,})`],
    ['{"a":nul}', `invalid character '}' in literal null (expecting 'l') ({"a":nul})`],
    ['{"a":01}', `invalid character '1' after object key:value pair ({"a":01})`],
    ["[1", "unexpected end of JSON input (5b31)"],
  ];
  test.each(syntax)("reports the syntax error in %j", (text, message) => {
    expect(refusal(() => decode(text, { type: "core/v1.Pod" })).message).toBe(
      `the object provided is unrecognized (must be of type Pod): couldn't get version/kind; json parse error: ${message}`,
    );
  });

  test("reports excessive nesting", () => {
    const text = `{"apiVersion":"example.com/v1","kind":"Thing","a":${"[".repeat(jsonDepthMax * 2)}${"]".repeat(jsonDepthMax * 2)}}`;
    expect(refusal(() => decode(text)).message).toContain("exceeded max depth");
  });

  test.each([
    '{"apiVersion":"example.com/v1","kind":"Thing","spec":{"sizes":[1e400]}}',
    '{"apiVersion":"apps/v1","kind":"ControllerRevision","data":{"size":-1e400}}',
    '{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","spec":{"versions":[{"schema":{"openAPIV3Schema":{"default":1e400}}}]}}',
  ])("rejects a number that would be stored as null: %s", (text) => {
    expect(refusal(() => decode(text)).message).toContain("out of the range of float64");
  });

  test("reports an unknown content type", () => {
    expect(refusal(() => decode("", { contentType: "text/plain" })).code).toBe(415);
  });
});

describe("counting keys", () => {
  test("counts the same keys in the text and in the parsed value", async () => {
    const json = fc.jsonValue({ maxDepth: 4 });
    await fc.assert(
      fc.property(json, fc.constantFrom(undefined, 2), (value, indent) => {
        const text = JSON.stringify(value, undefined, indent);
        expect(countKeys(text)).toBe(countKeysOf(JSON.parse(text)));
        expect(scanJson(text)).toEqual({ duplicates: [], error: undefined });
      }),
      { numRuns: 500 },
    );
  });

  test("the scanner accepts the same texts as JSON.parse", async () => {
    const pieces = fc.constantFrom(
      "{",
      "}",
      "[",
      "]",
      ":",
      ",",
      '"a"',
      '"\\',
      "1",
      "-",
      "0",
      ".5",
      "e",
      "true",
      "nul",
      " ",
      "\\u00",
    );
    await fc.assert(
      fc.property(fc.array(pieces, { maxLength: 8 }), (parts) => {
        const text = parts.join("");
        let valid = true;
        try {
          JSON.parse(text);
        } catch {
          valid = false;
        }
        expect([text, scanJson(text).error === undefined]).toEqual([text, valid]);
      }),
      { numRuns: 20_000 },
    );
  });
});

test("a patch's __proto__ is an unknown field like any other", () => {
  const text = '{"__proto__":{"spec":1}}';
  const type = "core/v1.Pod";
  const { problems } = decodePatchedObject({
    object: JSON.parse(text),
    type,
    patchText: () => text,
    touched: ["__proto__"],
  });
  expect(problems).toEqual(['unknown field "__proto__"']);
});
