/**
 * Strategic merge patch: a merge patch that merges some lists element by element, by a key or as a set. The type data
 * says which lists. Directives in the patch:
 *
 *   $patch: replace|delete|merge     what to do with the object (or list element) that carries it
 *   $retainKeys: [key…]              of the object's keys, only these stay
 *   $setElementOrder/<list>: […]     order of the merged list; elements that only the server has keep their relative place
 *   $deleteFromPrimitiveList/<list>  values to remove from a list of primitives
 */
import { cloneJson, getKey, isJsonObject, type JsonObject, setKey } from "#lib/base/index.ts";
import type { Field, Type } from "../schema/index.ts";
import { PatchError } from "./errors.ts";

export const PATCH = "$patch";
export const RETAIN_KEYS = "$retainKeys";
export const SET_ORDER = "$setElementOrder/";
export const DELETE_FROM = "$deleteFromPrimitiveList/";

/** Returns the patched object, and may change `target`. `type` is the type of `target`, if known. */
export function applyStrategicMergePatch(target: JsonObject, patch: JsonObject, type: Type | undefined): JsonObject {
  switch (getKey(patch, PATCH)) {
    case undefined:
    case "merge":
      break;
    case "replace": {
      const { [PATCH]: _, ...rest } = patch;
      return cloneJson(rest);
    }
    case "delete":
      return {};
    default:
      throw new PatchError(422, `unknown patch type ${JSON.stringify(patch[PATCH])} in map`);
  }
  retainKeys(target, patch);
  const ordered = mergeOrderedLists(target, patch, type);
  for (const key in patch) {
    if (key === PATCH || key === RETAIN_KEYS || key.startsWith(SET_ORDER) || ordered.has(key)) continue;
    if (key.startsWith(DELETE_FROM)) deleteFromPrimitives(target, key.slice(DELETE_FROM.length), patch[key]);
    else mergeKey(target, key, patch[key], type);
  }
  return target;
}

export interface MergeRule {
  readonly type: Type | undefined;
  readonly mergeKey: string | undefined;
  /** Whether a list is merged element by element instead of replaced. */
  readonly merge: boolean;
  /** Whether an object is replaced as a whole. */
  readonly replace: boolean;
  readonly retainKeys: boolean;
}

const untyped: MergeRule = { type: undefined, mergeKey: undefined, merge: false, replace: false, retainKeys: false };

export function mergeRule(type: Type | undefined, key: string): MergeRule {
  if (type?.kind === "map") return { ...untyped, type: type.value };
  const struct = type?.kind === "either" ? type.object : type;
  const field: Field | undefined = struct?.kind === "struct" ? struct.field(key) : undefined;
  if (!field) return untyped;
  return {
    type: field.type,
    mergeKey: field.patchMergeKey,
    merge: field.patchStrategies.includes("merge"),
    replace: field.patchStrategies.includes("replace"),
    retainKeys: field.patchStrategies.includes("retainKeys"),
  };
}

export const elementType = (type: Type | undefined): Type | undefined =>
  type?.kind === "list" ? type.element : undefined;

function mergeKey(target: JsonObject, key: string, patch: unknown, type: Type | undefined): void {
  const existing = getKey(target, key);
  if (patch === null) {
    delete target[key];
    return;
  }
  const rule = mergeRule(type, key);
  if (isJsonObject(existing) && isJsonObject(patch)) {
    setKey(target, key, rule.replace ? cloneJson(patch) : applyStrategicMergePatch(existing, patch, rule.type));
  } else if (Array.isArray(existing) && Array.isArray(patch)) {
    setKey(target, key, rule.merge ? mergeLists(existing, patch, rule) : cloneJson(patch));
  } else {
    const value = withoutDirectives(patch);
    if (value !== undefined) setKey(target, key, value);
  }
}

