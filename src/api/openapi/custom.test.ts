import { expect, test } from "bun:test";
import type { JSONSchemaProps } from "../types/apiextensions.v1.ts";
import { customResourceOpenApiSchema } from "./custom.ts";
import type { OpenApiDialect } from "./dialect.ts";

function publish(list: JSONSchemaProps, hasAllKeywords: boolean): unknown {
  const common = { typeMeta: {}, metadata: () => ({}) };
  const schema = customResourceOpenApiSchema(
    { type: "object", properties: { list } },
    { hasAllKeywords } as OpenApiDialect,
    common,
  );
  return (schema["properties"] as Record<string, unknown>)["list"];
}

test("OpenAPI v2 has no array without items, which would make the whole document unreadable for kubectl", () => {
  const list = { type: "array", items: { type: "string" } };
  const preserving = { "x-kubernetes-preserve-unknown-fields": true };
  expect(publish({ ...list, ...preserving }, false)).toEqual(preserving);
  expect(publish({ ...list, ...preserving }, true)).toEqual({ ...list, ...preserving });
  expect(publish(list, false)).toEqual(list);
});

const text = { type: "string" };
const open = { "x-kubernetes-preserve-unknown-fields": true };

test.each<[string, JSONSchemaProps, object]>([
  ["defaults", { ...text, default: "a", example: "b" }, { ...text, example: "b" }],
  ["the type of an object with unknown fields", { type: "object", ...open }, open],
  [
    "the required marker of a nullable field",
    { required: ["a", "b"], properties: { a: { ...text, nullable: true }, b: text } },
    { required: ["b"], properties: { a: {}, b: text } },
  ],
  [
    "the required marker of a map with nullable values",
    { required: ["a"], additionalProperties: { nullable: true } },
    { additionalProperties: {} },
  ],
])("only OpenAPI v2 omits %s", (_, schema, expected) => {
  expect(publish(schema, false)).toEqual(expected);
  expect(publish(schema, true)).toEqual(schema);
});

test("the int-or-string alternatives appear once, alongside the schema's own", () => {
  const own = { "x-kubernetes-int-or-string": true, anyOf: [{ minimum: 1 }] };
  const unfolded = { ...own, allOf: [{ anyOf: [{ type: "integer" }, text] }] };
  expect(publish(own, true)).toEqual(unfolded);
  expect(publish(unfolded, true)).toEqual(unfolded);
});
