/** Upstream's cost for each call: the worst-case estimate, and the actual cost at evaluation. Most calls cost 1. */
import { lookupTable } from "#lib/base/index.ts";
import type { Overload } from "../functions.ts";
import type { NamedFormat } from "../library/formats.ts";
import type { Cidr } from "../library/network.ts";
import { bytesType, type CelType, formatType, stringType } from "../types.ts";
import { type CostBudget, isList, MapValue, OpaqueValue, Optional, StructValue, type CelValue } from "../values.ts";
import { literalCreationCosts } from "./constructs.ts";
import {
  sizeEstimateBetween,
  exactSize,
  type SizeEstimate,
  sizeOfValue,
  unboundedSize,
  sizeEstimateUpTo,
} from "./sizes.ts";

/** What is known about a receiver or argument before evaluation. */
export interface CallOperand extends SizeEstimate {
  readonly type: CelType;
  /** The value, if the operand is an int literal. */
  readonly literal: number | undefined;
  /** Returns the largest size of an element, if the operand is a list. */
  itemSizeMax(): number;
}

export interface CallEstimate {
  readonly cost: number;
  /** Size of the result. */
  readonly size?: SizeEstimate | undefined;
}

export type ActualCost = (values: readonly CelValue[], result: CelValue, budget: CostBudget) => number;

interface CallCost {
  /** The receiver of a method is its first operand. */
  estimate(...operands: CallOperand[]): CallEstimate;
  readonly actual: ActualCost;
}

export function estimateCall(overload: Overload, operands: readonly CallOperand[]): CallEstimate {
  return costOf(overload).estimate(...operands);
}

/**
 * `overloads` are the candidates that match the static types. If dispatch is dynamic, upstream picks the cost by
 * function name only.
 */
export function actualCostOf(overloads: readonly Overload[]): ActualCost {
  const first = overloads[0]!;
  return (overloads.length === 1 ? costOf(first) : (costs.get(first.name) ?? unit)).actual;
}

function costOf({ name, params }: Overload): CallCost {
  const types = params.map((type) => (type.kind === "simple" ? type.name : type.kind));
  return costs.get(`${name}(${types.join(", ")})`) ?? costs.get(name) ?? unit;
}

/** Keep the factors as upstream writes them, because a division would round differently. */
const scan = (size: number): number => Math.ceil(size * 0.1);
const scanTwice = (size: number): number => scan(2 * size);
const match = (text: number, pattern: number): number => scan(text + 1) * Math.ceil(pattern * 0.25);
const newList = (work: number): number => 1 + literalCreationCosts.list + work;

const isText = (type: CelType): boolean => type === stringType || type === bytesType;

const fixed = (cost: number): CallCost => ({ estimate: () => ({ cost }), actual: () => cost });
const unit = fixed(1);

/** Defines a cost that depends on the sizes of the first two operands. */
function bySizes(
  cost: (a: number, b: number) => number,
  size?: (...operands: CallOperand[]) => SizeEstimate,
): CallCost {
  return {
    estimate: (...operands) => ({ cost: cost(operands[0]!.max, operands[1]?.max ?? 1), size: size?.(...operands) }),
    actual: (values) => cost(sizeOfValue(values[0]!), sizeOfValue(values[1] ?? null)),
  };
}

const sameSize = ({ min, max }: SizeEstimate): SizeEstimate => sizeEstimateBetween(min, max);
const bothSizes = (a: SizeEstimate, b: SizeEstimate): SizeEstimate => sizeEstimateBetween(a.min + b.min, a.max + b.max);

const comparison = bySizes((a, b) => scan(Math.min(a, b)));

const inequality: CallCost = {
  estimate: comparison.estimate,
  actual(values, result, budget) {
    const a = values[0] instanceof Optional ? values[0].value : values[0];
    const b = values[1] instanceof Optional ? values[1].value : values[1];
    const areStructs = a instanceof StructValue && b instanceof StructValue;
    if (areStructs) return scan(Math.min(a.fields().length, b.fields().length));
    return a instanceof OpaqueValue ? 1 : comparison.actual(values, result, budget);
  },
};

const formatSizeMax = 64;

/** Upstream special-cases library types only for `==`. For `!=`, their size is unknown. */
const equality: CallCost = {
  estimate(a, b) {
    const name = a.type.kind === "simple" && formatType(b.type) === a.type.name ? a.type.name : "";
    if (name === "kubernetes.NamedFormat") return { cost: scan(formatSizeMax) };
    if (name === "kubernetes.URL" && b.max < unboundedSize) return { cost: scan(b.max) };
    return /^(kubernetes|net)\./.test(name) ? { cost: 1 } : comparison.estimate(a, b);
  },
  actual: inequality.actual,
};