/** Merges the lists that have an order directive. Returns their names. */
function mergeOrderedLists(target: JsonObject, patch: JsonObject, type: Type | undefined): ReadonlySet<string> {
  const done = new Set<string>();
  for (const directive in patch) {
    if (!directive.startsWith(SET_ORDER)) continue;
    const key = directive.slice(SET_ORDER.length);
    const order = patch[directive];
    const existing = getKey(target, key);
    const change = getKey(patch, key);
    if (!Array.isArray(order)) throw badOrder();
    if (change !== undefined && change !== null && !Array.isArray(change)) throw badOrder();
    if (change === null) continue;
    const rule = mergeRule(type, key);
    checkOrder(change ?? [], order, rule.mergeKey);
    done.add(key);
    let merged: unknown[] | undefined;
    if (!Array.isArray(existing)) merged = change && (withoutDirectives(change) as unknown[] | undefined);
    else if (change) merged = rule.merge ? mergeLists(existing, change, rule) : cloneJson(change);
    else merged = existing;
    if (merged) {
      const serverOrder = Array.isArray(existing) ? existing : [];
      setKey(target, key, sortElements({ merged, order, serverOrder, mergeKey: rule.mergeKey }));
    }
  }
  return done;
}

/** Elements of a list in the patch must have the order of the patch's own order directive. */
function checkOrder(change: readonly unknown[], order: readonly unknown[], key: string | undefined): void {
  const ids = order.map((element) => identity(element, key));
  let next = 0;
  for (const element of change) {
    if (isJsonObject(element) && element[PATCH] !== undefined) continue;
    const id = identity(element, key);
    while (next < ids.length && ids[next] !== id) next++;
    if (next++ === ids.length) {
      throw new PatchError(
        400,
        `The order in patch list:\n${JSON.stringify(change)}\n doesn't match $setElementOrder list:\n${JSON.stringify(order)}\n`,
      );
    }
  }
}

function mergeLists(existing: readonly unknown[], patch: readonly unknown[], rule: MergeRule): unknown[] {
  if (existing.length === 0 && patch.length === 0) return [];
  const all = [...existing, ...patch];
  if (all.some(Array.isArray)) throw new PatchError(422, "lists of lists are not supported");
  const objects = all.filter(isJsonObject).length;
  if (objects === 0) {
    const merged = [...new Set(all)];
    return sortElements({ merged, order: patch, serverOrder: existing, mergeKey: undefined });
  }
  if (objects !== all.length) throw new PatchError(422, "list element types are not identical");
  return mergeObjects(existing as JsonObject[], patch as JsonObject[], rule);
}

function mergeObjects(existing: readonly JsonObject[], patch: readonly JsonObject[], rule: MergeRule): unknown[] {
  const key = rule.mergeKey;
  if (key === undefined) throw new PatchError(422, "cannot merge lists without merge key");
  const special = patch.filter((each) => getKey(each, PATCH) !== undefined);
  const plain = patch.filter((each) => getKey(each, PATCH) === undefined);
  const deleted = new Set<string>();
  let replaced = false;
  for (const element of special) {
    switch (element[PATCH]) {
      case "delete":
        deleted.add(idOf(element, key));
        break;
      case "replace":
        replaced = true;
        break;
      case "merge":
        throw new PatchError(422, "merging lists cannot yet be specified in the patch");
      default:
        throw new PatchError(422, `unknown patch type ${JSON.stringify(element[PATCH])} in list`);
    }
  }
  if (replaced) return plain.map((each) => withoutDirectives(each) ?? {});
  const element = elementType(rule.type);
  const merged = existing.filter((each) => !deleted.has(identity(each, key)));
  const positions = new Map(ranks(merged, key));
  for (const change of plain) {
    const id = idOf(change, key);
    const position = positions.get(id);
    if (position === undefined) positions.set(id, merged.push(withoutDirectives(change) as JsonObject) - 1);
    else merged[position] = applyStrategicMergePatch(merged[position]!, change, element);
  }
  return sortElements({ merged, order: plain, serverOrder: existing, mergeKey: key });
}

