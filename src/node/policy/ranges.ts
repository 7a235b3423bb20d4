/** Sets of numbers represented as ranges, for IP blocks and ports. */
import { type Cidr, cidrSize, compare, maskedCidr } from "#lib/base/index.ts";
import { protocolNumbers, type Protocol } from "./protocol.ts";

/** Inclusive at both ends. */
export interface Range {
  readonly first: bigint;
  readonly last: bigint;
}

/** Sorted and non-overlapping. */
export type Ranges = readonly Range[];

export function mergeRanges(ranges: readonly Range[]): Ranges {
  const united: Range[] = [];
  for (const next of [...ranges].sort((a, b) => compare(a.first, b.first))) {
    const previous = united.at(-1);
    if (previous === undefined || next.first > previous.last + 1n) united.push(next);
    else if (next.last > previous.last) united[united.length - 1] = { first: previous.first, last: next.last };
  }
  return united;
}

/** Returns `range` minus `holes`. */
export function subtractRanges(range: Range, holes: readonly Range[]): Ranges {
  const left: Range[] = [];
  let { first } = range;
  for (const hole of mergeRanges(holes)) {
    if (hole.first > first) left.push({ first, last: hole.first - 1n });
    if (hole.last >= first) first = hole.last + 1n;
  }
  return first > range.last ? left : [...left, { first, last: range.last }];
}

export function cidrToRange(block: Cidr): Range {
  const first = maskedCidr(block).value;
  return { first, last: first + cidrSize(block) - 1n };
}

export function portRange(protocol: Protocol, first: number, last: number): Range {
  const base = BigInt(protocolNumbers[protocol]) << 16n;
  return { first: base | BigInt(first), last: base | BigInt(last) };
}
