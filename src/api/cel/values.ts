/** The values of expressions. Ints are bigints and doubles are numbers. Maps, structs and library types are classes. */
import { EvaluationError, OutOfBudgetError } from "./errors.ts";

export type CelScalar = null | boolean | bigint | number | string | Uint8Array | Uint;

export type CelValue =
  CelScalar | Timestamp | Duration | readonly CelValue[] | MapValue | StructValue | Optional | TypeValue | OpaqueValue;

/** Wraps an unsigned integer, to distinguish it from a signed one. */
export class Uint {
  readonly value: bigint;
  constructor(value: bigint) {
    this.value = value;
  }
}

export class Timestamp {
  /** Nanoseconds since the Unix epoch. */
  readonly nanos: bigint;
  /** UTC offset in the original text, which is reused for formatting. */
  readonly offsetMinutes: number;
  constructor(nanos: bigint, offsetMinutes = 0) {
    this.nanos = nanos;
    this.offsetMinutes = offsetMinutes;
  }
}

export class Duration {
  readonly nanos: bigint;
  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}

export abstract class MapValue {
  abstract readonly size: number;
  /** Returns undefined if there is no such key. The keys 1, 1u and 1.0 are the same. */
  abstract get(key: CelValue): CelValue | undefined;
  abstract keys(): Iterable<CelValue>;
  /** Returns the result of `in`. A map can have values for keys that it does not contain. */
  has(key: CelValue): boolean {
    return this.get(key) !== undefined;
  }
}

export abstract class StructValue {
  abstract readonly typeName: string;
  /** Returns undefined if the field is not set. */
  abstract get(field: string): CelValue | undefined;
  abstract fields(): readonly string[];
  /** Returns the undeclared fields. Expressions cannot read them, but `==` compares them. */
  get rest(): CelValue {
    return null;
  }
}

export class Optional {
  static readonly none = new Optional(undefined);
  readonly value: CelValue | undefined;
  constructor(value: CelValue | undefined) {
    this.value = value;
  }
}

export class TypeValue {
  readonly name: string;
  constructor(name: string) {
    this.name = name;
  }
}

/** A value of a library type, such as a quantity. Only that library's functions can read it. */
export abstract class OpaqueValue {
  abstract readonly typeName: string;
  abstract equals(other: OpaqueValue): boolean;
}

/** Reading this many characters costs one step. */
export const charactersPerEvalStep = 10;

/**
 * Limits an evaluation in two ways. Cost is upstream's measure, which determines what a cluster accepts. Steps measure
 * the work actually done here, and bound time and memory where cost does not.
 */
export class CostBudget {
  #left: number;
  #paid: Set<string> | undefined;
  #cost = 0;
  readonly #costMax: number;

  constructor(steps: number, { costMax = Infinity } = {}) {
    this.#left = steps;
    this.#costMax = costMax;
  }

  get cost(): number {
    return this.#cost;
  }

