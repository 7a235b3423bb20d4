/**
 * How values merge, derived from types and their markers: atomically, by field, by key or by element. Shapes are cached
 * per type.
 */
import { isJsonObject, setKey } from "#lib/base/index.ts";
import { zeroScalar } from "../codec/scalars.ts";
import type { Field, ListType, StructType, Type } from "../schema/index.ts";
import { type PathElement, fieldElement, keyedElement, valueElement } from "./path-element.ts";

export type Shape = AtomicShape | StructShape | MapShape | ListShape | UntypedShape;

/** Scalars, and lists, maps and structs that are replaced as a whole. */
export interface AtomicShape {
  readonly kind: "atomic";
}

export interface MapShape {
  readonly kind: "map";
  readonly value: Shape;
}

export interface ListShape {
  readonly kind: "list";
  /** The fields that identify an element, sorted by name. Empty for a set, whose elements are identified by value. */
  readonly keys: readonly ListKey[];
  readonly element: Shape;
}

interface ListKey {
  readonly name: string;
  readonly default: unknown;
}

/** A value without a schema: maps merge by key, and everything else is atomic. */
export interface UntypedShape {
  readonly kind: "untyped";
}

export interface StructField {
  readonly name: string;
  readonly element: PathElement;
  readonly shape: Shape;
  /** What Go's encoder writes if the field is unset. Undefined for most fields, which Go omits. */
  readonly zero: unknown;
}

export class StructShape {
  readonly kind = "struct";
  readonly type: StructType;
  #fields: ReadonlyMap<string, StructField> | undefined;
  #isFlat: boolean | undefined;

  constructor(type: StructType) {
    this.type = type;
  }

  /** Keyed and sorted by name. */
  get fields(): ReadonlyMap<string, StructField> {
    return (this.#fields ??= new Map(
      [...this.type.fields.values()]
        .sort((a, b) => (a.name < b.name ? -1 : 1))
        .map((field) => [field.name, structFieldOf(field)]),
    ));
  }

  /** Whether all fields are atomic. */
  get isFlat(): boolean {
    return (this.#isFlat ??=
      this.rest === undefined && this.fields.values().every(({ shape }) => shape.kind === "atomic"));
  }

  /** The shape of fields that the type does not declare. */
  get rest(): Shape | undefined {
    return this.type.rest && shapeOfType(this.type.rest);
  }
}

/** The shape of a value with named fields. */
export type NamedShape = StructShape | MapShape | UntypedShape;

/** Returns undefined for a field that the struct does not have. */
export function shapeOfMember(shape: NamedShape, name: string): Shape | undefined {
  if (shape.kind === "untyped") return shape;
  return shape.kind === "map" ? shape.value : (shape.fields.get(name)?.shape ?? shape.rest);
}

const atomic: AtomicShape = { kind: "atomic" };
const untyped: UntypedShape = { kind: "untyped" };

const structFieldOf = (field: Field): StructField => ({
  name: field.name,
  element: fieldElement(field.name),
  shape: shapeOfField(field),
  zero: zeroOf(field),
});

const known = new WeakMap<Type, Shape>();

/**
 * Returns the shape for values that are not fields of a struct, and so have no markers: an object, values of a map,
 * elements of a list.
 */
export function shapeOfType(type: Type): Shape {
  let shape = known.get(type);
  if (shape === undefined) known.set(type, (shape = buildShape(type)));
  return shape;
}

function buildShape(type: Type): Shape {
  switch (type.kind) {
    case "struct":
      return type.mapType === "atomic" ? atomic : new StructShape(type);
    case "map":
      return lazyMap(type.value);
    case "scalar":
      return type.scalar === "any" ? untyped : atomic;
    case "list":
    case "either":
      return atomic;
  }
}

const knownFields = new WeakMap<Field, Shape>();

export function shapeOfField(field: Field): Shape {
  let shape = knownFields.get(field);
  if (shape === undefined) knownFields.set(field, (shape = buildFieldShape(field)));
  return shape;
}

function buildFieldShape(field: Field): Shape {
  const { type, mapType } = field;
  if (mapType === "atomic") return atomic;
  if (type.kind === "list") return shapeOfList(field, type);
  if (type.kind === "struct" && mapType === "granular") return new StructShape(type);
  return shapeOfType(type);
}

