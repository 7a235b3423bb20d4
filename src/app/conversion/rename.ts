/** Edits parsed JSON in place. Data that lacks a field stays as it is, so a step can run twice. */
import { getKey, isJsonObject, type JsonObject, parseJson, setKey } from "#lib/base/index.ts";

/** Maps the path of a field, such as `status.copies.*.place`, to its new name. `*` is any key or array element. */
export type Renames = Readonly<Record<string, string>>;

/** With `prefix`, each name in the data starts with it, as the names in `managedFields` start with `f:`. */
export function renameFields(value: unknown, renames: Renames, prefix = ""): void {
  for (const [path, to] of Object.entries(renames)) {
    const names = path.split(".").map((name) => (name === "*" ? name : prefix + name));
    for (const parent of objectsAt(value, names.slice(0, -1))) renameKey(parent, names.at(-1)!, prefix + to);
  }
}

/** Keeps the order of the keys, because the store compares records by their bytes. An existing key `to` wins. */
export function renameKey(object: JsonObject, from: string, to: string): void {
  if (!Object.hasOwn(object, from)) return;
  const entries = Object.entries(object);
  const isTaken = Object.hasOwn(object, to);
  for (const [key] of entries) delete object[key];
  for (const [key, value] of entries) {
    if (key !== from) setKey(object, key, value);
    else if (!isTaken) setKey(object, to, value);
  }
}

/** Returns the objects at the end of `path`. */
export function objectsAt(value: unknown, path: readonly string[]): readonly JsonObject[] {
  const [name, ...rest] = path;
  if (name === undefined) return isJsonObject(value) ? [value] : [];
  if (typeof value !== "object" || value === null) return [];
  const children: readonly unknown[] = name === "*" ? Object.values(value) : [getKey(value as JsonObject, name)];
  return children.flatMap((child) => objectsAt(child, rest));
}

/** Returns the edited text, or `text` itself if it is not JSON or `edit` changes nothing. */
export function editJson(text: string, edit: (value: unknown) => void): string {
  let value: unknown;
  try {
    value = parseJson(text);
  } catch {
    return text;
  }
  const before = JSON.stringify(value);
  edit(value);
  const after = JSON.stringify(value);
  return after === before ? text : after;
}
