/** Field sets as JSON. The text of sets that many objects share is kept. */
import type { FieldSet } from "./field-set.ts";

const texts = new WeakMap<FieldSet, string>();

/** Keeps the text of a set that will be written again and again. Returns the set. */
export function keepText(fields: FieldSet): FieldSet {
  texts.set(fields, JSON.stringify(fields));
  return fields;
}

export const textOfFields = (fields: FieldSet): string => texts.get(fields) ?? JSON.stringify(fields);
