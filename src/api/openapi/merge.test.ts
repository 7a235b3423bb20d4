import { expect, test } from "bun:test";
import { findResource } from "../kinds/find-resource.ts";
import { buildOpenApiV2, mergeOpenApiV2 } from "./index.ts";

const own = buildOpenApiV2([findResource({ group: "", version: "v1", plural: "configmaps" })!]);
const json = (document: { json(): Uint8Array }) => JSON.parse(new TextDecoder().decode(document.json()));
const path = "/apis/example.com/v1";

function merged(document: unknown) {
  return json(mergeOpenApiV2(own, [{ path, text: JSON.stringify(document) }]));
}

test("merges only the group version's paths and the definitions that they reference", () => {
  const get = { responses: { 200: { description: "OK", schema: { $ref: "#/definitions/A" } } } };
  const definitions = {
    A: { properties: { b: { $ref: "#/definitions/B" } } },
    B: { type: "object" },
    C: { type: "object" },
  };
  const { paths, definitions: all } = merged({
    paths: { [`${path}/as`]: { get }, "/apis/other/v1/as": { get } },
    definitions,
  });
  const before = json(own);
  expect(Object.keys(paths).filter((each) => !(each in before.paths))).toEqual([`${path}/as`]);
  expect(Object.keys(all).filter((each) => !(each in before.definitions))).toEqual(["A", "B"]);
});

test("ignores invalid documents", () => {
  const item = { [`${path}/x`]: null };
  const method = { [path]: { get: { unheard: 1 } } };
  for (const document of [null, [], "text", { paths: 5 }, { paths: item }, { paths: method }]) {
    expect(merged(document)).toEqual(json(own));
  }
});
