/** Validation of the schemas in a CustomResourceDefinition. */
import { describe, expect, test } from "bun:test";
import { formatFieldError } from "#api/index.ts";
import type { Schema } from "../schema.ts";
import { validateSchema } from "./validate-version.ts";

/** Returns the validation errors for a CRD with this `spec` schema. */
function problems(spec: Schema, root: Schema = {}): string[] {
  const schema = { openAPIV3Schema: { type: "object", properties: { spec }, ...root } };
  return validateSchema({ name: "v1", served: true, storage: true, schema }, "s").map(formatFieldError);
}

const text: Schema = { type: "string" };
const at = "s.properties[spec]";

describe("structural schemas", () => {
  test.each<[why: string, spec: Schema, expected: string[]]>([
    ["a simple schema", { type: "object", properties: { a: text } }, []],
    ["no type", {}, [`${at}.type: Required value: must not be empty for specified object fields`]],
    ["no items", { type: "array" }, [`${at}.items: Required value: must be specified`]],
    [
      "items without a type",
      { type: "array", items: {} },
      [`${at}.items.type: Required value: must not be empty for specified array items`],
    ],
    [
      "a type inside anyOf",
      { type: "string", anyOf: [{ type: "string" }] },
      [`${at}.anyOf[0].type: Forbidden: must be empty to be structural`],
    ],
    [
      "a field that is only in anyOf, below the root",
      { type: "object", properties: { a: text }, anyOf: [{ required: ["b"], properties: { b: { minLength: 1 } } }] },
      [],
    ],
    ["an integer or a string", { "x-kubernetes-int-or-string": true }, []],
    [
      "an integer or a string, also with anyOf",
      { "x-kubernetes-int-or-string": true, anyOf: [{ type: "integer" }, { type: "string" }] },
      [],
    ],
    [
      "an integer or a string that may be anything",
      { "x-kubernetes-int-or-string": true, "x-kubernetes-preserve-unknown-fields": true },
      [
        `${at}.x-kubernetes-preserve-unknown-fields: Invalid value: true: must be false if x-kubernetes-int-or-string is true`,
      ],
    ],
    ["anything", { "x-kubernetes-preserve-unknown-fields": true }, []],
    [
      "an object without fields",
      { type: "object", "x-kubernetes-embedded-resource": true },
      [
        `${at}.properties: Required value: must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields`,
      ],
    ],
    [
      "an invalid pattern",
      { type: "string", pattern: "a(b" },
      [
        `${at}.pattern: Invalid value: "a(b": must be a valid regular expression, but isn't: error parsing regexp: missing closing ): \`a(b\``,
      ],
    ],
  ])("validates %s", (_, spec, expected) => expect(problems(spec)).toEqual(expected));

  test("a field used in a root-level anyOf must also be declared in properties", () => {
    const root = { anyOf: [{ properties: { other: { minLength: 1 } } }] };
    expect(problems(text, root)).toEqual([
      "s.properties[other]: Required value: because it is defined in s.anyOf[0].properties[other]",
    ]);
  });

  test("a metadata schema can restrict only name and generateName", () => {
    const metadata = (own: Schema) => problems(text, { properties: { metadata: own } });
    expect(metadata({ type: "object", properties: { name: { type: "string", maxLength: 9 } } })).toEqual([]);
    expect(metadata({ type: "object", properties: { labels: { type: "object" } } })).toEqual([
      "s.properties[metadata]: Forbidden: must not specify anything other than name and generateName, but metadata is implicitly specified",
    ]);
  });
});

