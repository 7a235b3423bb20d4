/** Serializes field sets to JSON, with a cache for sets that many objects share. */
import type { FieldSet } from "./field-set.ts";

const texts = new WeakMap<FieldSet, string>();

/** Caches the JSON of a set that will be serialized repeatedly. Returns the set. */
export function cacheFieldSetJson(fields: FieldSet): FieldSet {
  texts.set(fields, JSON.stringify(fields));
  return fields;
}

export const fieldSetJson = (fields: FieldSet): string => texts.get(fields) ?? JSON.stringify(fields);
