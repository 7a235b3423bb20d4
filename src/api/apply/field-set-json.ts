/** Field sets as JSON. The text of sets that many objects share is kept. */
import { Cache } from "#lib/cache/index.ts";
import type { PathElement } from "./path-element.ts";
import type { FieldSet } from "./field-set.ts";

const texts = new WeakMap<FieldSet, string>();

/** Keeps the text of a set that will be written again and again. Returns the set. */
export function keepText(fields: FieldSet): FieldSet {
  texts.set(fields, JSON.stringify(fields));
  return fields;
}

export function textOfFields(fields: FieldSet): string {
  const known = texts.get(fields);
  if (known !== undefined) return known;
  let text = "";
  for (const element in fields)
    text += `${text === "" ? "{" : ","}${keys.getOrCreate(element, JSON.stringify)}:${textOfFields(fields[element]!)}`;
  return text === "" ? "{}" : `${text}}`;
}

/** `keys` holds the path elements as JSON strings. Most are names of fields. */
const keys = new Cache<PathElement, string>({
  name: "field-keys",
  bytesMax: 512 * 1024,
  ageMs: 5 * 60_000,
  bytesOf: (text) => text.length,
});
