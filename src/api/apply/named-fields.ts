/** `set`, and in addition every struct field that has members below it (upstream: EnsureNamedFieldsAreMembers). */
import type { StructType } from "../schema/index.ts";
import type { PathElement } from "./path-element.ts";
import { fieldSetEntry, type FieldSet, hasMember } from "./field-set.ts";
import { type Shape, shapeOfMember, shapeOfType } from "./shape.ts";

export const withNamedFields = (set: FieldSet, type: StructType): FieldSet => named(set, shapeOfType(type));

function named(set: FieldSet, shape: Shape): FieldSet {
  if (shape.kind === "atomic") return set;
  const result: Record<PathElement, FieldSet> = {};
  for (const element in set) {
    if (element === ".") continue;
    const isField = element.startsWith("f:");
    const name = element.slice(2);
    const inner =
      isField && shape.kind !== "list" ? shapeOfMember(shape, name) : shape.kind === "list" ? shape.element : undefined;
    const within = inner ? named(set[element]!, inner) : set[element]!;
    const isNamed = isField && shape.kind === "struct" && shape.fields.has(name);
    const entry = fieldSetEntry(isNamed || hasMember(set, element), within);
    if (entry) result[element] = entry;
  }
  return result;
}
