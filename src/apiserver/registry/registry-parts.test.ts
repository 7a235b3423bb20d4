/** The small pure parts of the registry. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { decodeContinue, encodeContinue } from "../handlers/read/continue-token.ts";
import { binaryString, objectKey, prefixEnd, decodeBinaryString } from "./keys.ts";
import { decodeStoredObject, encodeStoredObject, spliceResourceVersion, resourceVersionOffset } from "./stored.ts";

describe("storage keys", () => {
  test("have one code unit per byte, and can be decoded", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "grapheme" }), (text) => {
        const binary = binaryString(text);
        expect(decodeBinaryString(binary)).toBe(text);
        expect([...binary].every((unit) => unit.charCodeAt(0) < 256)).toBe(true);
      }),
    );
  });

  test("in the same namespace sort together", () => {
    const prefix = "/registry/pods/";
    const key = (namespace: string) => objectKey(prefix, { namespace, name: "x" });
    const end = prefixEnd(`${prefix}a/`);
    expect([key("a") < end, key("a-b") < `${prefix}a/`, key("ab") >= end]).toEqual([true, true, true]);
  });
});

describe("storage encoding", () => {
  const object = {
    kind: "ConfigMap",
    apiVersion: "v1",
    data: { ключ: "värde" },
    metadata: { resourceVersion: "7", name: "a" },
  };

  test("has no resourceVersion; decoding adds it", () => {
    const value = encodeStoredObject(object);
    expect(new TextDecoder().decode(value)).not.toContain("resourceVersion");
    expect(decodeStoredObject({ value, revision: 42 })).toEqual({
      ...object,
      metadata: { ...object.metadata, resourceVersion: "42" },
    });
  });

  test("splicing in the resourceVersion gives the same result as decoding", () => {
    const stored = { value: encodeStoredObject(object), revision: 42 };
    const offset = resourceVersionOffset({ group: "", version: "v1", kind: "ConfigMap" });
    const text = spliceResourceVersion(stored, offset)
      .map((piece) => new TextDecoder().decode(piece))
      .join("");
    expect(JSON.parse(text)).toEqual(decodeStoredObject(stored));
  });
});

test("continue tokens round-trip for any key", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 2 ** 52 }), fc.string({ unit: "grapheme" }), (revision, text) => {
      const position = { revision, start: `${binaryString(text)}\0` };
      expect(decodeContinue(encodeContinue(position))).toEqual(position);
    }),
  );
});
