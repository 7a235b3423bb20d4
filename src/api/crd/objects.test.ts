/** Defaults, pruning and validation of custom objects with their schema. */
import { describe, expect, test } from "bun:test";
import { formatFieldError, type KubeObject, parseJsonPath } from "#api/index.ts";
import { applyDefaults } from "./object/apply-defaults.ts";
import { validateCustomResource, validateCustomResourceUpdate } from "./object/validate-object.ts";
import { validateValue } from "./object/validate-values.ts";
import { ValidationBudget } from "./object/validation-budget.ts";
import type { Schema } from "./schema.ts";
import { typeOfSchema } from "./type.ts";
import { VersionSchema } from "./versions.ts";

const kind = { group: "example.com", version: "v1", kind: "Thing" };
const text: Schema = { type: "string" };
const schemaOf = (spec: Schema): Schema => ({ type: "object", properties: { spec } });

const thing = (spec: unknown): KubeObject =>
  ({ apiVersion: "example.com/v1", kind: "Thing", metadata: { name: "a" }, spec }) as KubeObject;

function problems(spec: Schema, next: unknown, old?: unknown): string[] {
  const rules = { schema: schemaOf(spec), scale: undefined };
  const errors =
    old === undefined
      ? validateCustomResource(rules, thing(next))
      : validateCustomResourceUpdate(rules, thing(next), thing(old));
  return errors.map(formatFieldError);
}

