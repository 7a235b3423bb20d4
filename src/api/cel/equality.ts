import { pairByListMapKeys } from "./merging-lists.ts";
import {
  type CostBudget,
  charactersPerEvalStep,
  compareBytes,
  compareNumbers,
  Duration,
  isList,
  MapValue,
  numericValueOf,
  OpaqueValue,
  Optional,
  StructValue,
  Timestamp,
  TypeValue,
  type CelValue,
} from "./values.ts";

/** Implements CEL's `==`. Values of different types are not equal, except that 1, 1u and 1.0 are. */
export function celValuesEqual(a: CelValue, b: CelValue, budget: CostBudget): boolean {
  if (typeof a === "string") {
    if (typeof b !== "string" || a.length !== b.length) return false;
    budget.spend(a.length / charactersPerEvalStep);
    return a === b;
  }
  if (a === b) return typeof a !== "number" || !Number.isNaN(a);
  if (typeof a === "boolean" || a === null) return false;
  const numberA = numericValueOf(a);
  if (numberA !== undefined) {
    const numberB = numericValueOf(b);
    return numberB !== undefined && compareNumbers(numberA, numberB) === 0;
  }
  budget.spend(1);
  if (isList(a)) return isList(b) && a.length === b.length && areListsEqual(a, b, budget);
  if (a instanceof MapValue) return b instanceof MapValue && areMapsEqual(a, b, budget);
  if (a instanceof StructValue) return b instanceof StructValue && areStructsEqual(a, b, budget);
  if (a instanceof Timestamp) return b instanceof Timestamp && a.nanos === b.nanos;
  if (a instanceof Duration) return b instanceof Duration && a.nanos === b.nanos;
  if (a instanceof TypeValue) return b instanceof TypeValue && a.name === b.name;
  if (a instanceof Uint8Array) return b instanceof Uint8Array && compareBytes(a, b) === 0;
  if (a instanceof Optional) {
    if (!(b instanceof Optional)) return false;
    if (a.value === undefined || b.value === undefined) return a.value === b.value;
    return celValuesEqual(a.value, b.value, budget);
  }
  return a instanceof OpaqueValue && b instanceof OpaqueValue && a.typeName === b.typeName && a.equals(b);
}

function areListsEqual(a: readonly CelValue[], b: readonly CelValue[], budget: CostBudget): boolean {
  const pairs = pairByListMapKeys(a, b);
  if (pairs === undefined) return a.every((each, index) => celValuesEqual(each, b[index]!, budget));
  budget.spend(pairs.length);
  return pairs.every(([own, other]) => own !== undefined && celValuesEqual(own, other, budget));
}

function areMapsEqual(a: MapValue, b: MapValue, budget: CostBudget): boolean {
  if (a.size !== b.size) return false;
  for (const key of a.keys()) {
    const other = b.get(key);
    if (other === undefined || !celValuesEqual(a.get(key)!, other, budget)) return false;
  }
  return true;
}

function areStructsEqual(a: StructValue, b: StructValue, budget: CostBudget): boolean {
  const fields = a.fields();
  if (a.typeName !== b.typeName || fields.length !== b.fields().length) return false;
  if (!celValuesEqual(a.rest, b.rest, budget)) return false;
  return fields.every((field) => {
    const other = b.get(field);
    return other !== undefined && celValuesEqual(a.get(field)!, other, budget);
  });
}
