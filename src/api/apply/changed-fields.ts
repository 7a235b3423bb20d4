/**
 * Determines whether a manager made a change, given two revisions of an object and the fields that the manager owns.
 */
import { equalJson, getKey, isJsonObject, parseJson } from "#lib/base/index.ts";
import { type FieldSet, isEmptyFieldSet } from "./field-set.ts";
import type { PathElement } from "./path-element.ts";

/**
 * Reports whether any member of `fields` was added or changed between `before` and `after`. A map counts only if it was
 * added, because other managers may own its keys.
 */
export function hasChangedField(fields: FieldSet, before: unknown, after: unknown): boolean {
  if (after === undefined) return false;
  if (before === undefined) return true;
  if (isEmptyFieldSet(fields)) return !isJsonObject(after) && !equalJson(before, after);
  return Object.entries(fields).some(([element, below]) =>
    hasChangedField(below, childOf(before, element), childOf(after, element)),
  );
}

function childOf(parent: unknown, element: PathElement): unknown {
  const text = element.slice(2);
  if (element.startsWith("f:")) return isJsonObject(parent) ? getKey(parent, text) : undefined;
  if (element === "." || !Array.isArray(parent)) return undefined;
  const wanted = parseJson(text) as object;
  if (element.startsWith("v:")) return parent.find((each) => equalJson(each, wanted));
  const keys = Object.entries(wanted);
  return parent.find((each) => isJsonObject(each) && keys.every(([key, value]) => equalJson(getKey(each, key), value)));
}