/** Returns the identity of an element of the patch, which must have the merge key. */
function idOf(element: JsonObject, key: string): string {
  if (getKey(element, key) === undefined) {
    throw new PatchError(400, `map: ${JSON.stringify(element)} does not contain declared merge key: ${key}`);
  }
  return identity(element, key);
}

interface Sorting {
  readonly merged: readonly unknown[];
  /** The desired order of the listed elements. */
  readonly order: readonly unknown[];
  /** The order before the patch, which all other elements keep. */
  readonly serverOrder: readonly unknown[];
  readonly mergeKey: string | undefined;
}

/** A server-only element stays ahead of the ordered elements that it already preceded. */
function sortElements({ merged, order, serverOrder, mergeKey: key }: Sorting): unknown[] {
  const wanted = ranks(order, key);
  const before = ranks(serverOrder, key);
  const ranked = merged.map((element) => {
    const id = identity(element, key);
    return { element, wanted: wanted.get(id) ?? -1, before: before.get(id) ?? -1 };
  });
  const named = ranked.filter((each) => each.wanted >= 0).sort((a, b) => a.wanted - b.wanted);
  const others = ranked.filter((each) => each.wanted < 0).sort((a, b) => a.before - b.before);
  const result: unknown[] = [];
  let next = 0;
  for (const each of named) {
    while (next < others.length && others[next]!.before < each.before) result.push(others[next++]!.element);
    result.push(each.element);
  }
  for (; next < others.length; next++) result.push(others[next]!.element);
  return result;
}

/** Returns the index of each element, and the first index for equal elements. */
function ranks(list: readonly unknown[], key: string | undefined): ReadonlyMap<string, number> {
  const ranks = new Map<string, number>();
  for (let index = list.length - 1; index >= 0; index--) ranks.set(identity(list[index], key), index);
  return ranks;
}

function identity(element: unknown, key: string | undefined): string {
  const value = key !== undefined && isJsonObject(element) ? element[key] : element;
  // The quote keeps strings apart from the JSON of other values.
  return typeof value === "string" ? `"${value}` : (JSON.stringify(value) ?? "");
}

function retainKeys(target: JsonObject, patch: JsonObject): void {
  const keep = getKey(patch, RETAIN_KEYS);
  if (keep === undefined) return;
  if (!Array.isArray(keep)) throw badRetainKeys();
  const kept = new Set<unknown>(keep);
  for (const key in patch) {
    if (!key.startsWith("$") && patch[key] !== null && !kept.has(key)) throw badRetainKeys();
  }
  for (const key of Object.keys(target)) if (!kept.has(key)) delete target[key];
}

function deleteFromPrimitives(target: JsonObject, key: string, values: unknown): void {
  if (!Array.isArray(values)) throw new PatchError(400, "invalid patch format of primitive list");
  const existing = getKey(target, key);
  if (!Array.isArray(existing)) return;
  const removed = new Set<unknown>(values);
  const left = existing.filter((each) => !removed.has(each));
  setKey(target, key, left);
}

/**
 * Returns the value that a patch adds where there was none: without directives and nulls. Returns undefined if nothing
 * is left.
 */
function withoutDirectives(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutDirectives).filter((each) => each !== undefined);
  if (!isJsonObject(value)) return value;
  if (getKey(value, PATCH) === "delete") return undefined;
  const copy: JsonObject = {};
  for (const key in value) {
    const isDirective =
      key === PATCH || key === RETAIN_KEYS || key.startsWith(SET_ORDER) || key.startsWith(DELETE_FROM);
    const kept = isDirective || value[key] === null ? undefined : withoutDirectives(value[key]);
    if (kept !== undefined) setKey(copy, key, kept);
  }
  return copy;
}

const badOrder = (): PatchError => new PatchError(400, "invalid patch format of setElementOrder list");
const badRetainKeys = (): PatchError => new PatchError(400, "invalid patch format of retainKeys");
