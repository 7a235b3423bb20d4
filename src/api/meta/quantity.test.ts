import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  abbreviateByteQuantity,
  addQuantities,
  canonicalQuantity,
  compareQuantities,
  formatQuantity,
  parseQuantity,
  quantityFromMilli,
  quantityFromValue,
  quantityMilliValue,
  quantityValue,
  roundUpToMilli,
  subtractQuantities,
  tryParseQuantity,
} from "./quantity.ts";

test.each([
  ["0", "0"],
  ["0.0", "0"],
  ["0Ki", "0"],
  ["100m", "100m"],
  ["0.1", "100m"],
  ["1000m", "1"],
  ["1.5", "1500m"],
  ["+5", "5"],
  ["-1.5", "-1500m"],
  [".5", "500m"],
  ["5.", "5"],
  ["007", "7"],
  ["1000", "1k"],
  ["10000", "10k"],
  ["1500k", "1500k"],
  ["1000k", "1M"],
  ["1E", "1E"],
  ["1024Mi", "1Gi"],
  ["1536Mi", "1536Mi"],
  ["1.5Gi", "1536Mi"],
  ["1023Ki", "1023Ki"],
  ["512Ki", "512Ki"],
  ["0.5Ki", "512"],
  ["1.1Gi", "1181116006400m"],
  ["4.8Ki", "4915200m"],
  ["507812.5Ki", "520M"],
  ["1e3", "1e3"],
  ["1E3", "1e3"],
  ["1000e-3", "1"],
  ["1.25e4", "12500"],
  ["100u", "100u"],
  ["1n", "1n"],
  ["0.1n", "1n"],
  ["9223372036854775807", "9223372036854775807"],
  ["9223372036854775808", "9223372036854775807"],
  ["100E", "9223372036854775807"],
  ["1e400", "9223372036854775807e0".slice(0, 19)],
  ["1e-400", "1e-9"],
])("%p is stored as %p", (text, canonical) => {
  expect(canonicalQuantity(text)).toBe(canonical);
});

test.each(["", ".", "-", "+", "1x", "1 k", "1KiB", "Ki", "1e", "1e1.5", "--1", "1,5", "1K", "0x10", "NaN"])(
  "rejects %p",
  (text) => {
    expect(tryParseQuantity(text)).toBeUndefined();
    expect(() => parseQuantity(text)).toThrow("quantities must match the regular expression");
  },
);

test("rounds away from zero to units and milli-units", () => {
  expect(quantityValue(parseQuantity("1.1"))).toBe(2n);
  expect(quantityValue(parseQuantity("-1.1"))).toBe(-2n);
  expect(quantityMilliValue(parseQuantity("1u"))).toBe(1n);
  expect(quantityMilliValue(parseQuantity("250m"))).toBe(250n);
  expect(quantityValue(parseQuantity("128Mi"))).toBe(134217728n);
  expect(formatQuantity(roundUpToMilli(parseQuantity("0.1005")))).toBe("101m");
});

/** Parses a number exactly as a multiple of 10^-30. */
const scales: Record<string, bigint> = {
  n: 10n ** 21n,
  u: 10n ** 24n,
  m: 10n ** 27n,
  "": 10n ** 30n,
  k: 10n ** 33n,
  M: 10n ** 36n,
  Ki: 1024n * 10n ** 30n,
  Mi: 1024n ** 2n * 10n ** 30n,
  e2: 10n ** 32n,
  "e-3": 10n ** 27n,
};
const sample = fc.record({
  sign: fc.constantFrom("", "-"),
  whole: fc.bigInt({ min: 0n, max: 999_999n }),
  fraction: fc.string({ unit: fc.constantFrom(..."0123456789"), maxLength: 6 }),
  suffix: fc.constantFrom(...Object.keys(scales)),
});
type Sample = { sign: string; whole: bigint; fraction: string; suffix: string };
const textOf = ({ sign, whole, fraction, suffix }: Sample): string =>
  `${sign}${whole}${fraction === "" ? "" : `.${fraction}`}${suffix}`;

/** Reference implementation: computes nanounits naively, rounded away from zero. */
function oracle({ sign, whole, fraction, suffix }: Sample): bigint {
  const scale = scales[suffix] ?? 0n;
  const digits = BigInt(`${whole}${fraction}`);
  const exact = (digits * scale) / 10n ** BigInt(fraction.length);
  const lost = (digits * scale) % 10n ** BigInt(fraction.length) !== 0n;
  const nanos = exact / 10n ** 21n + (lost || exact % 10n ** 21n !== 0n ? 1n : 0n);
  return sign === "-" ? -nanos : nanos;
}

describe("properties", () => {
  test("parsing agrees with the reference implementation", async () => {
    await fc.assert(fc.property(sample, (each) => expect(parseQuantity(textOf(each)).nanos).toBe(oracle(each))));
  });
  test("canonicalization preserves the value and is idempotent", async () => {
    await fc.assert(
      fc.property(sample, (each) => {
        const text = canonicalQuantity(textOf(each));
        const quantity = parseQuantity(textOf(each));
        expect(parseQuantity(text).nanos).toBe(quantity.nanos);
        expect(canonicalQuantity(text)).toBe(text);
        expect(text).not.toContain(".");
      }),
    );
  });
  test("sums, differences and order are consistent", async () => {
    await fc.assert(
      fc.property(sample, sample, (one, two) => {
        const a = parseQuantity(textOf(one));
        const b = parseQuantity(textOf(two));
        expect(compareQuantities(subtractQuantities(addQuantities(a, b), b), a)).toBe(0);
        const difference = subtractQuantities(a, b).nanos;
        expect(compareQuantities(a, b)).toBe(difference < 0n ? -1 : difference > 0n ? 1 : 0);
      }),
    );
  });
  test("round-trips through units and milli-units", async () => {
    await fc.assert(
      fc.property(fc.bigInt({ min: -(10n ** 12n), max: 10n ** 12n }), (number) => {
        expect(quantityValue(quantityFromValue(number))).toBe(number);
        expect(quantityMilliValue(quantityFromMilli(number))).toBe(number);
        expect(quantityMilliValue(parseQuantity(formatQuantity(quantityFromMilli(number))))).toBe(number);
      }),
    );
  });
});

test("a sum has the format of its first operand", () => {
  expect(formatQuantity(addQuantities(parseQuantity("512Mi"), parseQuantity("512Mi")))).toBe("1Gi");
  expect(formatQuantity(addQuantities(parseQuantity("0"), parseQuantity("1Gi")))).toBe("1Gi");
  expect(formatQuantity(subtractQuantities(parseQuantity("1"), parseQuantity("250m")))).toBe("750m");
});

test("a plain byte count gets a binary suffix only where that is exact", () => {
  expect(["134217728", "1610612736", "1000", "0", "1G"].map(abbreviateByteQuantity)).toEqual([
    "128Mi",
    "1536Mi",
    "1000",
    "0",
    "1G",
  ]);
});
