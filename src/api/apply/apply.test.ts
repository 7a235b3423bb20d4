import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { KubeObject } from "../meta/object.ts";
import { type Field, StructType, type Type, resolveStructType } from "../schema/index.ts";
import { applyConfiguration, type ApplyVersions, runWithConversions, mergeConfiguration } from "./index.ts";

const kind = { group: "", version: "v1", kind: "Pod" };

function versionsOf(type: StructType): ApplyVersions {
  const requested = { apiVersion: "v1", type, reset: {} };
  return { requested, find: (apiVersion) => (apiVersion === "v1" ? requested : undefined) };
}

interface Options {
  readonly by?: string;
  readonly force?: boolean;
  readonly type?: StructType;
}

/** An apply request with `fields` for the object `live`. */
function applied(live: KubeObject, fields: object, options: Options = {}): KubeObject {
  const { by = "a", force = true, type = resolveStructType("core/v1.Pod") } = options;
  const decision = applyConfiguration({
    live,
    configuration: { apiVersion: "v1", kind: "Pod", ...fields },
    kind,
    versions: versionsOf(type),
    by: { manager: by, operation: "Apply", apiVersion: "v1", subresource: "" },
    time: "2026-01-01T00:00:00Z",
    force,
  });
  return runWithConversions(decision, ({ object }) => object) as KubeObject;
}

const nothing: KubeObject = { apiVersion: "v1", kind: "Pod", metadata: {} };

/**
 * All kinds of fields: scalars, maps, sets, lists with keys (also nested), atomic lists and structs.
 */
const name = fc.constantFrom("a", "b", "c");
const some = <T>(value: fc.Arbitrary<T>, key: (each: T) => unknown = (each) => each) =>
  fc.uniqueArray(value, { minLength: 1, maxLength: 3, selector: key });
const optional = { requiredKeys: ["name"] as ["name"] };
const container = fc.record(
  {
    name,
    image: name,
    command: some(name),
    env: some(fc.record({ name, value: name }), (each) => each.name),
    resources: fc.record({ limits: fc.dictionary(fc.constantFrom("cpu", "memory"), fc.constant("1"), { minKeys: 1 }) }),
  },
  optional,
);
const configurations = fc.record({
  metadata: fc.record(
    { labels: fc.dictionary(name, name, { minKeys: 1 }), finalizers: some(name) },
    { requiredKeys: [] },
  ),
  spec: fc.record(
    {
      nodeName: name,
      containers: some(container, (each) => each.name),
      tolerations: some(fc.record({ key: name })),
    },
    { requiredKeys: ["containers"] },
  ),
});

describe("server-side apply of random configurations", () => {
  test("is idempotent", async () => {
    await fc.assert(
      fc.property(configurations, configurations, (others, mine) => {
        const once = applied(applied(nothing, others, { by: "b" }), mine);
        expect(applied(once, mine, { force: false })).toEqual(once);
      }),
    );
  });

  test("removes a field when its only field manager omits it", async () => {
    await fc.assert(
      fc.property(configurations, configurations, (before, after) => {
        expect(applied(applied(nothing, before), after)).toEqual(applied(nothing, after));
      }),
    );
  });

  test("keeps a co-owned field until both field managers omit it", async () => {
    await fc.assert(
      fc.property(configurations, configurations, (mine, others) => {
        const both = applied(applied(nothing, mine), others, { by: "b" });
        const {
          metadata: { managedFields: _, ...metadata },
          ...left
        } = applied(both, { metadata: {} });
        expect({ ...left, metadata }).toEqual({ ...nothing, ...others });
      }),
    );
  });
});

const podType = resolveStructType("core/v1.Pod");

test("merging without field ownership removes nothing", () => {
  const live = { metadata: { labels: { a: "1" } }, spec: { containers: [{ name: "x", image: "1" }] } };
  const change = { metadata: { labels: { b: "1" } }, spec: { containers: [{ name: "y" }, { name: "x", tty: true }] } };
  expect(mergeConfiguration(live, change, podType)).toEqual({
    metadata: { labels: { a: "1", b: "1" } },
    spec: { containers: [{ name: "y" }, { name: "x", image: "1", tty: true }] },
  });
});

describe("custom resources", () => {
  const text: Type = { kind: "scalar", scalar: "string", name: "string", values: undefined };
  const any: Type = { ...text, scalar: "any" };
  const fieldOf = (key: string, type: Type, more: Partial<Field> = {}): Field => ({
    ...resolveStructType("core/v1.PodSpec").field("hostname")!,
    name: key,
    type,
    pointer: true,
    ...more,
  });
  const structOf = (fields: readonly Field[], rest?: Type) =>
    new StructType({ name: "x", members: () => fields, isCustom: true, ...(rest ? { rest } : {}) });
  const item = structOf([fieldOf("name", text), fieldOf("size", text)]);
  const items: Type = { kind: "list", name: "[]x", element: item, wrapped: false };
  const typeWith = (listType: Field["listType"]) =>
    structOf([
      ...["apiVersion", "kind"].map((key) => fieldOf(key, text)),
      fieldOf("metadata", resolveStructType("meta/v1.ObjectMeta")),
      fieldOf("items", items, { listType, mapKeys: listType === "map" ? ["name"] : [] }),
      fieldOf("free", any),
    ]);
  const fieldsOf = (object: KubeObject) => object.metadata.managedFields!.map(({ fieldsV1 }) => fieldsV1);

  test("without a schema, maps merge by key and lists are atomic", () => {
    const type = typeWith("map");
    const first = applied(nothing, { free: { a: { b: 1 }, list: [1, 2] } }, { type });
    const both = applied(first, { free: { a: { c: 1 } } }, { type, by: "b", force: false });
    expect(both).toMatchObject({ free: { a: { b: 1, c: 1 }, list: [1, 2] } });
    expect(() => applied(both, { free: { list: [1] } }, { type, by: "b", force: false })).toThrow(
      'Apply failed with 1 conflict: conflict with "a": .free.list',
    );
  });

  test("keeps elements that were added before the list had keys", () => {
    const live = { ...nothing, items: [{ size: "1" }, { name: "x", size: "1" }] };
    const after = applied(live, { items: [{ name: "y" }, { name: "x", size: "2" }] }, { type: typeWith("map") });
    expect(after).toMatchObject({ items: [{ size: "1" }, { name: "y" }, { name: "x", size: "2" }] });
  });

  test("element ownership becomes list ownership when a list becomes atomic", () => {
    const before = applied(nothing, { items: [{ name: "x", size: "1" }] }, { type: typeWith("map") });
    expect(fieldsOf(before)).toEqual([{ "f:items": { 'k:{"name":"x"}': { ".": {}, "f:name": {}, "f:size": {} } } }]);
    const type = typeWith("atomic");
    const after = applied(before, { metadata: { labels: { b: "1" } } }, { type, by: "b" });
    expect(fieldsOf(after)).toEqual([{ "f:items": {} }, { "f:metadata": { "f:labels": { "f:b": {} } } }]);
  });
});
