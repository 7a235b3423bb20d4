/**
 * The fields of new objects. Most new objects come from templates and differ only in their values. Objects with the
 * same outline (fields and keys, without values) have the same fields, so the set and its text are kept by outline.
 */
import { isJsonObject } from "#lib/base/index.ts";
import type { KubeObject } from "../meta/object.ts";
import { compare } from "./compare.ts";
import { difference, type FieldSet, union, withoutTrees } from "./field-set.ts";
import { keepText } from "./field-set-json.ts";
import { elementOf, isBlank, type Shape, shapeOfMember, shapeOfType } from "./shape.ts";
import { type ApplyVersion, neverOwned } from "./version.ts";

/** When more outlines are kept, all are dropped. */
const outlinesMax = 1_000;
/** Longer outlines are not kept: such large objects are rare, and seldom have the same outline. */
const outlineLengthMax = 3_000;

let known = new WeakMap<ApplyVersion, Map<string, FieldSet>>();
let count = 0;
/** By the JSON of the object without its name. */
const byText = new WeakMap<ApplyVersion, Map<string, FieldSet>>();
const textsMax = 200;

/** Objects of one controller differ only in their names. Comparing their JSON is cheaper than making an outline. */
export function fieldsOfNew(object: object, version: ApplyVersion): FieldSet {
  const { metadata, ...rest } = object as Partial<KubeObject>;
  const { name = "", ...meta } = metadata ?? {};
  const text = JSON.stringify([name === "", meta, rest]);
  const alike = byText.get(version);
  const found = alike?.get(text);
  if (found !== undefined) return found;
  const fields = fieldsByOutline(object, version);
  if (text.length > outlineLengthMax) return fields;
  if (alike === undefined || alike.size >= textsMax) byText.set(version, new Map([[text, fields]]));
  else alike.set(text, fields);
  return fields;
}

function fieldsByOutline(object: object, version: ApplyVersion): FieldSet {
  const outline = outlineOf(object, shapeOfType(version.type));
  const found = known.get(version)?.get(outline);
  if (found !== undefined) return found;
  const { modified, added } = compare({}, object, version.type);
  const fields = difference(withoutTrees(union(modified, added), version.reset), neverOwned);
  if (outline.length <= outlineLengthMax) remember(version, outline, fields);
  return fields;
}

function remember(version: ApplyVersion, outline: string, fields: FieldSet): void {
  if (count++ >= outlinesMax) {
    known = new WeakMap();
    count = 1;
  }
  const outlines = known.get(version);
  if (outlines === undefined) known.set(version, new Map([[outline, fields]]));
  else outlines.set(outline, fields);
  keepText(fields);
}

/** Everything that the set of fields depends on. Lengths in front of names keep different outlines apart. */
function outlineOf(value: unknown, shape: Shape): string {
  if (shape.kind === "atomic" || isBlank(value)) return ".";
  if (Array.isArray(value)) {
    if (shape.kind !== "list") return ".";
    let items = "[";
    for (const item of value) {
      const indexed = elementOf(shape, item);
      if ("element" in indexed) items += `${indexed.element.length}${indexed.element}${outlineOf(item, shape.element)}`;
    }
    return `${items}]`;
  }
  if (shape.kind === "list" || !isJsonObject(value)) return ".";
  let members = "{";
  for (const key in value) {
    const inner = value[key] === undefined ? undefined : shapeOfMember(shape, key);
    if (inner !== undefined) members += `${key.length}${key}${outlineOf(value[key], inner)}`;
  }
  return `${members}}`;
}
