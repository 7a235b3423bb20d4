/** Merges the user's edit of an object with the changes that others have made since the edit began. */
import { equalJson, getKey, isJsonObject, type JsonObject } from "#lib/base/index.ts";

export interface Merged<T> {
  readonly value: T;
  /** The fields that both sides have changed differently. The user's value wins. */
  readonly conflicts: readonly string[];
}

/** The fields that identify an element of a list, in order of preference. */
const identifiers = ["mountPath", "name", "containerPort", "port", "key", "host", "path"];

export function mergeEdit<T>(base: T, ours: T, theirs: T): Merged<T> {
  const conflicts: string[] = [];
  const mergeFields = (sides: readonly JsonObject[], pathOf: (key: string) => string) =>
    Object.keys({ ...sides[1], ...sides[2] })
      .map(
        (key) =>
          [
            key,
            merge(
              sides.map((side) => getKey(side, key)),
              pathOf(key),
            ),
          ] as const,
      )
      .filter(([, value]) => value !== undefined);

  function merge(sides: readonly unknown[], path: string): unknown {
    const [before, own, other] = sides;
    if (equalJson(before, own) || equalJson(own, other)) return other;
    if (equalJson(before, other)) return own;
    const objects = [before ?? {}, own, other];
    if (objects.every(isJsonObject))
      return Object.fromEntries(mergeFields(objects, (key) => (path ? `${path}.${key}` : key)));
    const lists = byIdentifier([before ?? [], own, other]);
    if (lists) return mergeFields(lists, (key) => path + key).map(([, element]) => element);
    conflicts.push(path);
    return own;
  }

  return { value: merge([base, ours, theirs], "") as T, conflicts };
}

/** Returns each list as an object with keys such as `[web]`, or undefined if no field identifies all elements. */
function byIdentifier(lists: readonly unknown[]): readonly JsonObject[] | undefined {
  if (!lists.every((list): list is JsonObject[] => Array.isArray(list) && list.every(isJsonObject))) return undefined;
  const identifies = (field: string) => (list: readonly JsonObject[]) =>
    new Set([undefined, ...list.map((each) => each[field])]).size === list.length + 1;
  const field = identifiers.find((each) => lists.every(identifies(each)));
  if (field === undefined) return undefined;
  return lists.map((list) => Object.fromEntries(list.map((each) => [`[${each[field] as string}]`, each])));
}
