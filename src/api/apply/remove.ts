/** Removes fields from an object, or extracts them. */
import { type JsonObject, setKey, isJsonObject } from "#lib/base/index.ts";
import type { StructType } from "../schema/index.ts";
import { type PathElement, fieldElement } from "./path-element.ts";
import { childFieldSet, type FieldSet, hasChildFields, leafFieldsOf, emptyFieldSet, hasMember } from "./field-set.ts";
import {
  pathElementOf,
  isBlank,
  type ListShape,
  type NamedShape,
  type Shape,
  shapeOfMember,
  shapeOfType,
} from "./shape.ts";

/** Maps, structs and lists that lose their last field become null, which stands for empty. */
export const removeFields = (object: object, fields: FieldSet, type: StructType): JsonObject =>
  (pick(object, fields, shapeOfType(type), "others") ?? {}) as JsonObject;

/** Returns the part of `object` that `fields` describes, for example what one manager has applied. */
export const extractFields = (object: object, fields: FieldSet, type: StructType): JsonObject =>
  (pick(object, leafFieldsOf(fields), shapeOfType(type), "named") ?? {}) as JsonObject;

/** Which fields to keep: those in the set, or all others. */
type Selection = "named" | "others";

function pick(value: unknown, fields: FieldSet, shape: Shape, selection: Selection): unknown {
  if (typeof value !== "object" || value === null) return value;
  const isAtomic = shape.kind === "atomic" || (shape.kind === "untyped" && !isJsonObject(value));
  if (isAtomic || isBlank(value)) return selection === "named" ? value : null;
  if (shape.kind !== "list") return isJsonObject(value) ? pickMembers(value, fields, shape, selection) : null;
  return Array.isArray(value) ? pickItems(value, fields, shape, selection) : null;
}

function pickMembers(
  map: Readonly<Record<string, unknown>>,
  fields: FieldSet,
  shape: NamedShape,
  selection: Selection,
): unknown {
  const picked: JsonObject = {};
  for (const [key, value] of Object.entries(map)) {
    const inner = shapeOfMember(shape, key);
    if (inner === undefined) continue;
    const element = fieldElement(key);
    if (hasMember(fields, element)) {
      if (selection === "named") setKey(picked, key, pick(value, emptyFieldSet, inner, selection));
    } else if (hasChildFields(fields, element)) {
      setKey(picked, key, pick(value, childFieldSet(fields, element), inner, selection));
    } else if (selection === "others") {
      setKey(picked, key, value);
    }
  }
  return isBlank(picked) ? null : picked;
}

function pickItems(list: readonly unknown[], fields: FieldSet, shape: ListShape, selection: Selection): unknown {
  const picked: unknown[] = [];
  for (const item of list) {
    const indexed = pathElementOf(shape, item);
    const element: PathElement | undefined = "element" in indexed ? indexed.element : undefined;
    const isNamed = element !== undefined && hasMember(fields, element);
    const isNamedBelow = element !== undefined && hasChildFields(fields, element);
    if (selection === "others" && isNamed) continue;
    if (isNamedBelow) picked.push(pick(item, childFieldSet(fields, element), shape.element, selection));
    else if (isNamed || selection === "others") picked.push(item);
  }
  return picked.length > 0 ? picked : null;
}
