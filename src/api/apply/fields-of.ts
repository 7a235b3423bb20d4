/** The fields that an apply configuration sets. The applier owns them afterwards. */
import { isJsonObject } from "#lib/base/index.ts";
import type { StructType } from "../schema/index.ts";
import { type PathElement, fieldElement, sortPathElements } from "./path-element.ts";
import { fieldSetEntry, type FieldSet, emptyFieldSet } from "./field-set.ts";
import { asList, asMap, isBlank, itemsByPathElement, type Shape, shapeOfMember, shapeOfType } from "./shape.ts";

export const toFieldSet = (object: object, type: StructType): FieldSet => within(object, shapeOfType(type)).below;

interface Content {
  /** The value is itself a member of the set, in addition to its fields. */
  readonly owned: boolean;
  readonly below: FieldSet;
}

function within(value: unknown, shape: Shape): Content {
  if (shape.kind === "atomic" || (shape.kind === "untyped" && !isJsonObject(value)))
    return { owned: true, below: emptyFieldSet };
  const below: Record<PathElement, FieldSet> = {};
  const add = (element: PathElement, owned: boolean, content: FieldSet) => {
    const entry = fieldSetEntry(owned, content);
    if (entry) below[element] = entry;
  };
  if (shape.kind === "list") {
    const items = itemsByPathElement(asList(value), shape);
    for (const element of sortPathElements([...items.keys()])) {
      const [item, ...others] = items.get(element)!;
      add(element, true, others.length > 0 ? emptyFieldSet : within(item, shape.element).below);
    }
    return { owned: false, below };
  }
  for (const [key, inner] of Object.entries(asMap(value) ?? {}).sort(([a], [b]) => (a < b ? -1 : 1))) {
    const innerShape = shapeOfMember(shape, key);
    if (innerShape === undefined) continue;
    const content = within(inner, innerShape);
    const isNamed = shape.kind === "struct" && shape.fields.has(key);
    add(
      fieldElement(key),
      content.owned || !isNamed || inner === null || (isJsonObject(inner) && isBlank(inner)),
      content.below,
    );
  }
  return { owned: false, below };
}
