/** Value sizes for cost calculations: a string's characters, a list's elements or a map's entries. */
import { codePointCount } from "../library/standard.ts";
import { isList, MapValue, Optional, type CelValue } from "../values.ts";

/** Bounds on a value's size, as far as they are known before evaluation. */
export interface SizeEstimate {
  readonly min: number;
  readonly max: number;
}

/** Upstream uses saturating 64-bit arithmetic. Unlike Infinity, this number gives 0 when multiplied by 0. */
export const unboundedSize = 2 ** 64;

export const sizeEstimateBetween = (min: number, max: number): SizeEstimate => ({
  min: Math.min(min, unboundedSize),
  max: Math.min(max, unboundedSize),
});
export const exactSize = (size: number): SizeEstimate => sizeEstimateBetween(size, size);
export const sizeEstimateUpTo = (max: number): SizeEstimate => sizeEstimateBetween(0, max);
export const unknownSize = sizeEstimateUpTo(unboundedSize);

export const sizeUnion = (a: SizeEstimate, b: SizeEstimate): SizeEstimate =>
  sizeEstimateBetween(Math.min(a.min, b.min), Math.max(a.max, b.max));

export function sizeOfValue(value: CelValue): number {
  if (typeof value === "string") return codePointCount(value);
  if (typeof value !== "object") return 1;
  if (isList(value) || value instanceof Uint8Array) return value.length;
  if (value instanceof MapValue) return value.size;
  if (!(value instanceof Optional) || value.value === undefined) return 1;
  // No steps are spent on the text inside an optional, so its code points must not be counted.
  return typeof value.value === "string" ? value.value.length : sizeOfValue(value.value);
}
