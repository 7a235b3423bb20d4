/**
 * Resource quantities: `250m`, `1.5`, `128Mi`, `1e3`. They are stored exactly, as bigints in billionths. The canonical
 * form, which the API stores, uses the largest suffix that needs no fraction.
 */
import { lookupTable } from "#lib/base/index.ts";

export type QuantityFormat = "DecimalSI" | "BinarySI" | "DecimalExponent";

export interface Quantity {
  readonly nanos: bigint;
  readonly format: QuantityFormat;
}

export const quantityFormatMessage =
  "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";

export class QuantityError extends Error {
  override readonly name = "QuantityError";
}

export const zeroQuantity: Quantity = { nanos: 0n, format: "DecimalSI" };

const nanosPerUnit = 1_000_000_000n;
const nanosPerMilli = 1_000_000n;
/** Larger values are clamped to the largest int64. Upstream clamps only values with binary suffixes. */
const nanosMax = (2n ** 63n - 1n) * nanosPerUnit;

/** The power of ten for each decimal suffix. */
const decimalSuffixes = lookupTable<number>({
  n: -9,
  u: -6,
  m: -3,
  "": 0,
  k: 3,
  M: 6,
  G: 9,
  T: 12,
  P: 15,
  E: 18,
});
const binarySuffixes = lookupTable<number>({ Ki: 10, Mi: 20, Gi: 30, Ti: 40, Pi: 50, Ei: 60 });
const decimalSuffixByExponent = new Map(Object.entries(decimalSuffixes).map(([suffix, power]) => [power, suffix]));
const binarySuffixByShift = new Map(Object.entries(binarySuffixes).map(([suffix, shift]) => [shift, suffix]));

/** Throws QuantityError. Accepts numbers, because users write `cpu: 1` in YAML. */
export function parseQuantity(text: string | number): Quantity {
  const quantity = tryParseQuantity(text);
  if (!quantity) throw new QuantityError(quantityFormatMessage);
  return quantity;
}

/** Most pods use the same few quantities. A `Cache` would add its library to the dashboard's first load. */
const parsed = /* @__PURE__ */ new Map<string | number, Quantity>();
const parsedCountMax = 1_024;

/** Maximum quantity length. Arithmetic on a megabyte of digits would take seconds. */
const textLengthMax = 1_024;

export function tryParseQuantity(text: string | number): Quantity | undefined {
  if (typeof text === "string" && text.length > textLengthMax) return undefined;
  const found = parsed.get(text);
  if (found) return found;
  const quantity = readQuantity(String(text));
  // The canonical form is short, and no slice that would retain a whole request.
  const key = quantity && formatQuantity(quantity);
  if (parsed.size === parsedCountMax) parsed.clear();
  if (key === text) parsed.set(key, quantity!);
  return quantity;
}

function readQuantity(text: string): Quantity | undefined {
  const match = /^([+-]?)([0-9]*)(?:\.([0-9]*))?(.*)$/s.exec(text.trim());
  if (!match) return undefined;
  const [, sign = "", whole = "", fraction = "", suffix = ""] = match;
  if (whole === "" && fraction === "") return undefined;
  const scale = parseSuffix(suffix);
  if (!scale) return undefined;
  const digits = BigInt(`${whole}${fraction}` || "0") << BigInt(scale.shift);
  const magnitude = scaleToNanos(digits, scale.exponent - fraction.length + 9);
  const capped = magnitude > nanosMax ? nanosMax : magnitude;
  return { nanos: sign === "-" ? -capped : capped, format: scale.format };
}

interface Scale {
  readonly exponent: number;
  readonly shift: number;
  readonly format: QuantityFormat;
}

function parseSuffix(suffix: string): Scale | undefined {
  const decimal = Object.hasOwn(decimalSuffixes, suffix) ? decimalSuffixes[suffix] : undefined;
  if (decimal !== undefined) return { exponent: decimal, shift: 0, format: "DecimalSI" };
  const binary = Object.hasOwn(binarySuffixes, suffix) ? binarySuffixes[suffix] : undefined;
  if (binary !== undefined) return { exponent: 0, shift: binary, format: "BinarySI" };
  const exponent = /^[eE]([+-]?[0-9]{1,9})$/.exec(suffix)?.[1];
  if (exponent === undefined) return undefined;
  return { exponent: Number(exponent), shift: 0, format: "DecimalExponent" };
}

