/** Arithmetic, comparison and indexing. `&&`, `||` and `?:` are in the evaluator, because they can skip operands. */
import { EvaluationError } from "../errors.ts";
import { celValuesEqual } from "../equality.ts";
import { globalOverload, type Overload } from "../functions.ts";
import { mergeByListMapKeys } from "../merging-lists.ts";
import { timestampOf } from "../time.ts";
import {
  type CostBudget,
  compareValues,
  Duration,
  type MapValue,
  Optional,
  Timestamp,
  Uint,
  type CelValue,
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
  globalOverload(`${name}(int, int): int`, (a: bigint, b: bigint) => toInt(exact(a, b))),
  globalOverload(`${name}(uint, uint): uint`, (a: Uint, b: Uint) => toUint(exact(a.value, b.value))),
  ...(doubles ? [globalOverload(`${name}(double, double): double`, doubles)] : []),
];

const numbers = ["int", "uint", "double"];
const ordered = ["bool", "string", "bytes", "timestamp", "duration"];
/** Numbers of different types can be compared. */
const comparable = [
  ...numbers.flatMap((a) => numbers.map((b) => `${a}, ${b}`)),
  ...ordered.map((each) => `${each}, ${each}`),
];

const comparison = (name: string, holds: (order: number) => boolean): readonly Overload[] =>
  comparable.map((types) =>
    globalOverload(`${name}(${types}): bool`, (a: CelValue, b: CelValue) => holds(compareValues(a, b))),
  );

export const operatorOverloads: readonly Overload[] = [
  ...arithmetic(
    "_+_",
    (a, b) => a + b,
    (a, b) => a + b,
  ),
  globalOverload("_+_(string, string): string", (a: string, b: string) => a + b),
  globalOverload("_+_(bytes, bytes): bytes", (a: Uint8Array, b: Uint8Array) => new Uint8Array([...a, ...b])),
  globalOverload(
    "_+_(list(A), list(A)): list(A)",
    (a: readonly CelValue[], b: readonly CelValue[], budget: CostBudget) => {
      budget.spend(a.length + b.length);
      return mergeByListMapKeys(a, b) ?? [...a, ...b];
    },
  ),
  globalOverload("_+_(timestamp, duration): timestamp", (a: Timestamp, b: Duration) =>
    toTimestamp(a.nanos + b.nanos, a),
  ),
  globalOverload("_+_(duration, timestamp): timestamp", (a: Duration, b: Timestamp) =>
    toTimestamp(a.nanos + b.nanos, b),
  ),
  globalOverload("_+_(duration, duration): duration", (a: Duration, b: Duration) => toDuration(a.nanos + b.nanos)),
  ...arithmetic(
    "_-_",
    (a, b) => a - b,
    (a, b) => a - b,
  ),
  globalOverload("_-_(timestamp, duration): timestamp", (a: Timestamp, b: Duration) =>
    toTimestamp(a.nanos - b.nanos, a),
  ),
  globalOverload("_-_(timestamp, timestamp): duration", (a: Timestamp, b: Timestamp) => toDuration(a.nanos - b.nanos)),
  globalOverload("_-_(duration, duration): duration", (a: Duration, b: Duration) => toDuration(a.nanos - b.nanos)),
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
  globalOverload("-_(int): int", (a: bigint) => toInt(-a)),
  globalOverload("-_(double): double", (a: number) => -a),
  globalOverload("!_(bool): bool", (a: boolean) => !a),
  globalOverload("_==_(A, A): bool", celValuesEqual),
  globalOverload("_!=_(A, A): bool", (a: CelValue, b: CelValue, budget: CostBudget) => !celValuesEqual(a, b, budget)),
  ...comparison("_<_", (order) => order < 0),
  ...comparison("_<=_", (order) => order <= 0),
  ...comparison("_>_", (order) => order > 0),
  ...comparison("_>=_", (order) => order >= 0),
  globalOverload("@in(A, list(A)): bool", (value: CelValue, list: readonly CelValue[], budget: CostBudget) => {
    budget.spend(list.length / 10);
    return list.some((each) => celValuesEqual(value, each, budget));
  }),
  globalOverload("@in(A, map(A, B)): bool", (key: CelValue, map: MapValue) => map.has(key)),
  globalOverload("_[_](list(A), int): A", (list: readonly CelValue[], index: bigint) => {
    const found = at(list, index);
    if (found === undefined) throw new EvaluationError(`index out of bounds: ${index}`);
    return found;
  }),
  globalOverload("_[_](map(A, B), A): B", (map: MapValue, key: CelValue) => {
    const found = map.get(key);
    if (found === undefined) throw new EvaluationError(`no such key: ${String(key)}`);
    return found;
  }),
  // Indexing an optional gives an optional. It is empty if there is no such element.
  ...["_[_]", "_[?_]"].flatMap((name) => [
    globalOverload(`${name}(optional(list(A)), int): optional(A)`, ({ value }: Optional, index: bigint) =>
      optional(value && at(value as readonly CelValue[], index)),
    ),
    globalOverload(`${name}(optional(map(A, B)), A): optional(B)`, ({ value }: Optional, key: CelValue) =>
      optional(value && (value as MapValue).get(key)),
    ),
  ]),
  globalOverload("_[?_](list(A), int): optional(A)", (list: readonly CelValue[], index: bigint) =>
    optional(at(list, index)),
  ),
  globalOverload("_[?_](map(A, B), A): optional(B)", (map: MapValue, key: CelValue) => optional(map.get(key))),
];

const at = (list: readonly CelValue[], index: bigint): CelValue | undefined =>
  index >= 0n && index < list.length ? list[Number(index)] : undefined;

const optional = (value: CelValue | undefined): Optional => (value === undefined ? Optional.none : new Optional(value));
