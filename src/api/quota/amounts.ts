/** Arithmetic with quantities by resource name. */
import {
  addQuantities,
  compareQuantities,
  formatQuantity,
  subtractQuantities,
  tryParseQuantity,
  zeroQuantity,
  type Quantity,
} from "../meta/quantity.ts";

export type ResourceAmounts = ReadonlyMap<string, Quantity>;

/** Invalid quantities count as zero; validation reports them. */
export function parseAmounts(list: Readonly<Record<string, string>> | undefined): ResourceAmounts {
  return new Map(
    Object.entries(list ?? {}).map(([name, text]) => [name, tryParseQuantity(text) ?? zeroQuantity] as const),
  );
}

/** The result is sorted by name. */
export function formatAmounts(amounts: ResourceAmounts): Record<string, string> {
  return Object.fromEntries(sortedNames(amounts).map((name) => [name, formatQuantity(amounts.get(name)!)]));
}

/** Returns a text such as `cpu=1,memory=2Gi`. */
export function describeResourceAmounts(amounts: ResourceAmounts): string {
  return sortedNames(amounts)
    .map((name) => `${name}=${formatQuantity(amounts.get(name)!)}`)
    .join(",");
}

export function addAmounts(left: ResourceAmounts, right: ResourceAmounts): ResourceAmounts {
  const sum = new Map(left);
  for (const [name, quantity] of right) sum.set(name, addQuantities(sum.get(name) ?? zeroQuantity, quantity));
  return sum;
}

export function subtractAmounts(left: ResourceAmounts, right: ResourceAmounts): ResourceAmounts {
  const difference = new Map(left);
  for (const [name, quantity] of right) {
    difference.set(name, subtractQuantities(difference.get(name) ?? zeroQuantity, quantity));
  }
  return difference;
}

export function maxAmounts(all: readonly ResourceAmounts[]): ResourceAmounts {
  const most = new Map<string, Quantity>();
  for (const [name, quantity] of all.flatMap((each) => [...each])) {
    if (!most.has(name) || compareQuantities(quantity, most.get(name)!) > 0) most.set(name, quantity);
  }
  return most;
}

export function maskAmounts(amounts: ResourceAmounts, names: { has(name: string): boolean }): ResourceAmounts {
  return new Map([...amounts].filter(([name]) => names.has(name)));
}

export function positiveAmounts(amounts: ResourceAmounts): ResourceAmounts {
  return new Map([...amounts].filter(([, { nanos }]) => nanos > 0n));
}

export function withoutZeroAmounts(amounts: ResourceAmounts): ResourceAmounts {
  return new Map([...amounts].filter(([, { nanos }]) => nanos !== 0n));
}

/** Returns the names whose amount is greater than in `limit`. */
export function exceededResourceNames(amounts: ResourceAmounts, limit: ResourceAmounts): ReadonlySet<string> {
  return new Set(
    [...amounts].flatMap(([name, quantity]) => {
      const most = limit.get(name);
      return most !== undefined && compareQuantities(quantity, most) > 0 ? [name] : [];
    }),
  );
}

function sortedNames(amounts: ResourceAmounts): string[] {
  return [...amounts.keys()].sort();
}
