/** Compares two states of an object, and returns the removed, modified and added fields. */
import { getKey, equalJson, isJsonObject } from "#lib/base/index.ts";
import type { StructType } from "../schema/index.ts";
import { type PathElement, fieldElement, sortPathElements } from "./path-element.ts";
import { fieldSetEntry, type FieldSet, emptyFieldSet, recursiveDifference } from "./field-set.ts";
import {
  asList,
  asMap,
  isBlank,
  itemsByPathElement,
  type JsonMap,
  type ListShape,
  type StructField,
  type NamedShape,
  type Shape,
  shapeOfMember,
  shapeOfType,
  type StructShape,
} from "./shape.ts";

/** The three sets are disjoint. */
export interface FieldComparison {
  readonly removed: FieldSet;
  readonly modified: FieldSet;
  readonly added: FieldSet;
}

/** Both objects are decoded and of type `type`. */
export function diffObjectFields(old: object, next: object, type: StructType): FieldComparison {
  const { removed, modified, added } = new Comparer().compare(old, next, shapeOfType(type));
  return { removed, modified, added };
}

/** Returns `comparison` without the fields in `trees` and everything below them. */
export const excludeFields = ({ removed, modified, added }: FieldComparison, trees: FieldSet): FieldComparison => ({
  removed: recursiveDifference(removed, trees),
  modified: recursiveDifference(modified, trees),
  added: recursiveDifference(added, trees),
});

type MutableFieldSet = Record<PathElement, FieldSet>;

/**
 * Down to this depth, subtrees are first checked for equality, since most are equal. Without a limit, a deeply nested
 * value would be compared once per ancestor.
 */
const wholeComparisonDepth = 4;

class Comparer {
  readonly removed: MutableFieldSet = {};
  readonly modified: MutableFieldSet = {};
  readonly added: MutableFieldSet = {};
  readonly #path: PathElement[] = [];

  /** `old` and `next` both exist. Null stands for an empty map, struct or list. */
  compare(old: unknown, next: unknown, shape: Shape): this {
    if (old === next || (this.#path.length < wholeComparisonDepth && equalJson(old, next))) return this;
    if (shape.kind === "untyped") this.#untyped(old, next, shape);
    else if (shape.kind === "atomic" || (isBlank(old) && isBlank(next))) this.#atomic(old, next);
    else if (shape.kind === "list") this.#lists(asList(old), asList(next), shape);
    else this.#maps(asMap(old), asMap(next), shape);
    return this;
  }

  /** A value that changes to or from a map counts as modified, and the map's keys count as added or removed. */
  #untyped(old: unknown, next: unknown, shape: Shape & { kind: "untyped" }): void {
    const areMaps = isJsonObject(old) && isJsonObject(next) && !(isBlank(old) && isBlank(next));
    if (!areMaps) this.#atomic(old, next);
    if (areMaps || isJsonObject(old) !== isJsonObject(next)) this.#maps(asMap(old), asMap(next), shape);
  }

  #atomic(old: unknown, next: unknown): void {
    if (!equalJson(old, next)) this.#insert(this.modified, emptyFieldSet);
  }

  #maps(old: JsonMap | undefined, next: JsonMap | undefined, shape: NamedShape): void {
    eachMember(old, next, shape, (element, before, after, inner) => this.#step(element, before, after, inner));
  }

