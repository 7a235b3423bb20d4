/** Optional values: `object.?spec.?replicas.orValue(1)`. */
import { AssertionError } from "#lib/base/index.ts";
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import {
  type CostBudget,
  Duration,
  isList,
  MapValue,
  numericValueOf,
  Optional,
  StructValue,
  Timestamp,
  type CelValue,
} from "../values.ts";

export const optionalLibrary: readonly Overload[] = [
  globalOverload("optional.of(A): optional(A)", (value: CelValue) => new Optional(value)),
  globalOverload("optional.none(): optional(A)", () => Optional.none),
  globalOverload("optional.ofNonZeroValue(A): optional(A)", (value: CelValue) =>
    isZero(value) ? Optional.none : new Optional(value),
  ),
  memberOverload("optional(A).hasValue(): bool", ({ value }: Optional) => value !== undefined),
  memberOverload("optional(A).value(): A", ({ value }: Optional) => {
    if (value === undefined) throw new EvaluationError("optional.none() dereference");
    return value;
  }),
  memberOverload("optional(A).or(optional(A)): optional(A)", leftToEvaluator),
  memberOverload("optional(A).orValue(A): A", leftToEvaluator),
  memberOverload("list(A).first(): optional(A)", (list: readonly CelValue[]) => new Optional(list[0])),
  memberOverload("list(A).last(): optional(A)", (list: readonly CelValue[]) => new Optional(list.at(-1))),
  globalOverload("optional.unwrap(list(optional(A))): list(A)", unwrap),
  memberOverload("list(optional(A)).unwrapOpt(): list(A)", unwrap),
];

function unwrap(list: readonly CelValue[], budget: CostBudget): readonly CelValue[] {
  budget.spend(list.length);
  return list.flatMap((each) => {
    if (!(each instanceof Optional)) throw new EvaluationError("no such overload");
    return each.value === undefined ? [] : [each.value];
  });
}

/** The evaluator implements these methods, because it evaluates the second operand only if necessary. */
function leftToEvaluator(): never {
  throw new AssertionError("implemented in evaluator.ts");
}

/** The zero value of Go's `time.Time`: the start of year 1. */
const firstInstant = -62135596800n * 1_000_000_000n;

function isZero(value: CelValue): boolean {
  if (value === null || value === false || value === "") return true;
  const number = numericValueOf(value);
  if (number !== undefined) return Number(number) === 0;
  if (isList(value) || value instanceof Uint8Array) return value.length === 0;
  if (value instanceof MapValue) return value.size === 0;
  if (value instanceof StructValue) return value.fields().length === 0;
  if (value instanceof Timestamp) return value.nanos === firstInstant;
  return value instanceof Duration && value.nanos === 0n;
}