/** Without a list type, falls back to the strategic merge patch strategy. */
function shapeOfList(field: Field, { element }: ListType): Shape {
  const merges = field.listType === undefined && field.patchStrategies.includes("merge");
  if (field.listType === "set" || (merges && field.patchMergeKey === undefined)) {
    return { kind: "list", keys: [], element: atomic };
  }
  if (field.listType !== "map" && !merges) return atomic;
  const names = field.listType === "map" ? field.mapKeys : [field.patchMergeKey!];
  return lazyList([...names].sort(), element);
}

function lazyMap(value: Type): MapShape {
  return {
    kind: "map",
    get value() {
      return shapeOfType(value);
    },
  };
}

function lazyList(names: readonly string[], element: Type): ListShape {
  let keys: readonly ListKey[] | undefined;
  return {
    kind: "list",
    get keys() {
      return (keys ??= names.map((name) => ({ name, default: defaultOfKey(element, name) })));
    },
    get element() {
      return shapeOfType(element);
    },
  };
}

function defaultOfKey(element: Type, name: string): unknown {
  const field = element.kind === "struct" ? element.field(name) : undefined;
  return field && (field.default ?? zeroOf(field) ?? undefined);
}

/** A struct's zero value, which Go always serializes. */
const emptyStruct = Object.freeze({});

/** With omitempty, Go leaves out nil pointers and zero values, but never structs. Some scalars are structs in Go. */
function zeroOf(field: Field): unknown {
  const { type, pointer, omitempty } = field;
  if (pointer) return omitempty ? undefined : null;
  // `creationTimestamp` is the only struct field with `omitzero`.
  if (field.name === "creationTimestamp") return undefined;
  switch (type.kind) {
    case "struct":
      return emptyStruct;
    case "scalar":
      return omitempty && !structScalars.has(type.scalar) ? undefined : zeroScalar(type.scalar);
    case "list":
    case "map":
    case "either":
      return omitempty ? undefined : null;
  }
}

const structScalars: ReadonlySet<string> = new Set([
  "time",
  "microTime",
  "duration",
  "quantity",
  "intOrString",
  "rawExtension",
]);

export type JsonMap = Readonly<Record<string, unknown>>;

export const asMap = (value: unknown): JsonMap | undefined => (isJsonObject(value) ? value : undefined);
export const asList = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

/** Returns true for null, undefined, an empty map and an empty list. */
export function isBlank(value: unknown): boolean {
  if (typeof value !== "object") return value === undefined;
  for (const _ in value) return false;
  return true;
}

/** The path element of a list item, or why it has none. */
export type PathElementResult = { readonly element: PathElement } | { readonly problem: string };

export function pathElementOf(shape: ListShape, item: unknown): PathElementResult {
  return shape.keys.length === 0 ? elementOfSet(item) : elementByKeys(shape.keys, item);
}

function elementOfSet(item: unknown): PathElementResult {
  if (isJsonObject(item)) return { problem: "associative list without keys has an element that's a map type" };
  if (Array.isArray(item)) return { problem: "not supported: associative list with lists as elements" };
  if (item === null) return { problem: "associative list without keys has an element that's an explicit null" };
  return { element: valueElement(item) };
}

function elementByKeys(keys: readonly ListKey[], item: unknown): PathElementResult {
  if (item === null) return { problem: "associative list with keys may not have a null element" };
  if (!isJsonObject(item)) return { problem: "associative list with keys may not have non-map elements" };
  const found: Record<string, unknown> = {};
  let count = 0;
  for (const { name, default: fallback } of keys) {
    const value = Object.hasOwn(item, name) ? item[name] : fallback;
    if (value === undefined) continue;
    setKey(found, name, value);
    count++;
  }
  if (count > 0) return { element: keyedElement(found) };
  const names = keys.map(({ name }) => JSON.stringify(name)).join(" ");
  return {
    problem: `associative list with keys has an element that omits all key fields [${names}] (and doesn't have default values for any key fields)`,
  };
}

/**
 * Groups items by path element, which may have duplicates. Items without a key are skipped, because validation reports
 * them.
 */
export function itemsByPathElement(
  list: readonly unknown[],
  shape: ListShape,
): ReadonlyMap<PathElement, readonly unknown[]> {
  const items = new Map<PathElement, unknown[]>();
  for (const item of list) {
    const indexed = pathElementOf(shape, item);
    if ("problem" in indexed) continue;
    const same = items.get(indexed.element);
    if (same === undefined) items.set(indexed.element, [item]);
    else same.push(item);
  }
  return items;
}