  #lists(old: readonly unknown[], next: readonly unknown[], shape: ListShape): void {
    const before = itemsByPathElement(old, shape);
    const after = itemsByPathElement(next, shape);
    for (const element of sortPathElements([...new Set([...before.keys(), ...after.keys()])])) {
      const was = before.get(element) ?? [];
      const is = after.get(element) ?? [];
      if (was.length < 2 && is.length < 2) this.#step(element, was[0], is[0], shape.element);
      else this.#duplicates(element, was, is, shape.element);
    }
  }

  /** Several list elements with the same key count as one atomic element. */
  #duplicates(element: PathElement, was: readonly unknown[], is: readonly unknown[], shape: Shape): void {
    if (was.length === 1) this.#step(element, was[0], undefined, shape);
    if (is.length === 1) this.#step(element, undefined, is[0], shape);
    this.#path.push(element);
    if (was.length < 2) this.#insert(this.added, emptyFieldSet);
    else if (is.length < 2) this.#insert(this.removed, emptyFieldSet);
    else this.#atomic(was, is);
    this.#path.pop();
  }

  #step(element: PathElement, old: unknown, next: unknown, shape: Shape): void {
    if (old === next) return;
    this.#path.push(element);
    if (old === undefined) this.#insert(this.added, everything(next, shape));
    else if (next === undefined) this.#insert(this.removed, everything(old, shape));
    else this.compare(old, next, shape);
    this.#path.pop();
  }

  #insert(set: MutableFieldSet, entry: FieldSet): void {
    const last = this.#path.length - 1;
    // The object itself cannot be owned, only its fields.
    if (last < 0) return;
    let at = set;
    for (let depth = 0; depth < last; depth++) at = (at[this.#path[depth]!] ??= {}) as MutableFieldSet;
    at[this.#path[last]!] = entry;
  }
}

/**
 * Cached entries for structs without nested fields, such as conditions, addresses and ports. The key is a bitmask of
 * the fields that are set, so values with the same fields share an entry.
 */
const flatEntries = new WeakMap<StructShape, Map<number, FieldSet>>();

/** Bit operators work on 32 bits, of which one is the sign. */
const flatFieldsMax = 31;

function everythingFlat(value: JsonMap | undefined, shape: StructShape): FieldSet {
  let entries = flatEntries.get(shape);
  if (entries === undefined) flatEntries.set(shape, (entries = new Map()));
  let present = 0;
  let bit = 1;
  for (const field of shape.fields.values()) {
    if (fieldValue(value, field) !== undefined) present |= bit;
    bit <<= 1;
  }
  let entry = entries.get(present);
  if (entry === undefined) {
    const within: MutableFieldSet = {};
    for (const field of shape.fields.values())
      if (fieldValue(value, field) !== undefined) within[field.element] = emptyFieldSet;
    entries.set(present, (entry = fieldSetEntry(true, within)!));
  }
  return entry;
}

/** Returns the entry for an added or removed value: the value itself and all fields in it. */
function everything(value: unknown, shape: Shape): FieldSet {
  if (shape.kind === "struct" && shape.isFlat && shape.fields.size <= flatFieldsMax)
    return everythingFlat(asMap(value), shape);
  const within: MutableFieldSet = {};
  if (shape.kind === "list") {
    const items = itemsByPathElement(asList(value), shape);
    for (const element of sortPathElements([...items.keys()])) {
      const [item, ...others] = items.get(element)!;
      within[element] = others.length > 0 ? emptyFieldSet : everything(item, shape.element);
    }
  } else if (shape.kind !== "atomic") {
    eachMember(undefined, asMap(value), shape, (element, _, inner, innerShape) => {
      within[element] = everything(inner, innerShape);
    });
  }
  return fieldSetEntry(true, within)!;
}

type Visit = (element: PathElement, old: unknown, next: unknown, shape: Shape) => void;

/** Calls `visit` for each field in `old` or `next`, sorted by name. */
function eachMember(old: JsonMap | undefined, next: JsonMap | undefined, shape: NamedShape, visit: Visit): void {
  if (shape.kind === "struct" && shape.rest === undefined) {
    for (const field of shape.fields.values()) {
      const before = fieldValue(old, field);
      const after = fieldValue(next, field);
      if (before !== after) visit(field.element, before, after, field.shape);
    }
    return;
  }
  for (const key of Object.keys({ ...old, ...next }).sort()) {
    const inner = shapeOfMember(shape, key);
    if (inner !== undefined) visit(fieldElement(key), getKey(old, key), getKey(next, key), inner);
  }
}

/** Returns the field's value, or its zero value if unset. */
function fieldValue(struct: JsonMap | undefined, { name, zero }: StructField): unknown {
  if (struct === undefined) return undefined;
  const value = getKey(struct, name);
  return value === undefined ? zero : value;
}
