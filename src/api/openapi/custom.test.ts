import { expect, test } from "bun:test";
import type { JSONSchemaProps } from "../types/apiextensions.v1.ts";
import { customSchema } from "./custom.ts";
import type { Dialect } from "./dialect.ts";

function publish(list: JSONSchemaProps, hasAllKeywords: boolean): unknown {
  const common = { typeMeta: {}, metadata: () => ({}) };
  const schema = customSchema({ type: "object", properties: { list } }, { hasAllKeywords } as Dialect, common);
  return (schema["properties"] as Record<string, unknown>)["list"];
}

test("version 2 has no array without items, which would make the whole document unreadable for kubectl", () => {
  const list = { type: "array", items: { type: "string" } };
  const preserving = { "x-kubernetes-preserve-unknown-fields": true };
  expect(publish({ ...list, ...preserving }, false)).toEqual(preserving);
  expect(publish({ ...list, ...preserving }, true)).toEqual({ ...list, ...preserving });
  expect(publish(list, false)).toEqual(list);
});