describe("values", () => {
  const unchecked =
    '<nil>: Invalid value: "null": some validation rules were not checked because the object was invalid; correct the existing errors to complete validation';
  const object = (properties: Record<string, Schema>, own: Schema = {}): Schema => ({
    type: "object",
    properties,
    ...own,
  });

  test.each<[why: string, schema: Schema, value: unknown, expected: string[]]>([
    ["valid", text, "x", []],
    [
      "wrong type",
      { type: "integer" },
      "x",
      ['spec: Invalid value: "string": spec in body must be of type integer: "string"', unchecked],
    ],
    ["a whole number for a number", { type: "number" }, 1, []],
    ["null with nullable", { type: "string", nullable: true }, null, []],
    [
      "null without nullable",
      text,
      null,
      ['spec: Invalid value: "null": spec in body must be of type string: "null"', unchecked],
    ],
    ["an integer or string", { "x-kubernetes-int-or-string": true }, "50%", []],
    [
      "neither",
      { "x-kubernetes-int-or-string": true },
      true,
      ['spec: Invalid value: "boolean": spec in body must be of type integer,string: "boolean"', unchecked],
    ],
    [
      "not in the enum",
      { type: "string", enum: ["a", "b"] },
      "c",
      ['spec: Unsupported value: "c": supported values: "a", "b"', unchecked],
    ],
    [
      "too small",
      { type: "integer", minimum: 1 },
      0,
      ["spec: Invalid value: 0: spec in body should be greater than or equal to 1"],
    ],
    [
      "not below an exclusive maximum",
      { type: "number", maximum: 2, exclusiveMaximum: true },
      2,
      ["spec: Invalid value: 2: spec in body should be less than 2"],
    ],
    ["a multiple", { type: "number", multipleOf: 0.1 }, 0.3, []],
    [
      "not a multiple",
      { type: "integer", multipleOf: 5 },
      7,
      ["spec: Invalid value: 7: spec in body should be a multiple of 5"],
    ],
    [
      "too short",
      { type: "string", minLength: 2 },
      "é",
      ['spec: Invalid value: "é": spec in body should be at least 2 chars long'],
    ],
    ["too long", { type: "string", maxLength: 1 }, "ab", ["spec: Too long: may not be more than 1 bytes", unchecked]],
    [
      "no match of the pattern",
      { type: "string", pattern: "^a+$" },
      "b",
      [`spec: Invalid value: "b": spec in body should match '^a+$'`],
    ],
    [
      "an invalid date",
      { type: "string", format: "date-time" },
      "yesterday",
      ['spec: Invalid value: "yesterday": spec in body must be of type date-time: "yesterday"', unchecked],
    ],
    ["more than 32 bits", { type: "integer", format: "int32" }, 2 ** 31, [expect.stringContaining("of type int32")]],
    ["more than 64 bits", { type: "integer" }, 2 ** 63, [expect.stringContaining("must be of type int64")]],
    [
      "a time without a zone",
      { type: "string", format: "date-time" },
      "2026-01-01T00:00:00",
      [expect.stringContaining("date-time"), unchecked],
    ],
    ["an unknown format", { type: "string", format: "colour" }, "?", []],
    [
      "too many items",
      { type: "array", items: text, maxItems: 1 },
      ["a", "b"],
      ["spec: Too many: 2: must have at most 1 items", unchecked],
    ],
    ["missing", object({ a: text }, { required: ["a"] }), {}, ["spec.a: Required value", unchecked]],
    [
      "inside a list in a map",
      { type: "object", additionalProperties: { type: "array", items: { type: "integer" } } },
      { x: [1, "2"] },
      ['spec.x[1]: Invalid value: "string": spec.x[1] in body must be of type integer: "string"', unchecked],
    ],
    [
      "oneOf with two schemas",
      object({ a: text, b: text }, { oneOf: [{ required: ["a"] }, { required: ["b"] }] }),
      { a: "", b: "" },
      ['<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found 2 valid alternatives'],
    ],
    [
      "anyOf with two schemas",
      object({ a: text, b: text }, { anyOf: [{ required: ["a"] }, { required: ["b"] }] }),
      {},
      [
        '<nil>: Invalid value: "": "spec" must validate at least one schema (anyOf)',
        "spec.a: Required value",
        unchecked,
      ],
    ],
    [
      "a value excluded by `not`",
      object({ a: text }, { not: { required: ["a"] } }),
      { a: "" },
      ['<nil>: Invalid value: "": "spec" must not validate the schema (not)'],
    ],
    [
      "repeated in a set",
      { type: "array", items: text, "x-kubernetes-list-type": "set" },
      ["a", "b", "a", "a"],
      ['spec[2]: Duplicate value: "a"'],
    ],
    [
      "repeated in a map",
      {
        type: "array",
        items: object({ name: text, at: { type: "integer" } }),
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["name"],
      },
      [
        { name: "a", at: 1 },
        { name: "a", at: 2 },
      ],
      ['spec[1]: Duplicate value: {"name":"a"}'],
    ],
    [
      "an embedded object without apiVersion and kind",
      { type: "object", "x-kubernetes-embedded-resource": true, "x-kubernetes-preserve-unknown-fields": true },
      { kind: "Pod", metadata: { labels: { "no good": "" } } },
      [
        "spec.apiVersion: Required value",
        expect.stringContaining('spec.metadata.labels: Invalid value: "no good": name part must consist of') as never,
        unchecked,
      ],
    ],
  ])("validates a value: %s", (_, schema, value, expected) => expect(problems(schema, value)).toEqual(expected));

  test("a pattern cannot cause catastrophic backtracking", () => {
    expect(problems({ type: "string", pattern: "^(a+)+$" }, `${"a".repeat(5000)}!`)).toHaveLength(1);
  });

  test("all pattern matches for an object share a cost budget", () => {
    const schema: Schema = { type: "array", items: { type: "string", pattern: "^(?:a?b?){400}c$" } };
    const texts = Array.from({ length: 3000 }, () => "a".repeat(400));
    const budget = new ValidationBudget();
    expect(validateValue(schema, texts, undefined, { budget })).toHaveLength(texts.length);
    expect(budget.patterns.left).toBeLessThan(0);
  });
});

