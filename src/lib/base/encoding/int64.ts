/**
 * JSON with 64-bit integers (docs/internals/api-server.md#large-integers). An integer is a number up to 2^53 and a
 * bigint above, so each has one representation and `===` works.
 */

/** Comparisons work with both forms. Arithmetic needs `Number(value)` or `BigInt(value)`. */
export type Int64 = number | bigint;

const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };

/** Set by scripts/library/bundle.ts. A library must not change how its host application serializes JSON. */
declare const KUBUN_IS_LIBRARY: true | undefined;

/** Defines `BigInt.prototype.toJSON`, so that `JSON.stringify` writes all digits at no cost to other values. */
function defineToJson(): void {
  // eslint-disable-next-line no-extend-native
  Object.defineProperty(BigInt.prototype, "toJSON", {
    configurable: true,
    value(this: bigint) {
      // Older runtimes can only round.
      return rawJSON ? rawJSON(String(this)) : Number(this);
    },
  });
}

if (typeof KUBUN_IS_LIBRARY === "undefined") defineToJson();

/**
 * Wraps `write` so that the `toJSON` hook is installed only while a bigint needs it. The library writes all JSON this
 * way.
 */
export const withInt64 =
  <A extends unknown[], R>(write: (...values: A) => R) =>
  (...values: A): R => {
    try {
      return write(...values);
    } catch (error) {
      if ("toJSON" in BigInt.prototype) throw error;
    }
    defineToJson();
    try {
      return write(...values);
    } finally {
      Reflect.deleteProperty(BigInt.prototype, "toJSON");
    }
  };

export const isNumeric = (value: unknown): value is number | bigint =>
  typeof value === "number" || typeof value === "bigint";

export const compareNumbers = (a: number | bigint, b: number | bigint): number => Number(a > b) - Number(a < b);

/** Returns the canonical representation of an integer. Beyond 64 bits, that is the nearest double, as in Go. */
export function jsonInteger(value: bigint): Int64 {
  const number = Number(value);
  return Number.isSafeInteger(number) || BigInt.asIntN(64, value) !== value ? number : value;
}

/** Returns what a double becomes after a JSON round trip: 1e18 becomes a bigint. */
export function jsonNumber(value: number): number | bigint {
  return isLarge(value) ? jsonInteger(BigInt(String(value))) : value;
}

const isLarge = (value: number): boolean => Math.abs(value) >= 2 ** 53 && Math.abs(value) <= 2 ** 63;

/** Like `JSON.parse`, but preserves 64-bit integers. */
export function parseJson(text: string): unknown {
  return mayHaveLargeInteger(text) ? JSON.parse(text, reviveInteger) : JSON.parse(text);
}

/** Like `response.json()`, but preserves 64-bit integers. */
export const readJson = async (response: Response): Promise<unknown> => parseJson(await response.text());

function reviveInteger(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  if (typeof value !== "number" || !isLarge(value)) return value;
  const source = context?.source ?? "";
  return /^-?\d+$/.test(source) ? jsonInteger(BigInt(source)) : value;
}

/** Number of digits in 2^53. */
const digitsMin = 16;

/** Checks only every 16th character, because any run of 16 digits must include one. */
function mayHaveLargeInteger(text: string): boolean {
  for (let at = digitsMin - 1; at < text.length; at += digitsMin) {
    if (!isDigit(text, at)) continue;
    let start = at;
    while (start > 0 && isDigit(text, start - 1)) start--;
    while (at < text.length && isDigit(text, at)) at++;
    if (at - start >= digitsMin && isDelimiter(text[start - 1]) && isDelimiter(text[at])) return true;
  }
  return false;
}

function isDigit(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return code >= 0x30 && code <= 0x39;
}

/** Distinguishes integers from digit runs in a fraction or a hash, which have other neighboring characters. */
const isDelimiter = (character = " "): boolean => ":,[]}- \t\r\n".includes(character);
