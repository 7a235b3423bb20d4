/** Removes fields from an object. */
import { type JsonObject, setKey, isJsonObject } from "#lib/base/index.ts";
import type { StructType } from "../schema/index.ts";
import { type PathElement, fieldElement } from "./path-element.ts";
import { childFieldSet, type FieldSet, hasChildFields, hasMember } from "./field-set.ts";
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
  (pick(object, fields, shapeOfType(type)) ?? {}) as JsonObject;

function pick(value: unknown, fields: FieldSet, shape: Shape): unknown {
  if (typeof value !== "object" || value === null) return value;
  const isAtomic = shape.kind === "atomic" || (shape.kind === "untyped" && !isJsonObject(value));
  if (isAtomic || isBlank(value)) return null;
  if (shape.kind !== "list") return isJsonObject(value) ? pickMembers(value, fields, shape) : null;
  return Array.isArray(value) ? pickItems(value, fields, shape) : null;
}

function pickMembers(map: Readonly<Record<string, unknown>>, fields: FieldSet, shape: NamedShape): unknown {
  const picked: JsonObject = {};
  for (const [key, value] of Object.entries(map)) {
    const inner = shapeOfMember(shape, key);
    if (inner === undefined) continue;
    const element = fieldElement(key);
    if (hasMember(fields, element)) continue;
    setKey(picked, key, hasChildFields(fields, element) ? pick(value, childFieldSet(fields, element), inner) : value);
  }
  return isBlank(picked) ? null : picked;
}

function pickItems(list: readonly unknown[], fields: FieldSet, shape: ListShape): unknown {
  const picked: unknown[] = [];
  for (const item of list) {
    const indexed = pathElementOf(shape, item);
    const element: PathElement | undefined = "element" in indexed ? indexed.element : undefined;
    const isNamed = element !== undefined && hasMember(fields, element);
    const isNamedBelow = element !== undefined && hasChildFields(fields, element);
    if (isNamed) continue;
    if (isNamedBelow) picked.push(pick(item, childFieldSet(fields, element), shape.element));
    else picked.push(item);
  }
  return picked.length > 0 ? picked : null;
}
