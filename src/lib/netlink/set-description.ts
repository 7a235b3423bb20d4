/**
 * Describes a set's key and data as expressions, which `nft` prints as `typeof`. `nft` needs this for a plain number,
 * whose length cannot be derived from a type. The kernel stores these bytes without interpreting them. They use
 * libnftnl's user data format: one byte of type, one byte of length, and the value.
 */
import { concatBytes } from "#lib/base/index.ts";
import { hostU32 } from "./nft-expressions.ts";

const field = (type: number, ...values: readonly Uint8Array[]): Uint8Array => {
  const value = concatBytes(values);
  return Uint8Array.of(type, value.length, ...value);
};

const expressionTypes = { payload: 7, meta: 9, concatenation: 13, numgen: 23 } as const;

const expression = (type: keyof typeof expressionTypes, parameters: readonly Uint8Array[]): Uint8Array =>
  concatBytes([field(0, hostU32(expressionTypes[type])), field(1, ...parameters)]);

const numbered = (...values: readonly number[]) => values.map((value, index) => field(index, hostU32(value)));

/** These are `ip daddr`, `ip6 daddr`, `meta l4proto`, `th dport` and `numgen random mod 1`. */
const expressions = {
  IPv4: () => expression("payload", numbered(12, 12)),
  IPv6: () => expression("payload", numbered(13, 9)),
  protocol: () => expression("meta", numbered(16)),
  port: () => expression("payload", numbered(11, 2)),
  number: () => expression("numgen", numbered(1, 1, 0)),
};

type Part = keyof typeof expressions;

const typeOf = (parts: readonly Part[]): Uint8Array =>
  parts.length === 1
    ? expressions[parts[0]!]()
    : expression(
        "concatenation",
        parts.map((part, index) => field(index, expressions[part]())),
      );

const userDataTypes = { keyTypeOf: 3, dataTypeOf: 4 } as const;

export const encodeSetUserData = (key: readonly Part[], data: readonly Part[] | undefined): Uint8Array =>
  concatBytes([
    field(userDataTypes.keyTypeOf, typeOf(key)),
    ...(data === undefined ? [] : [field(userDataTypes.dataTypeOf, typeOf(data))]),
  ]);
