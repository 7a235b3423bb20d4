import { getKey, isJsonObject } from "#lib/base/index.ts";
import { canonicalJson, duplicate, type FieldError, invalidValue } from "#api/index.ts";
import { itemSchemaOf, type Schema, mapValueSchemaOf } from "../schema.ts";

/** Finds repeated elements in lists that are sets or maps (`x-kubernetes-list-type`), at any depth. */
export function validateLists(schema: Schema, value: unknown, path = ""): FieldError[] {
  if (Array.isArray(value)) {
    const items = itemSchemaOf(schema);
    const inside = items ? value.flatMap((each, index) => validateLists(items, each, `${path}[${index}]`)) : [];
    return [...validateList(schema, value, path), ...inside];
  }
  if (!isJsonObject(value)) return [];
  const values = mapValueSchemaOf(schema);
  return Object.entries(value).flatMap(([key, each]) => {
    const own = getKey(schema.properties, key);
    if (own !== undefined) return validateLists(own, each, path === "" ? key : `${path}.${key}`);
    return values ? validateLists(values, each, `${path}[${key}]`) : [];
  });
}

function validateList(schema: Schema, list: readonly unknown[], path: string): FieldError[] {
  switch (schema["x-kubernetes-list-type"]) {
    case "set":
      return repeated(list).map((index) => duplicate(`${path}[${index}]`, list[index]));
    case "map": {
      const wrongIndex = list.findIndex((each) => each !== null && !isJsonObject(each));
      if (wrongIndex >= 0) {
        return [
          invalidValue(`${path}[${wrongIndex}]`, list[wrongIndex], "must be an object for an array of list-type map"),
        ];
      }
      const keys = list.map((each) => keyOf(schema, each));
      return repeated(keys).map((index) => duplicate(`${path}[${index}]`, keys[index]));
    }
    default:
      return [];
  }
}

/** Returns the index of the second occurrence of each repeated element. */
function repeated(list: readonly unknown[]): number[] {
  const seen = new Map<string, number>();
  return list.flatMap((each, index) => {
    const text = canonicalJson(each);
    const times = (seen.get(text) ?? 0) + 1;
    seen.set(text, times);
    return times === 2 ? [index] : [];
  });
}

function keyOf(schema: Schema, element: unknown): Record<string, unknown> {
  const names = schema["x-kubernetes-list-map-keys"] ?? [];
  if (!isJsonObject(element)) return {};
  return Object.fromEntries(
    names.filter((name) => getKey(element, name) !== undefined).map((name) => [name, getKey(element, name)]),
  );
}

/** Returns a function that finds the old element with the same keys. It finds nothing if the list is not a map. */
export function correlateOldItems(schema: Schema, old: unknown): (element: unknown) => unknown {
  if (!Array.isArray(old) || schema["x-kubernetes-list-type"] !== "map") return () => undefined;
  const textOf = (element: unknown): string => canonicalJson(keyOf(schema, element));
  const byKey = new Map(old.map((each) => [textOf(each), each as unknown]));
  return (element) => byKey.get(textOf(element));
}