describe("CEL validation rules", () => {
  const ruled = (rules: Schema["x-kubernetes-validations"], own: Schema): Schema => ({
    ...own,
    "x-kubernetes-validations": rules!,
  });
  const range: Schema = { type: "object", properties: { min: { type: "integer" }, max: { type: "integer" } } };

  test("report their message with the field path", () => {
    const rules = [
      { rule: "self.min <= self.max" },
      {
        rule: "self.min <= self.max",
        message: "upside down",
        fieldPath: ".min",
        reason: "FieldValueForbidden" as const,
      },
      { rule: "self.min <= self.max", messageExpression: "'%d is more than %d'.format([self.min, self.max])" },
    ];
    expect(problems(ruled(rules, range), { min: 2, max: 1 })).toEqual([
      "spec: Invalid value: failed rule: self.min <= self.max",
      "spec.min: Forbidden: upside down",
      "spec: Invalid value: 2 is more than 1",
    ]);
  });

  test("with oldSelf only run if there is an old value", () => {
    const fixed = ruled([{ rule: "self == oldSelf", message: "is immutable" }], { type: "integer" });
    expect(problems(fixed, 1)).toEqual([]);
    expect(problems(fixed, 2, 1)).toEqual(["spec: Invalid value: 2: is immutable"]);
    const tags: Schema = { type: "array", items: text, "x-kubernetes-list-type": "set" };
    const open: Schema = { type: "object", properties: { tags }, "x-kubernetes-preserve-unknown-fields": true };
    const frozen = ruled([{ rule: "self == oldSelf", message: "is immutable" }], open);
    expect(problems(frozen, { tags: ["a", "b"], x: 1 }, { tags: ["b", "a"], x: 1 })).toEqual([]);
    expect(problems(frozen, { x: 2 }, { x: 1 })).toEqual(["spec: Invalid value: is immutable"]);
    const rule = "oldSelf.hasValue() || self < 5";
    const first = ruled([{ rule, optionalOldSelf: true, message: "begins low" }], { type: "integer" });
    expect(problems(first, 9)).toEqual(["spec: Invalid value: 9: begins low"]);
    expect(problems(first, 9, 1)).toEqual([]);
  });

  describe("have a limited cost", () => {
    const numbers: Schema = { type: "array", items: { type: "integer" } };
    const ones = (length: number) => Array(length).fill(1);
    // A list of n numbers costs about n × n.
    const rule = "sets.contains(self, self)";

    test("per rule", () => {
      expect(problems(ruled([{ rule }], numbers), ones(999))).toEqual([]);
      expect(problems(ruled([{ rule }, { rule: "false" }], numbers), ones(1000))).toEqual([
        `spec: Invalid value: "array": 'operation cancelled: actual cost limit exceeded': no further validation rules will be run due to call cost exceeds limit for rule: ${rule}`,
      ]);
    });

    test("in total", () => {
      expect(problems(ruled(Array(10).fill({ rule }), numbers), ones(999))).toEqual([]);
      expect(problems(ruled(Array(11).fill({ rule }), numbers), ones(999))).toEqual([
        'spec: Invalid value: "array": validation failed due to running out of cost budget, no further validation rules will be run',
      ]);
    });

    test("including their message expressions", () => {
      expect(problems(ruled([{ rule: "false", messageExpression: `string(${rule})` }], numbers), ones(1000))).toEqual([
        expect.stringContaining("call cost exceeds limit for messageExpression"),
      ]);
    });

    test("but an unchanged stored value may exceed it", () => {
      expect(problems(ruled([{ rule }], numbers), ones(1000), ones(1000))).toEqual([]);
      expect(problems(ruled([{ rule }], numbers), ones(1001), ones(1000))).toHaveLength(1);
    });
  });
});

describe("updates", () => {
  const strict: Schema = {
    type: "object",
    properties: {
      a: { type: "string", maxLength: 1 },
      b: { type: "string", "x-kubernetes-validations": [{ rule: "self != 'old'" }] },
      list: {
        type: "array",
        items: { type: "object", required: ["n"], properties: { n: text, v: { type: "integer", maximum: 1 } } },
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["n"],
      },
    },
  };

  test("ignore validation errors in unchanged values (ratcheting)", () => {
    const old = { a: "too long", b: "old", list: [{ n: "x", v: 9 }] };
    expect(problems(strict, { ...old, list: [{ n: "y" }, { n: "x", v: 9 }] }, old)).toEqual([]);
    expect(problems(strict, { a: "still too long" }, old)).toHaveLength(2);
    expect(problems(strict, { list: [{ n: "y", v: 9 }] }, old)).toHaveLength(1);
  });
});

