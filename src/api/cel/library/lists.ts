/** List functions from Kubernetes and cel-go, including the set functions, which operate on lists. */
import { celValuesEqual } from "../equality.ts";
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { sortByKeys } from "../sort.ts";
import { type CostBudget, compareValues, Duration, isList, Uint, type CelValue } from "../values.ts";
import { toInt, toUint } from "./operators.ts";

type List = readonly CelValue[];

const rangeMax = 10_000_000n;
const comparable = ["int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes"];

/** Charges one step per element and returns the list. */
function each(list: List, budget: CostBudget): List {
  budget.spend(list.length);
  return list;
}

const extreme =
  (name: string, sign: number) =>
  (list: List, budget: CostBudget): CelValue => {
    const [first, ...rest] = each(list, budget);
    if (first === undefined) throw new EvaluationError(`${name} called on empty list`);
    return rest.reduce((best, value) => (compareValues(value, best) * sign > 0 ? value : best), first);
  };

const isSorted = (list: List, budget: CostBudget): boolean =>
  each(list, budget).every((value, index) => index === 0 || !(compareValues(list[index - 1]!, value) > 0));

/** Checks the type of each element, because the elements of a `dyn` list can have any type. */
function sum<Item extends CelValue>(
  isItem: (value: CelValue) => value is Item,
  add: (a: Item, b: Item) => Item,
  zero: Item,
) {
  return (list: List, budget: CostBudget): CelValue => {
    let total = zero;
    for (const value of each(list, budget)) {
      if (!isItem(value)) throw new EvaluationError("no such overload");
      total = add(total, value);
    }
    return total;
  };
}

const isInt = (value: CelValue): value is bigint => typeof value === "bigint";
const isDouble = (value: CelValue): value is number => typeof value === "number";
const isUint = (value: CelValue): value is Uint => value instanceof Uint;
const isDuration = (value: CelValue): value is Duration => value instanceof Duration;
const sumOfInts = sum(isInt, (a, b) => toInt(a + b), 0n);
const sumOfDoubles = sum(isDouble, (a, b) => a + b, 0);
const sumOfUints = sum(isUint, (a, b) => toUint(a.value + b.value), new Uint(0n));
const sumOfDurations = sum(isDuration, (a, b) => new Duration(toInt(a.nanos + b.nanos)), new Duration(0n));

/** Adds up a list whose element type is not known. The first element decides how to add. */
function sumOf(list: List, budget: CostBudget): CelValue {
  const [first = 0n] = list;
  if (isDouble(first)) return sumOfDoubles(list, budget);
  if (isUint(first)) return sumOfUints(list, budget);
  return isDuration(first) ? sumOfDurations(list, budget) : sumOfInts(list, budget);
}

function contains(list: List, value: CelValue, budget: CostBudget): boolean {
  return each(list, budget).some((other) => celValuesEqual(other, value, budget));
}

const containsAll = (list: List, others: List, budget: CostBudget): boolean =>
  others.every((value) => contains(list, value, budget));

function slice(list: List, start: bigint, end: bigint, budget: CostBudget): List {
  const why =
    start < 0n || end < 0n
      ? "negative indexes not supported"
      : start > end
        ? "start index must be less than or equal to end index"
        : end > list.length
          ? `list is length ${list.length}`
          : undefined;
  if (why !== undefined) throw new EvaluationError(`cannot slice(${start}, ${end}), ${why}`);
  return each(list.slice(Number(start), Number(end)), budget);
}

function flatten(list: List, depth: bigint, budget: CostBudget): List {
  if (depth < 0n) throw new EvaluationError("level must be non-negative");
  return each(list, budget).flatMap((value) =>
    isList(value) && depth > 0n ? flatten(value, depth - 1n, budget) : [value],
  );
}

function distinct(list: List, budget: CostBudget): List {
  // A set finds repeated strings and booleans faster than a search through the list.
  const seen = new Set<CelValue>();
  const others: CelValue[] = [];
  return each(list, budget).filter((value) => {
    if (typeof value === "string" || typeof value === "boolean") {
      return !seen.has(value) && seen.add(value);
    }
    return !contains(others, value, budget) && others.push(value);
  });
}

export const listLibrary: readonly Overload[] = [
  ...comparable.flatMap((type) => [
    memberOverload(`list(${type}).isSorted(): bool`, isSorted),
    memberOverload(`list(${type}).min(): ${type}`, extreme("min", -1)),
    memberOverload(`list(${type}).max(): ${type}`, extreme("max", 1)),
    memberOverload(`list(${type}).sort(): list(${type})`, (list: List, budget: CostBudget) =>
      sortByKeys(
        list.map((value) => [value, value]),
        budget,
      ),
    ),
  ]),
  // The first overload is also used for lists with an unknown element type.
  memberOverload("list(int).sum(): int", sumOf),
  memberOverload("list(uint).sum(): uint", sumOfUints),
  memberOverload("list(double).sum(): double", sumOfDoubles),
  memberOverload("list(duration).sum(): duration", sumOfDurations),
  memberOverload("list(A).indexOf(A): int", (list: List, value: CelValue, budget: CostBudget) =>
    BigInt(each(list, budget).findIndex((other) => celValuesEqual(other, value, budget))),
  ),
  memberOverload("list(A).lastIndexOf(A): int", (list: List, value: CelValue, budget: CostBudget) =>
    BigInt(each(list, budget).findLastIndex((other) => celValuesEqual(other, value, budget))),
  ),
  memberOverload("list(A).slice(int, int): list(A)", slice),
  memberOverload("list(list(A)).flatten(): list(A)", (list: List, budget: CostBudget) => flatten(list, 1n, budget)),
  memberOverload("list(dyn).flatten(int): list(dyn)", flatten),
  memberOverload("list(A).reverse(): list(A)", (list: List, budget: CostBudget) => each(list, budget).toReversed()),
  memberOverload("list(A).distinct(): list(A)", distinct),
  globalOverload("lists.range(int): list(int)", (count: bigint, budget: CostBudget) => {
    if (count < 0n) throw new EvaluationError(`lists.range: size must be non-negative, got ${count}`);
    if (count > rangeMax) {
      throw new EvaluationError(`lists.range: size ${count} exceeds maximum allowed (${rangeMax})`);
    }
    budget.spend(Number(count));
    return Array.from({ length: Number(count) }, (_, index) => BigInt(index));
  }),
  globalOverload("sets.contains(list(A), list(A)): bool", containsAll),
  globalOverload("sets.equivalent(list(A), list(A)): bool", (a: List, b: List, budget: CostBudget) => {
    return containsAll(a, b, budget) && containsAll(b, a, budget);
  }),
  globalOverload("sets.intersects(list(A), list(A)): bool", (a: List, b: List, budget: CostBudget) =>
    a.some((value) => contains(b, value, budget)),
  ),
];
