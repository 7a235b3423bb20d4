/**
 * `semanticallyEqual` has lists of field names where zero or empty equals a missing field. Compares them with the type data.
 */
import { expect, test } from "bun:test";
import { resources } from "#api/index.ts";
import { scalarPointerFields, mapFields, plainStructFields, semanticallyEqual } from "#api/meta/equality.ts";
import { resolveStructType } from "#api/schema/index.ts";
import type { Field, Type } from "#api/schema/index.ts";

const fields = collectFields();

/** A pointer in some structs but not in most. Removing `readOnly: false` counts as no change. */
const mostlyPlain = ["minCount", "readOnly"];

test("false and 0 differ from a missing field only if upstream has a pointer", () => {
  const isNumberOrBool = ({ type }: Field): boolean =>
    type.kind === "scalar" && ["bool", "int32", "int64", "intOrString"].includes(type.scalar);
  const pointers = fields.filter((field) => field.pointer && isNumberOrBool(field)).map((field) => field.name);
  const missing = pointers.filter((name) => !scalarPointerFields.has(name) && !mostlyPlain.includes(name));
  expect([...new Set(missing)]).toEqual([]);
  const never = [...scalarPointerFields].filter(
    (name) => !fields.some((field) => field.pointer && field.name === name),
  );
  expect(never).toEqual([]);
});

test("for maps, empty equals missing", () => {
  const structs = new Set(fields.filter(({ type }) => type.kind === "struct").map((field) => field.name));
  const maps = new Set(fields.filter(({ type }) => type.kind === "map").map((field) => field.name));
  expect([...maps].filter((name) => !mapFields.has(name) && !structs.has(name))).toEqual([]);
  expect([...mapFields].filter((name) => !maps.has(name))).toEqual([]);
});

test("for structs, empty equals missing only if no struct of that name is a pointer", () => {
  const structs = fields.filter(({ type }) => type.kind === "struct");
  const pointers = new Set(structs.filter(({ pointer }) => pointer).map(({ name }) => name));
  expect(plainStructFields).toEqual(new Set(structs.map(({ name }) => name).filter((name) => !pointers.has(name))));
});

test("fields that a Go client adds in a round trip do not count as a change", () => {
  expect(semanticallyEqual({}, { metadata: { creationTimestamp: null }, spec: { devices: {} } })).toBe(true);
  expect(semanticallyEqual({}, { spec: { replicas: 0 } })).toBe(false);
  expect(semanticallyEqual({}, { spec: { emptyDir: {} } })).toBe(false);
  expect(semanticallyEqual({ counters: {} }, { counters: { spec: {} } })).toBe(false);
});

/** Returns every field of every served kind. */
function collectFields(): Field[] {
  const found: Field[] = [];
  const seen = new Set<Type>();
  const visit = (type: Type): void => {
    if (seen.has(type)) return;
    seen.add(type);
    if (type.kind === "list") visit(type.element);
    else if (type.kind === "map") visit(type.value);
    else if (type.kind === "either") visit(type.object);
    else if (type.kind === "struct") {
      for (const field of type.fields.values()) {
        found.push(field);
        visit(field.type);
      }
    }
  };
  for (const resource of resources) visit(resolveStructType(resource.type));
  return found;
}
