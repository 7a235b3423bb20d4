/** Rules for all kinds. */
import { describe, expect, test } from "bun:test";
import { findResource, resources, selectableFieldNames, typeOfKind } from "#api/index.ts";
import type { KubeObject } from "#api/index.ts";
import { resolveStructType } from "#api/schema/index.ts";
import { nowMs } from "./harness.ts";

const empty = (): KubeObject => ({ metadata: {} });

describe.each(resources.map((each) => [`${each.plural}.${each.version}.${each.group || "core"}`, each] as const))(
  "%s",
  (_, resource) => {
    test("is found by its resource name", () => {
      expect(findResource(resource)).toBe(resource);
    });

    test("has a type in the type data", () => {
      expect(typeOfKind(resource)).toBe(resolveStructType(resource.type));
    });

    test("defaulting is idempotent, even for a minimal object", () => {
      const object = empty();
      resource.defaults?.(object);
      const once = structuredClone(object);
      resource.defaults?.(object);
      expect(object).toEqual(once);
    });

    test("validation, columns and field selectors accept an empty object", () => {
      const object = empty();
      resource.validate?.(object);
      resource.validateCreate?.(object);
      resource.validateUpdate?.(object, empty());
      resource.validateStatusUpdate?.(object, empty());
      for (const column of resource.columns) expect(column.value(object, nowMs)).toBeDefined();
      for (const value of Object.values(resource.selectableFields?.(object) ?? {})) expect(value).toBeString();
    });

    test("prints the name in the first column, or in the last for Events", () => {
      const names = resource.columns.map((column) => column.name);
      expect(resource.kind === "Event" ? names.at(-1) : names[0]).toBe("Name");
      expect(new Set(names).size).toBe(names.length);
      for (const { description } of resource.columns) expect(description).not.toBe("");
    });

    test("ordinary writes ignore the status if there is a status subresource", () => {
      if (!resource.subresources.some((each) => each.name === "status")) return;
      const old = { metadata: {}, status: { phase: "Old" } } as KubeObject;
      const next = { metadata: {}, status: { phase: "New" } } as KubeObject;
      resource.prepareForUpdate?.(next, old, { nowMs, username: "", groups: [] });
      expect(next).toMatchObject({ status: { phase: "Old" } });
    });
  },
);

test("names, verbs and subresources of all kinds", () => {
  const table = resources.map((each) => ({
    name: [each.plural, each.singular, ...each.shortNames].join(" "),
    group: each.group,
    namespaced: each.namespaced,
    categories: each.categories.join(),
    verbs: each.verbs.join(),
    subresources: each.subresources.map((sub) => `${sub.name}(${sub.kind}: ${sub.verbs.join()})`).join(" "),
    fields: [...selectableFieldNames(each)].join(),
    columns: each.columns.map((column) => (column.priority === 1 ? `[${column.name}]` : column.name)).join(" "),
  }));
  expect(table).toMatchSnapshot();
});
