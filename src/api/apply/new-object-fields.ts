/**
 * Computes the field sets of new objects. Most are created from templates and differ only in their values. Objects with
 * the same outline (fields and keys, without values) have the same field set, so the set and its JSON are cached by
 * outline.
 */
import { isJsonObject } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { diffObjectFields } from "./compare.ts";
import { difference, type FieldSet, union, recursiveDifference } from "./field-set.ts";
import { cacheFieldSetJson } from "./field-set-json.ts";
import { pathElementOf, isBlank, type Shape, shapeOfMember, shapeOfType } from "./shape.ts";
import { type ApplyVersion, unmanagedFields } from "./version.ts";

/** Longer outlines are not cached, because such large objects are rare and seldom share an outline. */
const outlineLengthMax = 3_000;

interface KnownFields {
  /** Objects of different kinds or versions can have the same outline but different field sets. */
  readonly version: ApplyVersion;
  readonly fields: FieldSet;
}

/** A field set and its JSON take about twelve times the outline's length in memory. */
const byOutline = new Cache<string, KnownFields>({
  name: "field-sets-by-outline",
  bytesMax: 8 * 1024 * 1024,
  ageMs: 5 * 60_000,
  bytesOf: (_, outline) => 12 * outline.length,
});

export function newObjectFieldSet(object: object, version: ApplyVersion): FieldSet {
  const outline = outlineOf(object, shapeOfType(version.type));
  const known = byOutline.get(outline);
  if (known?.version === version) return known.fields;
  const { modified, added } = diffObjectFields({}, object, version.type);
  const fields = difference(recursiveDifference(union(modified, added), version.reset), unmanagedFields);
  if (outline.length <= outlineLengthMax) byOutline.set(outline, { version, fields: cacheFieldSetJson(fields) });
  return fields;
}

/** Serializes everything that the field set depends on. Names are length-prefixed to keep outlines unambiguous. */
function outlineOf(value: unknown, shape: Shape): string {
  if (shape.kind === "atomic" || isBlank(value)) return ".";
  if (Array.isArray(value)) {
    if (shape.kind !== "list") return ".";
    let items = "[";
    for (const item of value) {
      const indexed = pathElementOf(shape, item);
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