  charge(cost: number): void {
    this.#cost += cost;
    if (this.#cost > this.#costMax) throw new OutOfBudgetError();
  }

  /** Remaining steps. */
  get left(): number {
    return this.#left;
  }

  spend(steps: number): void {
    this.#left -= steps;
    if (this.#left < 0) throw new OutOfBudgetError();
  }

  /** Charges once per key and evaluation. Used for cached results, so that the charge does not depend on the cache. */
  spendOnce(key: string, steps: number): void {
    this.#paid ??= new Set();
    if (this.#paid.has(key)) return;
    this.#paid.add(key);
    this.spend(steps);
  }
}

export class LiteralMap extends MapValue {
  readonly #entries: ReadonlyMap<unknown, readonly [key: CelValue, value: CelValue]>;

  constructor(entries: ReadonlyMap<unknown, readonly [key: CelValue, value: CelValue]>) {
    super();
    this.#entries = entries;
  }

  /** Throws EvaluationError for repeated keys. */
  static of(entries: Iterable<readonly [key: CelValue, value: CelValue]>): LiteralMap {
    const map = new Map<unknown, readonly [CelValue, CelValue]>();
    for (const entry of entries) {
      const key = mapKey(entry[0]);
      if (key === undefined) throw new EvaluationError(`unsupported key type: ${typeName(entry[0])}`);
      if (map.has(key)) throw new EvaluationError(`insert failed: key ${String(key)} already exists`);
      map.set(key, entry);
    }
    return new LiteralMap(map);
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: CelValue): CelValue | undefined {
    return this.#entries.get(mapKey(key))?.[1];
  }

  *keys(): Iterable<CelValue> {
    for (const [key] of this.#entries.values()) yield key;
  }
}

/** Returns the same value for equal keys: 1, 1u and 1.0 are the same key. */
function mapKey(key: CelValue): string | boolean | bigint | undefined {
  if (typeof key === "string" || typeof key === "boolean" || typeof key === "bigint") return key;
  if (key instanceof Uint) return key.value;
  return typeof key === "number" && Number.isInteger(key) ? BigInt(key) : undefined;
}

/** Returns the name of the type that `type()` returns. */
export function typeName(value: CelValue): string {
  switch (typeof value) {
    case "string":
      return "string";
    case "bigint":
      return "int";
    case "number":
      return "double";
    case "boolean":
      return "bool";
  }
  if (value === null) return "null_type";
  if (Array.isArray(value)) return "list";
  if (value instanceof MapValue) return "map";
  if (value instanceof Timestamp) return "google.protobuf.Timestamp";
  if (value instanceof Duration) return "google.protobuf.Duration";
  if (value instanceof Uint) return "uint";
  if (value instanceof Uint8Array) return "bytes";
  if (value instanceof Optional) return "optional_type";
  if (value instanceof TypeValue) return "type";
  return (value as StructValue | OpaqueValue).typeName;
}

/** Returns the number in an int, uint or double. JavaScript can compare bigints and numbers exactly. */
export function numericValueOf(value: CelValue): bigint | number | undefined {
  if (typeof value === "bigint" || typeof value === "number") return value;
  return value instanceof Uint ? value.value : undefined;
}

export function isList(value: CelValue): value is readonly CelValue[] {
  return Array.isArray(value);
}

/**
 * Returns a negative number, zero or a positive number, and NaN if one of the values is NaN. Strings are compared by
 * code points.
 */
export function compareValues(a: CelValue, b: CelValue): number {
  if (typeof a === "string" && typeof b === "string") return compareStrings(a, b);
  const numberA = numericValueOf(a);
  const numberB = numericValueOf(b);
  if (numberA !== undefined && numberB !== undefined) return compareNumbers(numberA, numberB);
  if (typeof a === "boolean" && typeof b === "boolean") return Number(a) - Number(b);
  if (a instanceof Timestamp && b instanceof Timestamp) return compareNumbers(a.nanos, b.nanos);
  if (a instanceof Duration && b instanceof Duration) return compareNumbers(a.nanos, b.nanos);
  if (a instanceof Uint8Array && b instanceof Uint8Array) return compareBytes(a, b);
  throw new EvaluationError("no such overload");
}

/** Returns NaN if one of the numbers is NaN. */
export function compareNumbers(a: bigint | number, b: bigint | number): number {
  if (a < b) return -1;
  return a > b ? 1 : a >= b ? 0 : NaN;
}

/** Compares by code points. This differs from UTF-16 order only if one of the characters is a surrogate. */
function compareStrings(a: string, b: string): number {
  if (a === b) return 0;
  const length = Math.min(a.length, b.length);
  let index = 0;
  while (index < length && a.charCodeAt(index) === b.charCodeAt(index)) index++;
  if (index === length) return a.length - b.length;
  const unitA = a.charCodeAt(index);
  const unitB = b.charCodeAt(index);
  const surrogateA = isSurrogate(unitA);
  const surrogateB = isSurrogate(unitB);
  if (surrogateA !== surrogateB) return surrogateA ? 1 : -1;
  return unitA - unitB;
}

const isSurrogate = (unit: number): boolean => unit >= 0xd800 && unit < 0xe000;

export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  for (let index = 0; index < a.length && index < b.length; index++) {
    if (a[index] !== b[index]) return a[index]! - b[index]!;
  }
  return a.length - b.length;
}
