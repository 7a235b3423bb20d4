/** Compares and copies JSON values, and reads and writes members whose names come from clients. */

export type JsonObject = Record<string, unknown>;

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns a deep copy. Omits undefined members, as JSON does. */
export function cloneJson<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((each) => cloneJson(each)) as T;
  const copy: JsonObject = {};
  for (const key in value) {
    const member = (value as JsonObject)[key];
    if (member !== undefined) setKey(copy, key, cloneJson(member));
  }
  return copy as T;
}

/** Returns the approximate length of the JSON text. Stops counting at `max`. */
export function jsonLength(value: unknown, max: number): number {
  if (typeof value === "string") return value.length + 2;
  if (typeof value !== "object" || value === null) return 4;
  let length = 2;
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length && length < max; index++) {
      length += jsonLength(value[index], max - length) + 1;
    }
    return length;
  }
  for (const key in value) {
    if (length >= max) return length;
    length += jsonLength((value as JsonObject)[key], max - length) + key.length + 4;
  }
  return length;
}

/** Compares deeply. Key order is ignored, and undefined members count as absent. */
export function equalJson(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a)) {
    if (!Array.isArray(b) || a.length !== b.length) return false;
    for (let index = 0; index < a.length; index++) if (!equalJson(a[index], b[index])) return false;
    return true;
  }
  if (Array.isArray(b)) return false;
  const left = a as JsonObject;
  const right = b as JsonObject;
  let unmatched = 0;
  for (const key in right) if (right[key] !== undefined) unmatched += 1;
  for (const key in left) {
    if (left[key] === undefined) continue;
    if (!equalJson(left[key], getKey(right, key))) return false;
    unmatched -= 1;
  }
  return unmatched === 0;
}

/** Reads only own properties, because a client may send a key such as `constructor`. */
export const getKey = <Value>(
  object: Readonly<Record<string, Value>> | null | undefined,
  key: string,
): Value | undefined => (object && Object.hasOwn(object, key) ? object[key] : undefined);

/** Makes `target` a shallow copy of `source`. `Object.assign` would turn a member `__proto__` into the prototype. */
export function replaceJsonMembers(target: object, source: object): void {
  const members = Object.entries(source);
  for (const key of Object.keys(target)) delete (target as JsonObject)[key];
  for (const [key, value] of members) setKey(target as JsonObject, key, value);
}

/** Sets any key, even `__proto__`, which an assignment would not set. */
export function setKey(object: JsonObject, key: string, value: unknown): void {
  if (key === "__proto__") {
    Object.defineProperty(object, key, { value, enumerable: true, configurable: true, writable: true });
  } else {
    object[key] = value;
  }
}