const traversal: CallCost = {
  estimate({ type, max, itemSizeMax }) {
    if (type.kind !== "list") return { cost: scan(max) };
    return { cost: max * (isText(type.element) ? 1 + scan(itemSizeMax()) : 1) };
  },
  actual: ([value], _, budget) => traverse(value!, budget),
};

/**
 * Traversal consumes steps, because a small expression can build a list that contains the same list a huge number of
 * times.
 */
function traverse(value: CelValue, budget: CostBudget): number {
  if (typeof value === "string" || value instanceof Uint8Array) return Math.floor(value.length * 0.1);
  const parts = partsOf(value);
  if (parts === undefined) return 1;
  budget.spend(parts.length / 4);
  return parts.reduce<number>((cost, part) => cost + traverse(part, budget), 0);
}

function partsOf(value: CelValue): readonly CelValue[] | undefined {
  if (value instanceof MapValue) return [...value.keys()].flatMap((key) => [key, value.get(key)!]);
  if (value instanceof StructValue) return value.fields().flatMap((field) => [field, value.get(field)!]);
  return isList(value) ? value : undefined;
}

function sizeAfterReplace(text: SizeEstimate, part: SizeEstimate, by: SizeEstimate): SizeEstimate {
  const length = (end: keyof SizeEstimate, partSize: number, staysAsItIs: boolean): number => {
    if (partSize === 0) return (text[end] + 1) * by[end] + text[end];
    return staysAsItIs ? text[end] : Math.ceil(text[end] / partSize) * by[end];
  };
  return sizeEstimateBetween(length("min", part.max, part.max <= by.min), length("max", part.min, by.max <= part.min));
}

/** Upstream reads a negative count as an unsigned number. */
const unsigned = (count: number): number => (count < 0 ? unboundedSize : count);
const countOf = ({ literal }: CallOperand, otherwise: number): number => Math.max(literal ?? otherwise, 0);

const split = bySizes(scanTwice, (text, _, limit?: CallOperand) =>
  sizeEstimateUpTo(unsigned(limit?.literal ?? text.max)),
);

const join: CallCost = {
  estimate(list, separator?: CallOperand) {
    const items = list.type.kind === "list" ? list.max * list.itemSizeMax() : 0;
    const separators = (end: keyof SizeEstimate): number => (separator?.[end] ?? 0) * Math.max(list[end] - 1, 0);
    const size = sizeEstimateBetween(separators("min"), items + separators("max"));
    return { cost: scan(size.max), size };
  },
  actual: (_, result) => scanTwice(sizeOfValue(result)),
};

/** Defines the cost of a function that takes one step for each element of the list that it returns. */
const listOf = (length: (...operands: CallOperand[]) => number): CallCost => ({
  estimate: (...operands) => ({ cost: newList(length(...operands)), size: exactSize(length(...operands)) }),
  actual: (_, result) => newList(sizeOfValue(result)),
});

const flatten: CallCost = {
  estimate: (list, depth?: CallOperand) => ({
    cost: newList(list.max * (depth ? countOf(depth, unboundedSize) : 1)),
    size: sameSize(list),
  }),
  actual: ([list, depth = 1n]) => newList(sizeOfValue(list!) * Number(depth)),
};

const pairWork = (length: number, hasText: boolean): number => length * length * (hasText ? 2.1 : 2);

/** Upstream assumes that all pairs of elements are compared, and uses the number of pairs as the result size. */
function estimatePairs(length: number, hasText: boolean): CallEstimate {
  return { cost: newList(Math.ceil(pairWork(length, hasText))), size: sizeEstimateUpTo(length * length) };
}

export const estimateSort = (length: number, key: CelType): CallEstimate =>
  estimatePairs(length, isText(key) || key.kind === "dyn");

export function actualSortCost(keys: readonly CelValue[]): number {
  const hasText = typeof keys[0] === "string" || keys[0] instanceof Uint8Array;
  return newList(Math.floor(pairWork(keys.length, hasText)));
}

const sort: CallCost = {
  estimate: ({ max, type }) => estimateSort(max, type.kind === "list" ? type.element : type),
  actual: ([list]) => actualSortCost(list as readonly CelValue[]),
};

const distinct: CallCost = { estimate: ({ max }) => estimatePairs(max, false), actual: sort.actual };

const addressBytesMax = 16;

