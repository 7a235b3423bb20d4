/** Resource quantities: `quantity('1.5Gi').isLessThan(quantity('2Gi'))`. */
import {
  addQuantities,
  compareQuantities,
  type Quantity as Amount,
  quantityFormatMessage,
  quantityFromValue,
  subtractQuantities,
  tryParseQuantity,
} from "#api/index.ts";
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { OpaqueValue, type CelValue } from "../values.ts";

class Quantity extends OpaqueValue {
  readonly typeName = "kubernetes.Quantity";
  readonly amount: Amount;
  constructor(amount: Amount) {
    super();
    this.amount = amount;
  }
  equals(other: OpaqueValue): boolean {
    return other instanceof Quantity && other.amount.nanos === this.amount.nanos;
  }
}

export function toQuantity(text: string): CelValue {
  const amount = tryParseQuantity(text);
  if (!amount) throw new EvaluationError(quantityFormatMessage);
  return new Quantity(amount);
}

const nanosPerUnit = 1_000_000_000n;
/** Larger values are clamped to this when parsed. */
const valueMax = 2n ** 63n - 1n;

/** Returns undefined if the value has a fraction or is too large. */
function wholeValue({ amount: { nanos } }: Quantity): bigint | undefined {
  const value = nanos / nanosPerUnit;
  return value * nanosPerUnit === nanos && value < valueMax && value > -valueMax ? value : undefined;
}

const compare = (a: Quantity, b: Quantity): bigint => BigInt(compareQuantities(a.amount, b.amount));
const sign = ({ amount: { nanos } }: Quantity): bigint => (nanos > 0n ? 1n : nanos < 0n ? -1n : 0n);

export const quantityLibrary: readonly Overload[] = [
  globalOverload("quantity(string): kubernetes.Quantity", toQuantity),
  globalOverload("isQuantity(string): bool", (text: string) => tryParseQuantity(text) !== undefined),
  // Upstream documents the method but implements the function.
  globalOverload("sign(kubernetes.Quantity): int", sign),
  memberOverload("kubernetes.Quantity.sign(): int", sign),
  memberOverload("kubernetes.Quantity.isInteger(): bool", (quantity: Quantity) => wholeValue(quantity) !== undefined),
  memberOverload("kubernetes.Quantity.asInteger(): int", (quantity: Quantity) => {
    const value = wholeValue(quantity);
    if (value === undefined) throw new EvaluationError("cannot convert value to integer");
    return value;
  }),
  memberOverload("kubernetes.Quantity.asApproximateFloat(): double", ({ amount }: Quantity) => {
    return Number(amount.nanos) / Number(nanosPerUnit);
  }),
  memberOverload("kubernetes.Quantity.add(kubernetes.Quantity): kubernetes.Quantity", (a: Quantity, b: Quantity) => {
    return new Quantity(addQuantities(a.amount, b.amount));
  }),
  memberOverload("kubernetes.Quantity.add(int): kubernetes.Quantity", (a: Quantity, b: bigint) => {
    return new Quantity(addQuantities(a.amount, quantityFromValue(b)));
  }),
  memberOverload("kubernetes.Quantity.sub(kubernetes.Quantity): kubernetes.Quantity", (a: Quantity, b: Quantity) => {
    return new Quantity(subtractQuantities(a.amount, b.amount));
  }),
  memberOverload("kubernetes.Quantity.sub(int): kubernetes.Quantity", (a: Quantity, b: bigint) => {
    return new Quantity(subtractQuantities(a.amount, quantityFromValue(b)));
  }),
  memberOverload("kubernetes.Quantity.compareTo(kubernetes.Quantity): int", compare),
  memberOverload(
    "kubernetes.Quantity.isLessThan(kubernetes.Quantity): bool",
    (a: Quantity, b: Quantity) => compare(a, b) < 0n,
  ),
  memberOverload("kubernetes.Quantity.isGreaterThan(kubernetes.Quantity): bool", (a: Quantity, b: Quantity) => {
    return compare(a, b) > 0n;
  }),
];
