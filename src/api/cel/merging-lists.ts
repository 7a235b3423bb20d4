/**
 * Lists with `x-kubernetes-list-type: set` or `map`. For them the order of elements does not matter to `==`, and `+`
 * merges. They are ordinary arrays: a WeakMap marks them when they are converted from JSON.
 */
import { Duration, MapValue, numericValueOf, StructValue, Timestamp, type CelValue } from "./values.ts";

type List = readonly CelValue[];

const keysOfLists = new WeakMap<List, readonly string[]>();

/** `keys` are the fields that identify an element. A set has none: an element is identified by its value. */
export function withListMapKeys(list: List, keys: readonly string[]): List {
  keysOfLists.set(list, keys);
  return list;
}

/**
 * Pairs each element of `other` with the element of `list` that has the same identity. Returns undefined for ordinary
 * lists.
 */
export function pairByListMapKeys(
  list: List,
  other: List,
): readonly (readonly [own: CelValue | undefined, other: CelValue])[] | undefined {
  const keys = keysOfLists.get(list);
  if (keys === undefined) return undefined;
  const own = new Map(list.map((each) => [idOf(each, keys), each]));
  return other.map((each) => [own.get(idOf(each, keys)), each]);
}

/**
 * Returns the elements of `list` in their order, each replaced by the element of `other` with the same identity, then
 * the remaining elements of `other`. Returns undefined for ordinary lists.
 */
export function mergeByListMapKeys(list: List, other: List): List | undefined {
  const keys = keysOfLists.get(list);
  if (keys === undefined) return undefined;
  const united = new Map(list.map((each) => [idOf(each, keys), each]));
  for (const each of other) united.set(idOf(each, keys), each);
  return withListMapKeys([...united.values()], keys);
}

function idOf(element: CelValue, keys: readonly string[]): string {
  if (keys.length === 0) return textOf(element);
  const isKeyed = element instanceof StructValue || element instanceof MapValue;
  return keys.map((key) => textOf(isKeyed ? element.get(key) : undefined)).join();
}

/** Keys and elements of sets are scalars. */
function textOf(value: CelValue | undefined): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (value instanceof Timestamp || value instanceof Duration) return String(value.nanos);
  return value instanceof Uint8Array ? value.toBase64() : String(numericValueOf(value ?? null) ?? value);
}