/** `cost` receives the CIDR prefix length in bytes and the size of the argument. */
const containment = (cost: (bytes: number, other: number) => number): CallCost => ({
  estimate: (_, other) => ({ cost: cost(addressBytesMax, other.max) }),
  actual: ([cidr, other]) => cost(Math.ceil((cidr as Cidr).block.prefixLength / 8), sizeOfValue(other!)),
});
const containsCidr = (bytes: number): number => scanTwice(bytes) + scan(bytes) + 1;

/** A named format counts as a regular expression of this length. */
const patternSizes = lookupTable<number>({
  byte: 84,
  date: 71,
  datetime: 71,
  dns1035Label: 30,
  dns1035LabelPrefix: 30,
  dns1123Label: 30,
  dns1123LabelPrefix: 30,
  dns1123Subdomain: 60,
  dns1123SubdomainPrefix: 60,
  labelValue: 40,
  qualifiedName: 60,
  uri: 1103,
  uuid: 70,
});
const estimatedPatternSize = 128;

const validate: CallCost = {
  estimate: (_, text) => ({ cost: scan(text.max) * estimatedPatternSize * 0.25 }),
  actual: ([format, text]) => match(sizeOfValue(text!), patternSizes[(format as NamedFormat).name]!),
};

/** A selector can have a requirement for every two characters. */
const selector = bySizes((_, length) => {
  const requirements = Math.ceil(length / 2) * (literalCreationCosts.list + literalCreationCosts.struct);
  return literalCreationCosts.list + scan(length) + requirements;
});

const orderings = ["_<_", "_<=_", "_>_", "_>=_"].flatMap((name) => [
  `${name}(string, string)`,
  `${name}(bytes, bytes)`,
]);

/** Costs by call. A bare name matches all overloads of a function, and a signature matches a single overload. */
const table: readonly (readonly [calls: readonly string[], cost: CallCost])[] = [
  [["_==_"], equality],
  [["_!=_"], inequality],
  [orderings, comparison],
  [["_+_(string, string)", "_+_(bytes, bytes)"], bySizes((a, b) => scan(a + b), bothSizes)],
  [["_+_(list, list)"], bySizes(() => 1, bothSizes)],
  [["@in(parameter, list)"], bySizes((_, list) => list)],

  [["bytes(string)"], bySizes(scan, ({ min, max }) => sizeEstimateBetween(min, 4 * max))],
  [["string(bytes)"], bySizes(scan, ({ min, max }) => sizeEstimateBetween(Math.floor(min / 4), max))],
  [["strings.quote"], bySizes(scan, ({ min, max }) => sizeEstimateBetween(min + 2, 2 * max + 2))],
  [["startsWith", "endsWith"], bySizes((_, part) => scan(part))],
  [["contains"], bySizes((text, part) => scan(text) * scan(part))],
  [["matches"], bySizes(match)],
  [["find", "findAll"], bySizes(match, ({ max }) => sizeEstimateUpTo(max))],
  [["lowerAscii", "upperAscii", "substring", "trim", "url", "jsonpatch.escapeKey"], bySizes(scan, sameSize)],
  [["replace"], bySizes(scanTwice, sizeAfterReplace)],
  [["split"], split],
  [["join"], join],

  [["isSorted", "sum", "min", "max", "indexOf", "lastIndexOf"], traversal],
  [["slice"], listOf((list, start, end) => unsigned(countOf(end, list.max) - countOf(start, 0)))],
  [["lists.range"], listOf((count) => countOf(count, unboundedSize))],
  [["reverse"], listOf(({ max }) => max)],
  [["flatten"], flatten],
  [["distinct"], distinct],
  [["sort(list)"], sort],
  [["sets.contains", "sets.intersects"], bySizes((a, b) => 1 + a * b)],
  [["sets.equivalent"], bySizes((a, b) => 1 + 2 * a * b)],

  [["format", "ip(string)", "isIP", "cidr", "isCIDR", "quantity", "isQuantity", "semver", "isSemver"], bySizes(scan)],
  [["ip.isCanonical"], bySizes(scanTwice)],
  [["containsIP"], containment(scanTwice)],
  [["containsIP(net.CIDR, string)"], containment((bytes, text) => scanTwice(bytes) + scan(text))],
  [["containsCIDR"], containment(containsCidr)],
  [["containsCIDR(net.CIDR, string)"], containment((bytes, text) => containsCidr(bytes) + scan(text))],
  [["validate"], validate],
  [["fieldSelector", "labelSelector"], selector],
  // The per-expression limit allows two authorization checks.
  [["check"], fixed(350_000)],
];

const costs = new Map(table.flatMap(([calls, cost]) => calls.map((call) => [call, cost] as const)));
