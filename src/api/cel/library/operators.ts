/** Arithmetic, comparison and indexing. `&&`, `||` and `?:` are in the evaluator, because they can skip operands. */
import { EvaluationError } from "../errors.ts";
import { areEqual } from "../equality.ts";
import { define, type Overload } from "../functions.ts";
import { union } from "../merging-lists.ts";
import { timestampOf } from "../time.ts";
import {
  type Budget,
  compareValues,
  Duration,
  type MapValue,
  Optional,
  Timestamp,
  Uint,
  type Value,
} from "../values.ts";

const int64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n };
const uint64Max = 2n ** 64n - 1n;

export function toInt(value: bigint): bigint {
  if (value < int64.min || value > int64.max) throw new EvaluationError("integer overflow");
  return value;
}

export function toUint(value: bigint): Uint {
  if (value < 0n || value > uint64Max) throw new EvaluationError("unsigned integer overflow");
  return new Uint(value);
}

function toDuration(nanos: bigint): Duration {
  if (nanos < int64.min || nanos > int64.max) throw new EvaluationError("integer overflow");
  return new Duration(nanos);
}

function toTimestamp(nanos: bigint, { offsetMinutes }: Timestamp): Timestamp {
  const timestamp = timestampOf(nanos, offsetMinutes);
  if (!timestamp) throw new EvaluationError("timestamp overflow");
  return timestamp;
}

type Integers = (a: bigint, b: bigint) => bigint;

function divisor(value: bigint, message: string): bigint {
  if (value === 0n) throw new EvaluationError(message);
  return value;
}

/** Defines an operator on ints, uints and doubles. */
const arithmetic = (name: string, exact: Integers, doubles?: (a: number, b: number) => number): readonly Overload[] => [
  define(`${name}(int, int): int`, (a: bigint, b: bigint) => toInt(exact(a, b))),
  define(`${name}(uint, uint): uint`, (a: Uint, b: Uint) => toUint(exact(a.value, b.value))),
  ...(doubles ? [define(`${name}(double, double): double`, doubles)] : []),
];

const numbers = ["int", "uint", "double"];
const ordered = ["bool", "string", "bytes", "timestamp", "duration"];
/** Numbers of different types can be compared. */
const comparable = [
  ...numbers.flatMap((a) => numbers.map((b) => `${a}, ${b}`)),
  ...ordered.map((each) => `${each}, ${each}`),
];

const comparison = (name: string, holds: (order: number) => boolean): readonly Overload[] =>
  comparable.map((types) => define(`${name}(${types}): bool`, (a: Value, b: Value) => holds(compareValues(a, b))));

export const operators: readonly Overload[] = [
  ...arithmetic(
    "_+_",
    (a, b) => a + b,
    (a, b) => a + b,
  ),
  define("_+_(string, string): string", (a: string, b: string) => a + b),
  define("_+_(bytes, bytes): bytes", (a: Uint8Array, b: Uint8Array) => new Uint8Array([...a, ...b])),
  define("_+_(list(A), list(A)): list(A)", (a: readonly Value[], b: readonly Value[], budget: Budget) => {
    budget.spend(a.length + b.length);
    return union(a, b) ?? [...a, ...b];
  }),
  define("_+_(timestamp, duration): timestamp", (a: Timestamp, b: Duration) => toTimestamp(a.nanos + b.nanos, a)),
  define("_+_(duration, timestamp): timestamp", (a: Duration, b: Timestamp) => toTimestamp(a.nanos + b.nanos, b)),
  define("_+_(duration, duration): duration", (a: Duration, b: Duration) => toDuration(a.nanos + b.nanos)),
  ...arithmetic(
    "_-_",
    (a, b) => a - b,
    (a, b) => a - b,
  ),
  define("_-_(timestamp, duration): timestamp", (a: Timestamp, b: Duration) => toTimestamp(a.nanos - b.nanos, a)),
  define("_-_(timestamp, timestamp): duration", (a: Timestamp, b: Timestamp) => toDuration(a.nanos - b.nanos)),
  define("_-_(duration, duration): duration", (a: Duration, b: Duration) => toDuration(a.nanos - b.nanos)),
  ...arithmetic(
    "_*_",
    (a, b) => a * b,
    (a, b) => a * b,
  ),
  ...arithmetic(
    "_/_",
    (a, b) => a / divisor(b, "division by zero"),
    (a, b) => a / b,
  ),
  ...arithmetic("_%_", (a, b) => a % divisor(b, "modulus by zero")),
  define("-_(int): int", (a: bigint) => toInt(-a)),
  define("-_(double): double", (a: number) => -a),
  define("!_(bool): bool", (a: boolean) => !a),
  define("_==_(A, A): bool", areEqual),
  define("_!=_(A, A): bool", (a: Value, b: Value, budget: Budget) => !areEqual(a, b, budget)),
  ...comparison("_<_", (order) => order < 0),
  ...comparison("_<=_", (order) => order <= 0),
  ...comparison("_>_", (order) => order > 0),
  ...comparison("_>=_", (order) => order >= 0),
  define("@in(A, list(A)): bool", (value: Value, list: readonly Value[], budget: Budget) => {
    budget.spend(list.length / 10);
    return list.some((each) => areEqual(value, each, budget));
  }),
  define("@in(A, map(A, B)): bool", (key: Value, map: MapValue) => map.has(key)),
  define("_[_](list(A), int): A", (list: readonly Value[], index: bigint) => {
    const found = at(list, index);
    if (found === undefined) throw new EvaluationError(`index out of bounds: ${index}`);
    return found;
  }),
  define("_[_](map(A, B), A): B", (map: MapValue, key: Value) => {
    const found = map.get(key);
    if (found === undefined) throw new EvaluationError(`no such key: ${String(key)}`);
    return found;
  }),
  // Indexing an optional gives an optional. It is empty if there is no such element.
  ...["_[_]", "_[?_]"].flatMap((name) => [
    define(`${name}(optional(list(A)), int): optional(A)`, ({ value }: Optional, index: bigint) =>
      optional(value && at(value as readonly Value[], index)),
    ),
    define(`${name}(optional(map(A, B)), A): optional(B)`, ({ value }: Optional, key: Value) =>
      optional(value && (value as MapValue).get(key)),
    ),
  ]),
  define("_[?_](list(A), int): optional(A)", (list: readonly Value[], index: bigint) => optional(at(list, index))),
  define("_[?_](map(A, B), A): optional(B)", (map: MapValue, key: Value) => optional(map.get(key))),
];

const at = (list: readonly Value[], index: bigint): Value | undefined =>
  index >= 0n && index < list.length ? list[Number(index)] : undefined;

const optional = (value: Value | undefined): Optional => (value === undefined ? Optional.none : new Optional(value));