describe("VersionSchema", () => {
  const versionSchema = (spec: Schema) => new VersionSchema(kind, () => schemaOf(spec));
  const completed = (schema: Schema, spec: unknown): unknown => {
    const object = thing(structuredClone(spec)) as KubeObject & { spec: unknown };
    versionSchema(schema).complete(object);
    return object.spec;
  };

  test("prunes unknown fields unless the schema preserves them", () => {
    const open: Schema = {
      type: "object",
      "x-kubernetes-preserve-unknown-fields": true,
      properties: { known: { type: "object", properties: { a: text } } },
    };
    const closed: Schema = {
      type: "object",
      properties: { a: text, open, anything: { "x-kubernetes-preserve-unknown-fields": true } },
    };
    const value = { a: "x", b: 1, open: { c: 2, known: { a: "y", d: 3 } }, anything: [{ e: { f: 4 } }] };
    expect(completed(closed, value)).toEqual({
      a: "x",
      open: { c: 2, known: { a: "y" } },
      anything: [{ e: { f: 4 } }],
    });
  });

  test("decodes the metadata of embedded objects", () => {
    const template: Schema = {
      type: "object",
      "x-kubernetes-embedded-resource": true,
      properties: { spec: { type: "object", properties: { a: text } } },
    };
    const value = { apiVersion: "v1", kind: "Pod", metadata: { name: "n", colour: "red" }, spec: { a: "x", b: "y" } };
    expect(completed(template, value)).toEqual({ ...value, metadata: { name: "n" }, spec: { a: "x" } });
  });

  test("applies defaults to missing fields and disallowed nulls", () => {
    const schema: Schema = {
      type: "object",
      properties: {
        a: { type: "integer", default: 1 },
        b: { type: "integer", nullable: true, default: 2 },
        c: { type: "object", default: {}, properties: { d: { type: "string", default: "deep" } } },
        e: { type: "array", items: { type: "object", properties: { f: { type: "integer", default: 3 } } } },
        g: text,
      },
    };
    const value: Record<string, unknown> = { a: null, b: null, e: [{}, { f: 4 }], g: null };
    applyDefaults(value, schema);
    expect(value).toEqual({ a: 1, b: null, c: { d: "deep" }, e: [{ f: 3 }, { f: 4 }] });
    expect(schema.properties!["c"]!.default).toEqual({});
  });

  test("preserves the merge semantics of lists and maps", () => {
    const list = { type: "array", items: text, "x-kubernetes-list-type": "set" };
    const type = typeOfSchema(kind, schemaOf({ type: "object", properties: { list } }));
    const spec = type.field("spec")!.type;
    expect(spec.kind === "struct" && spec.field("list")).toMatchObject({ listType: "set", type: { kind: "list" } });
    expect(type.field("metadata")!.type.name).toBe("meta/v1.ObjectMeta");
  });
});

describe("JSONPath", () => {
  const object = {
    metadata: { annotations: { "example.com/owner": "me" } },
    status: {
      conditions: [
        { type: "Ready", status: "True" },
        { type: "Synced", status: "False" },
      ],
      ports: [80, 443],
    },
  };
  test.each<[string, unknown[]]>([
    [".status.ports[0]", [80]],
    [".status.ports[-1:]", [443]],
    [".status.ports[*]", [80, 443]],
    ['.status.conditions[?(@.type=="Synced")].status', ["False"]],
    [".status.conditions[?(@.type=='None')].status", []],
    ["..type", ["Ready", "Synced"]],
    [String.raw`.metadata.annotations.example\.com/owner`, ["me"]],
    [".metadata.annotations['example.com/owner']", ["me"]],
    [".nothing.here", []],
  ])("evaluates %s", (path, expected) => expect(parseJsonPath(path)!(object)).toEqual(expected));

  test("rejects invalid paths", () => {
    for (const wrong of [".a[", ".a[?(@.b ~ 1)]", ".a b"]) expect(parseJsonPath(wrong)).toBeUndefined();
  });
});
