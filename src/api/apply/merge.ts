/** Merges an apply configuration into an object. */
import { getKey, type JsonObject, setKey, isJsonObject } from "#lib/base/index.ts";
import type { StructType } from "../schema/index.ts";
import type { PathElement } from "./path-element.ts";
import {
  asList,
  asMap,
  pathElementOf,
  isBlank,
  itemsByPathElement,
  type JsonMap,
  type ListShape,
  type NamedShape,
  type Shape,
  shapeOfMember,
  shapeOfType,
} from "./shape.ts";

/**
 * Fields in the configuration override the object's, and all other fields are kept. Removal is left to `prune`. Does
 * not mutate its arguments, but the result shares structure with both.
 */
export const mergeConfiguration = (object: object, configuration: object, type: StructType): JsonObject =>
  (merge(object, configuration, shapeOfType(type)) ?? {}) as JsonObject;

/** Undefined means absent. Null is a value: it clears a scalar, and leaves maps and lists unchanged. */
function merge(old: unknown, next: unknown, shape: Shape): unknown {
  if (shape.kind === "atomic" || (isBlank(old) && isBlank(next))) return next === undefined ? old : next;
  if (shape.kind === "list") return mergeLists(asList(old), asList(next), shape);
  const isLeaf = (value: unknown) => value !== null && !isJsonObject(value);
  if (shape.kind === "untyped" && isLeaf(next === undefined ? old : next)) return next === undefined ? old : next;
  return mergeMaps(asMap(old), asMap(next), shape);
}

function mergeMaps(old: JsonMap = {}, next: JsonMap = {}, shape: NamedShape): unknown {
  const merged: JsonObject = {};
  for (const key of Object.keys({ ...old, ...next })) {
    const inner = shapeOfMember(shape, key);
    if (inner === undefined) continue;
    const value = merge(getKey(old, key), getKey(next, key), inner);
    if (value !== undefined) setKey(merged, key, value);
  }
  return isBlank(merged) ? undefined : merged;
}

/**
 * Elements in the configuration keep its order. Elements that exist only in the object keep their position relative to
 * the shared elements.
 */
function mergeLists(old: readonly unknown[], next: readonly unknown[], shape: ListShape): unknown {
  const mine = itemsByPathElement(old, shape);
  const theirs = itemsByPathElement(next, shape);
  const own = old.map((item) => ({ item, element: keyOf(item, shape) }));
  const given = [...theirs.keys()];
  const shared = given.filter((element) => mine.has(element));
  const done = new Set<PathElement>();
  const merged: unknown[] = [];
  const emit = (before: unknown, after: unknown) => {
    const item = merge(before, after, shape.element);
    if (item !== undefined) merged.push(item);
  };
  const take = (element: PathElement) => {
    const same = mine.get(element) ?? [];
    // A duplicate key is ambiguous, so ignore the old elements.
    emit(same.length > 1 ? null : same[0], theirs.get(element)![0]);
    done.add(element);
    if (shared[0] === element) shared.shift();
  };
  for (let at = 0, taken = 0; at < own.length || taken < given.length;) {
    const mineNext = own[at];
    const theirNext = given[taken];
    const isShared = mineNext?.element !== undefined && theirs.has(mineNext.element);
    if (mineNext !== undefined && !isShared) {
      emit(mineNext.item, undefined);
      at++;
    } else if (isShared && theirNext !== undefined && shared.length > 0 && shared[0] !== mineNext.element) {
      // The configuration moved this element. It is emitted at its new position.
      at++;
    } else {
      if (isShared && (theirNext === mineNext.element || done.has(mineNext.element!))) at++;
      if (theirNext !== undefined) {
        take(theirNext);
        taken++;
      }
    }
  }
  return merged.length > 0 ? merged : undefined;
}

/** Returns undefined for an item without key fields. Such an item may predate the list's keys, so it is kept. */
function keyOf(item: unknown, shape: ListShape): PathElement | undefined {
  const indexed = pathElementOf(shape, item);
  return "element" in indexed ? indexed.element : undefined;
}
