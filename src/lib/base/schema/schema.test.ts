import { expect, test } from "bun:test";
import * as v from "valibot";
import { decodeJson, decodeVersionedJson, dictionary, tryDecodeJson } from "./index.ts";

const schema = v.object({
  name: v.string(),
  ports: dictionary(v.number()),
  peer: v.optional(v.object({ id: v.number() })),
});

test("unknown fields are accepted and round-trip unchanged", () => {
  const text = '{"later":[1],"ports":{"api":6443},"name":"m1"}';
  expect(JSON.stringify(decodeJson(schema, text, "a.json"))).toBe(text);
});

test.each([
  ['{"name":"secret', "it is not JSON"],
  ["null", "its content is not of type Object"],
  ['{"ports":{}}', "name is missing"],
  ['{"name":"m1","ports":{},"peer":{"id":"secret"}}', "peer.id is not of type number"],
  ['{"name":"m1","ports":{"constructor":"secret"}}', "ports has an invalid value"],
])("the error for %s names the file and the field, but no value", (text, problem) => {
  expect(() => decodeJson(schema, text, "a.json")).toThrow(new Error(`a.json is invalid: ${problem}`));
  expect(tryDecodeJson(schema, text)).toBeUndefined();
});

test("data in another format version is not reported as corrupt", () => {
  expect(() => decodeVersionedJson("clusterRecord", schema, '{"format":99}', "a.json")).toThrow("a newer version");
});
