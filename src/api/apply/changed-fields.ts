/** Tells whether a manager wrote a change, from two versions of an object and the fields that the manager has. */
import { equalJson, getKey, isJsonObject, parseJson } from "#lib/base/index.ts";
import { type FieldSet, isEmpty } from "./field-set.ts";
import type { PathElement } from "./path-element.ts";

/**
 * Returns whether a member of `fields` is new in `after`, or has another value than in `before`. A map counts only if
 * it is new, because its keys can belong to other managers.
 */
export function hasChangedField(fields: FieldSet, before: unknown, after: unknown): boolean {
  if (after === undefined) return false;
  if (before === undefined) return true;
  if (isEmpty(fields)) return !isJsonObject(after) && !equalJson(before, after);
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
