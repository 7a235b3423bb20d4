/** The standard functions of CEL: sizes, strings and type conversions. */
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { formatDuration, formatTimestamp, parseGoDuration, parseTimestamp, timestampOf } from "../time.ts";
import {
  type Duration,
  type MapValue,
  type Timestamp,
  typeName,
  TypeValue,
  type Uint,
  type CelValue,
} from "../values.ts";
import { formatDouble } from "./numbers.ts";
import { toInt, toUint } from "./operators.ts";

const nanosPerSecond = 1_000_000_000n;

/** Returns the length in code points. */
export function codePointCount(text: string): number {
  let count = text.length;
  for (let at = 0; at < text.length; at++) if ((text.charCodeAt(at) & 0xfc00) === 0xdc00) count--;
  return count;
}

const sizes = {
  string: (text: string) => BigInt(codePointCount(text)),
  bytes: (bytes: Uint8Array) => BigInt(bytes.length),
  "list(A)": (list: readonly CelValue[]) => BigInt(list.length),
  "map(A, B)": (map: MapValue) => BigInt(map.size),
};

const utf8 = new TextEncoder();
const fromUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const standardLibrary: readonly Overload[] = [
  ...Object.entries(sizes).flatMap(([type, size]) => [
    globalOverload(`size(${type}): int`, size),
    memberOverload(`${type}.size(): int`, size),
  ]),
  memberOverload("string.contains(string): bool", (text: string, part: string) => text.includes(part)),
  memberOverload("string.startsWith(string): bool", (text: string, part: string) => text.startsWith(part)),
  memberOverload("string.endsWith(string): bool", (text: string, part: string) => text.endsWith(part)),

  globalOverload("type(A): type(A)", (value: CelValue) => new TypeValue(typeName(value))),
  globalOverload("dyn(A): dyn", (value: CelValue) => value),

  globalOverload("int(int): int", (value: bigint) => value),
  globalOverload("int(uint): int", ({ value }: Uint) => toInt(value)),
  globalOverload("int(double): int", (value: number) => toInt(wholePart(value))),
  globalOverload("int(string): int", (text: string) => toInt(parseWhole(text, /^[+-]?\d+$/, "ParseInt"))),
  globalOverload("int(timestamp): int", ({ nanos }: Timestamp) => (nanos - (nanos % nanosPerSecond)) / nanosPerSecond),
  globalOverload("int(duration): int", ({ nanos }: Duration) => nanos),

  globalOverload("uint(uint): uint", (value: Uint) => value),
  globalOverload("uint(int): uint", (value: bigint) => toUint(value)),
  globalOverload("uint(double): uint", (value: number) => toUint(wholePart(value))),
  globalOverload("uint(string): uint", (text: string) => toUint(parseWhole(text, /^\d+$/, "ParseUint"))),

  globalOverload("double(double): double", (value: number) => value),
  globalOverload("double(int): double", (value: bigint) => Number(value)),
  globalOverload("double(uint): double", ({ value }: Uint) => Number(value)),
  globalOverload("double(string): double", parseDouble),

  globalOverload("string(string): string", (text: string) => text),
  globalOverload("string(bool): string", (value: boolean) => String(value)),
  globalOverload("string(int): string", (value: bigint) => String(value)),
  globalOverload("string(uint): string", ({ value }: Uint) => String(value)),
  globalOverload("string(double): string", formatDouble),
  globalOverload("string(bytes): string", (bytes: Uint8Array) => {
    try {
      return fromUtf8.decode(bytes);
    } catch {
      throw new EvaluationError("invalid UTF-8 in bytes, cannot convert to string");
    }
  }),
  globalOverload("string(timestamp): string", formatTimestamp),
  globalOverload("string(duration): string", formatDuration),

  globalOverload("bytes(bytes): bytes", (bytes: Uint8Array) => bytes),
  globalOverload("bytes(string): bytes", (text: string) => utf8.encode(text)),

  globalOverload("bool(bool): bool", (value: boolean) => value),
  globalOverload("bool(string): bool", (text: string) => {
    if (["1", "t", "T", "true", "TRUE", "True"].includes(text)) return true;
    if (["0", "f", "F", "false", "FALSE", "False"].includes(text)) return false;
    throw new EvaluationError(`strconv.ParseBool: parsing ${JSON.stringify(text)}: invalid syntax`);
  }),

  globalOverload("timestamp(timestamp): timestamp", (value: Timestamp) => value),
  globalOverload("timestamp(string): timestamp", (text: string) => {
    return parseTimestamp(text) ?? refuse(`invalid timestamp ${JSON.stringify(text)}`);
  }),
  globalOverload("timestamp(int): timestamp", (seconds: bigint) => {
    return timestampOf(seconds * nanosPerSecond) ?? refuse("timestamp overflow");
  }),

  globalOverload("duration(duration): duration", (value: Duration) => value),
  globalOverload("duration(string): duration", (text: string) => {
    return parseGoDuration(text) ?? refuse(`time: invalid duration ${JSON.stringify(text)}`);
  }),
];

function wholePart(value: number): bigint {
  if (!Number.isFinite(value)) throw new EvaluationError("integer overflow");
  return BigInt(Math.trunc(value));
}

function parseWhole(text: string, pattern: RegExp, parser: string): bigint {
  if (!pattern.test(text)) refuse(`strconv.${parser}: parsing ${JSON.stringify(text)}: invalid syntax`);
  // Longer numbers are out of range, and would be slow to parse.
  if (text.length > 1000) refuse(`strconv.${parser}: parsing ${JSON.stringify(text)}: value out of range`);
  return BigInt(text.replace("+", ""));
}

function parseDouble(text: string): number {
  const special = /^([+-]?)(inf|infinity|nan)$/i.exec(text);
  if (special) return /nan/i.test(text) ? NaN : special[1] === "-" ? -Infinity : Infinity;
  const value = /^[+-]?(\d+(?:\.\d*)?|\.\d+)([eE][+-]?\d+)?$/.test(text) ? Number(text) : NaN;
  return Number.isNaN(value) ? refuse(`strconv.ParseFloat: parsing ${JSON.stringify(text)}: invalid syntax`) : value;
}

function refuse(message: string): never {
  throw new EvaluationError(message);
}