/** Returns `digits × 10^power`, rounded away from zero. Extreme powers give the limit instead of a huge bigint. */
function scaleToNanos(digits: bigint, power: number): bigint {
  if (digits === 0n) return 0n;
  if (power >= 0) return power > 60 ? nanosMax : digits * 10n ** BigInt(power);
  if (-power > 400 + digits.toString().length) return 1n;
  return divideUp(digits, 10n ** BigInt(-power));
}

/** Rounds away from zero. */
function divideUp(value: bigint, divisor: bigint): bigint {
  const quotient = value / divisor;
  if (quotient * divisor === value) return quotient;
  return value < 0n ? quotient - 1n : quotient + 1n;
}

export function compareQuantities(a: Quantity, b: Quantity): -1 | 0 | 1 {
  return a.nanos < b.nanos ? -1 : a.nanos > b.nanos ? 1 : 0;
}

/** The sum has the format of `a`, unless `a` is zero. */
export function addQuantities(a: Quantity, b: Quantity): Quantity {
  return { nanos: a.nanos + b.nanos, format: a.nanos === 0n ? b.format : a.format };
}

export function subtractQuantities(a: Quantity, b: Quantity): Quantity {
  return { nanos: a.nanos - b.nanos, format: a.nanos === 0n ? b.format : a.format };
}

/** Returns the value in whole units, e.g. bytes, rounded away from zero. */
export function quantityValue(quantity: Quantity): bigint {
  return divideUp(quantity.nanos, nanosPerUnit);
}

/** Returns the value in thousandths, e.g. milli-CPUs, rounded away from zero. */
export function quantityMilliValue(quantity: Quantity): bigint {
  return divideUp(quantity.nanos, nanosPerMilli);
}

export function quantityFromMilli(milli: bigint | number, format: QuantityFormat = "DecimalSI"): Quantity {
  return { nanos: BigInt(milli) * nanosPerMilli, format };
}

export function quantityFromValue(value: bigint | number, format: QuantityFormat = "DecimalSI"): Quantity {
  return { nanos: BigInt(value) * nanosPerUnit, format };
}

/** Quantities in a ResourceList are whole thousandths. */
export function roundUpToMilli(quantity: Quantity): Quantity {
  return { nanos: divideUp(quantity.nanos, nanosPerMilli) * nanosPerMilli, format: quantity.format };
}

export function formatQuantity(quantity: Quantity): string {
  const { nanos, format } = quantity;
  if (nanos === 0n) return "0";
  // A value that no binary suffix can represent is formatted as decimal, without rounding: 1.1Gi is 1181116006400m.
  if (format === "BinarySI" && nanos % (1024n * nanosPerUnit) === 0n) return formatBinary(nanos / nanosPerUnit);
  return formatDecimal(nanos, format === "DecimalExponent");
}

function formatBinary(value: bigint): string {
  let rest = value;
  let shift = 0;
  while (rest !== 0n && rest % 1024n === 0n && shift < 60) {
    rest /= 1024n;
    shift += 10;
  }
  return `${rest}${binarySuffixByShift.get(shift) ?? ""}`;
}

function formatDecimal(nanos: bigint, asExponent: boolean): string {
  let rest = nanos;
  let exponent = -9;
  while (rest % 1000n === 0n && exponent < 18) {
    rest /= 1000n;
    exponent += 3;
  }
  if (asExponent) return exponent === 0 ? `${rest}` : `${rest}e${exponent}`;
  return `${rest}${decimalSuffixByExponent.get(exponent) ?? ""}`;
}

/** Recognizes common canonical quantities without parsing them: up to three digits, and a suffix that cannot change. */
export const isCanonicalQuantity = (text: unknown): text is string =>
  typeof text === "string" && /^[1-9]\d{0,2}(?:m|k|M|G|Ki|Mi|Gi)?$/.test(text);

/** Returns the canonical text of a quantity. Invalid text is returned unchanged; validation reports it. */
export function canonicalQuantity(text: string | number): string {
  if (isCanonicalQuantity(text)) return text;
  const quantity = tryParseQuantity(text);
  return quantity ? formatQuantity(quantity) : String(text);
}

/** Writes a plain byte count with a binary suffix where that is exact: `134217728` becomes `128Mi`. */
export function abbreviateByteQuantity(quantity: string | number): string {
  const bytes = Number(quantity);
  const suffixes = ["Ki", "Mi", "Gi", "Ti"];
  const index = suffixes.findLastIndex((_, each) => bytes > 0 && bytes % 1024 ** (each + 1) === 0);
  return index < 0 ? String(quantity) : `${bytes / 1024 ** (index + 1)}${suffixes[index]}`;
}
