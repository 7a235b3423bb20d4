import { expect, test } from "bun:test";
import { formatFieldError } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { validateDefinition } from "./validate-definition.ts";

function definition(patterns: readonly string[]): CustomResourceDefinition {
  const fields = patterns.map((pattern, index) => [`f${index}`, { type: "string", pattern }] as const);
  const openAPIV3Schema = { type: "object", properties: Object.fromEntries(fields) };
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
  const errors = (patterns: readonly string[]) => validateDefinition(definition(patterns)).map(formatFieldError);
  expect(errors(usual)).toEqual([]);
  expect(errors(large)).toEqual(["spec.versions: Forbidden: the patterns in the schemas are too large"]);
});
