/**
 * Parses and formats durations exactly as Go does.
 *
 * @see https://pkg.go.dev/time#ParseDuration
 */
import { lookupTable } from "../collections/lookup-table.ts";

/** Go's units in nanoseconds. Microseconds are written with a `u`, the micro sign or the Greek letter mu. */
export const durationUnits = lookupTable<number>({
  ns: 1,
  us: 1e3,
  "\u00b5s": 1e3,
  "\u03bcs": 1e3,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3_600e9,
});

/** The magnitude of the most negative int64. */
const nanosMax = 2n ** 63n;
const digitsMax = 19;

/**
 * Parses a duration such as `1h30m`, `-.5s`, `500us` or `0`.
 *
 * @returns milliseconds, possibly with a fraction, or undefined if `text` is not a duration
 */
export function parseDuration(text: string, units = durationUnits): number | undefined {
  const nanos = parseDurationNanos(text, units);
  return nanos === undefined ? undefined : Number(nanos) / 1e6;
}

/** Returns nanoseconds, or undefined if `text` is not a duration or exceeds an int64, which is about 292 years. */
export function parseDurationNanos(text: string, units = durationUnits): bigint | undefined {
  const isNegative = text.startsWith("-");
  const terms = isNegative || text.startsWith("+") ? text.slice(1) : text;
  if (terms === "0") return 0n;
  const term = /(\d*)(?:\.(\d*))?([^\d.]+)/y;
  let total = 0n;
  do {
    const [, whole = "", fraction = "", name = ""] = term.exec(terms) ?? [];
    if (whole + fraction === "" || !Object.hasOwn(units, name)) return undefined;
    // Converting a megabyte of digits would take seconds.
    const digits = whole.replace(/^0+/, "");
    if (digits.length > digitsMax) return undefined;
    const unit = units[name]!;
    total += BigInt(digits) * BigInt(unit) + nanosOfFraction(fraction, unit);
  } while (term.lastIndex < terms.length);
  if (isNegative) return total <= nanosMax ? -total : undefined;
  return total < nanosMax ? total : undefined;
}

/**
 * Converts a fraction as Go does: ignores digits that do not fit in 63 bits, multiplies in floating point, and
 * truncates the product.
 */
function nanosOfFraction(digits: string, unit: number): bigint {
  let numerator = 0n;
  let scale = 1;
  for (const digit of digits) {
    const next = numerator * 10n + BigInt(digit);
    if (next > nanosMax || scale === Infinity) break;
    numerator = next;
    scale *= 10;
  }
  return BigInt(Math.trunc(Number(numerator) * (unit / scale)));
}

/** Formats milliseconds like Go's `Duration.String`: `1h0m30s`, `1.234s`, `352ms`, `0s`. */
export const formatDuration = (ms: number): string => formatDurationNanos(Math.round(ms * 1e6));

export function formatDurationNanos(nanos: number): string {
  if (nanos === 0) return "0s";
  if (nanos < 0) return `-${formatDurationNanos(-nanos)}`;
  if (nanos < 1e3) return `${nanos}ns`;
  if (nanos < 1e6) return `${nanos / 1e3}µs`;
  if (nanos < 1e9) return `${nanos / 1e6}ms`;
  const hours = nanos >= 3_600e9 ? `${Math.floor(nanos / 3_600e9)}h` : "";
  const minutes = nanos >= 60e9 ? `${Math.floor(nanos / 60e9) % 60}m` : "";
  const seconds = ((nanos % 60e9) / 1e9).toFixed(9).replace(/\.?0+$/, "");
  return `${hours}${minutes}${seconds}s`;
}
