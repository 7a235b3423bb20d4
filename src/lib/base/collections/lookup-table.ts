/**
 * Removes the prototype of an object literal, so that any string is safe as a key. A plain object also has entries for
 * `constructor`, `toString` and `__proto__`. To read an object that comes from JSON, use `getKey`.
 */
export function lookupTable<Value>(entries: Readonly<Record<string, Value>>): Readonly<Record<string, Value>> {
  return Object.setPrototypeOf(entries, null) as typeof entries;
}
