import { describe, expect, test } from "bun:test";
import { formatFieldError } from "#api/index.ts";
import type { Draft } from "#api/meta/object.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import type { Schema } from "../schema.ts";
import { validateCrd } from "./validate-definition.ts";

function definition(patterns: readonly string[]): Draft<CustomResourceDefinition> {
  const fields = patterns.map((pattern, index) => [`f${index}`, { type: "string", pattern }] as const);
  return definitionOf({ type: "object", properties: Object.fromEntries(fields) });
}

function definitionOf(openAPIV3Schema: Schema): Draft<CustomResourceDefinition> {
  return {
    metadata: { name: "things.example.com" },
    spec: {
      group: "example.com",
      scope: "Namespaced",
      names: { plural: "things", singular: "thing", kind: "Thing", listKind: "ThingList" },
      versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema } }],
    },
    status: { storedVersions: ["v1"] },
  };
}

test("limits the total size of all patterns", () => {
  const usual = Array.from({ length: 1000 }, (_, index) => `^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?${index}$`);
  const large = Array.from({ length: 1000 }, (_, index) => `(?:[a-z]{900})${index}`);
  const errors = (patterns: readonly string[]) => validateCrd(definition(patterns)).map(formatFieldError);
  expect(errors(usual)).toEqual([]);
  expect(errors(large)).toEqual(["spec.versions: Forbidden: the patterns in the schemas are too large"]);
});

describe("the estimated CEL cost", () => {
  const root = "spec.validation.openAPIV3Schema";
  const withSpec = (spec: Schema) => definitionOf({ type: "object", properties: { spec } });
  const errors = (...definitions: Parameters<typeof validateCrd>) =>
    validateCrd(...definitions).map((error) => formatFieldError(error).replace(/ \(try .*/, ""));
  /** Each rule costs 1,000 for an item. */
  const list = (limits: Schema, rules = 1): Schema => ({
    type: "array",
    items: {
      type: "string",
      maxLength: 2497,
      "x-kubernetes-validations": Array(rules).fill({ rule: "self.contains('a')" }),
    },
    ...limits,
  });
  const ruleAt = (index: number) => `${root}.properties[spec].items.x-kubernetes-validations[${index}].rule`;

  test("of a rule is multiplied by the maximum size of its enclosing lists", () => {
    const exceeds = `${ruleAt(0)}: Forbidden: estimated rule cost exceeds budget by factor of`;
    expect(errors(withSpec(list({ maxItems: 10_000 })))).toEqual([]);
    expect(errors(withSpec(list({ maxItems: 10_001 })))).toEqual([`${exceeds} 1.000100x`]);
    expect(errors(withSpec(list({})))[0]).toBe(`${exceeds} more than 100x`);
  });

  test("of all rules is limited, and the four most expensive are reported", () => {
    expect(errors(withSpec(list({ maxItems: 10_000 }, 10)))).toEqual([]);
    expect(errors(withSpec(list({ maxItems: 10_000 }, 20)))).toEqual([
      ...[0, 1, 2, 3].map((index) => expect.stringContaining(`${ruleAt(index)}: Forbidden: contributed to`)),
      `${root}: Forbidden: x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema exceeds budget by factor of 2.0x`,
    ]);
  });

  test("of a messageExpression is limited", () => {
    const rules = [{ rule: "self < 5", messageExpression: "'is ' + string(self)" }];
    const [first] = errors(withSpec({ type: "integer", "x-kubernetes-validations": rules }));
    expect(first).toContain("[0].messageExpression: Forbidden: estimated messageExpression cost exceeds budget");
  });

  test("uses the maximum length of object names", () => {
    const rules = [{ rule: "self.metadata.name.contains(self.metadata.generateName)" }];
    expect(errors(definitionOf({ type: "object", "x-kubernetes-validations": rules }))).toEqual([]);
  });

  test("is not checked while a stored schema is unchanged", () => {
    expect(errors(withSpec(list({})), withSpec(list({})))).toEqual([]);
    expect(errors(withSpec(list({ minItems: 1 })), withSpec(list({})))).not.toEqual([]);
  });
});
