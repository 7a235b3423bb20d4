/** Computes the capacity that a request consumes on a shareable device (KEP-5075). Pure. */
import {
  compareQuantities,
  formatQuantity,
  parseQuantity,
  quantityFromValue,
  quantityValue,
  type Quantity,
} from "#api/index.ts";
import type { CapacityRequestPolicy, CapacityRequirements, Device, DeviceCapacity } from "#api/types/resource.v1.ts";
import { getKey } from "#lib/base/index.ts";

/** Consumed amounts, by capacity name. */
export type CapacityConsumption = ReadonlyMap<string, Quantity>;

/** Returns undefined if the device has too little capacity, or its policy does not permit the amount. */
export function capacityConsumptionOf(
  device: Device,
  { requests = {} }: CapacityRequirements = {},
): CapacityConsumption | undefined {
  const { capacity = {} } = device;
  if (Object.keys(requests).some((name) => !Object.hasOwn(capacity, name))) return undefined;
  const consumption = new Map<string, Quantity>();
  for (const [name, each] of Object.entries(capacity)) {
    const amount = amountOf(each, getKey(requests, name));
    if (!isPermitted(amount, each.requestPolicy) || compareQuantities(amount, parseQuantity(each.value)) > 0)
      return undefined;
    consumption.set(name, amount);
  }
  return consumption;
}

/** Reports whether the device has capacity for `more` in addition to `taken`. */
export function hasCapacityFor(
  { capacity = {} }: Device,
  taken: readonly CapacityConsumption[],
  more: CapacityConsumption,
): boolean {
  return [...more].every(([name, { nanos }]) => {
    const total = taken.reduce((sum, each) => sum + (each.get(name)?.nanos ?? 0n), nanos);
    return total <= parseQuantity(capacity[name]!.value).nanos;
  });
}

export function formatConsumption(consumption: CapacityConsumption): Record<string, string> {
  return Object.fromEntries([...consumption].map(([name, amount]) => [name, formatQuantity(amount)]));
}

export function parseConsumption(amounts: Readonly<Record<string, string>> = {}): CapacityConsumption {
  return new Map(Object.entries(amounts).map(([name, text]) => [name, parseQuantity(text)]));
}

/** Returns the requested amount, rounded up to one that the policy permits. */
function amountOf({ value, requestPolicy: policy }: DeviceCapacity, asked: string | undefined): Quantity {
  if (asked === undefined) return parseQuantity(policy?.default ?? value);
  const amount = parseQuantity(asked);
  if (policy?.validRange?.min !== undefined) {
    const min = parseQuantity(policy.validRange.min);
    if (compareQuantities(amount, min) < 0) return min;
    if (policy.validRange.step === undefined) return amount;
    const first = quantityValue(min);
    const step = quantityValue(parseQuantity(policy.validRange.step));
    const steps = (quantityValue(amount) - first + step - 1n) / step;
    return quantityFromValue(first + steps * step, "BinarySI");
  }
  const valid = policy?.validValues?.map(parseQuantity).find((each) => compareQuantities(amount, each) <= 0);
  return valid ?? amount;
}

function isPermitted(amount: Quantity, policy: CapacityRequestPolicy | undefined): boolean {
  const { validRange, validValues = [], default: usual } = policy ?? {};
  if (usual !== undefined && compareQuantities(amount, parseQuantity(usual)) === 0) return true;
  if (validRange?.max !== undefined) return compareQuantities(amount, parseQuantity(validRange.max)) <= 0;
  return validValues.length === 0 || validValues.some((each) => compareQuantities(amount, parseQuantity(each)) === 0);
}