describe("schema keywords", () => {
  const item = (own: Schema): Schema => ({ type: "object", properties: { name: text }, ...own });
  test.each<[why: string, spec: Schema, expected: string[]]>([
    ["an unknown type", { type: "text" }, [/Unsupported value: "text": supported values: "array", "boolean"/.source]],
    ["unique items", { type: "array", items: text, uniqueItems: true }, ["runtime complexity becomes quadratic"]],
    ["definitions", { type: "string", definitions: {} }, ["definitions is not supported"]],
    [
      "properties together with additionalProperties",
      { type: "object", properties: { a: text }, additionalProperties: text },
      ["additionalProperties and properties are mutual exclusive"],
    ],
    ["a map type of a list", { type: "array", items: text, "x-kubernetes-map-type": "atomic" }, ["must be object if"]],
    [
      "an unknown list type",
      { type: "array", items: text, "x-kubernetes-list-type": "bag" },
      ['"atomic", "set", "map"'],
    ],
    [
      "a set of objects",
      { type: "array", items: item({}), "x-kubernetes-list-type": "set" },
      ["must be atomic as item of a list with x-kubernetes-list-type=set"],
    ],
    [
      "a map without keys",
      { type: "array", items: item({}), "x-kubernetes-list-type": "map" },
      ["must not be empty if x-kubernetes-list-type is map"],
    ],
    [
      "a map with an optional key",
      { type: "array", items: item({}), "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"] },
      ["so it must have a default or be a required property"],
    ],
    [
      "a map with its key",
      {
        type: "array",
        items: item({ required: ["name"] }),
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["name"],
      },
      [],
    ],
  ])("validates %s", (_, spec, expected) => {
    const found = problems(spec);
    expect(found).toHaveLength(expected.length);
    for (const [index, part] of expected.entries()) expect(found[index]).toContain(part);
  });

  test("a default must be valid for its schema", () => {
    expect(problems({ type: "integer", default: 3 })).toEqual([]);
    expect(problems({ type: "integer", maximum: 2, default: 3 })).toEqual([
      `${at}.default: Invalid value: 3: ${at}.default in body should be less than or equal to 2`,
    ]);
    expect(problems({ type: "object", properties: { a: text }, default: { b: 1 } })).toEqual([
      `${at}.default: Invalid value: {"b":1}: must not have unknown fields`,
    ]);
  });
});

describe("CEL validation rules", () => {
  const ruled = (rule: object, own: Schema = { type: "integer" }): string[] =>
    problems({ ...own, "x-kubernetes-validations": [{ rule: "true", ...rule }] });
  const path = `${at}.x-kubernetes-validations[0]`;

  test("are compiled with the types of the schema", () => {
    expect(ruled({ rule: "self > 3 && oldSelf < self" })).toEqual([]);
    expect(ruled({ rule: "self.foo" })[0]).toStartWith(`${path}.rule: Invalid value: `);
    expect(ruled({ rule: "self.foo" })[0]).toContain("compilation failed: ERROR: <input>:1:5");
    expect(ruled({ rule: "self + 1" })[0]).toContain("cel expression must evaluate to a bool");
    expect(ruled({ messageExpression: "1" })[0]).toContain("messageExpression must evaluate to a string");
  });

  test("must have a message without line breaks", () => {
    expect(ruled({ rule: " " })).toEqual([`${path}.rule: Required value: rule is not specified`]);
    expect(ruled({ rule: "true\n&& true" })).toEqual([
      `${path}.message: Required value: message must be specified if rule contains line breaks`,
    ]);
    expect(ruled({ reason: "Bad" })[0]).toContain(`${path}.reason: Unsupported value: "Bad"`);
    expect(ruled({ fieldPath: ".nowhere" })).toEqual([
      `${path}.fieldPath: Invalid value: ".nowhere": fieldPath must be a valid path`,
    ]);
  });

  test("can use oldSelf only on correlatable fields", () => {
    const items: Schema = { type: "integer", "x-kubernetes-validations": [{ rule: "self >= oldSelf" }] };
    expect(problems({ type: "array", items })).toEqual([
      `${at}.items.x-kubernetes-validations[0].rule: Invalid value: "self >= oldSelf": oldSelf cannot be used on the uncorrelatable portion of the schema within ${at}`,
    ]);
    expect(ruled({ optionalOldSelf: true })).toEqual([
      `${path}.optionalOldSelf: Invalid value: true: may not be set if oldSelf is not used in rule`,
    ]);
  });
});
