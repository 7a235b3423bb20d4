/**
 * Converts JSON scalars to their stored form. Quantities and times are normalized as upstream, so clients read back the
 * same text from either server.
 */
import { type Int64, isBase64, isNumeric, jsonNumber } from "#lib/base/index.ts";
import { formatQuantity, isCanonicalQuantity, quantityFormatMessage, tryParseQuantity } from "../meta/quantity.ts";
import type { Scalar } from "../schema/index.ts";
import { DecodeError } from "./errors.ts";

/** Returned for a value that has the wrong type or is out of range. The caller knows the path and builds the error. */
export const MISMATCH: unique symbol = Symbol("mismatch");

/** `value` must not be null. The result undefined (for a zero time) means that the field is absent. */
export function readScalar(scalar: Scalar, value: unknown): unknown {
  switch (scalar) {
    case "string":
    case "duration":
      return typeof value === "string" ? value : MISMATCH;
    case "bool":
      return typeof value === "boolean" ? value : MISMATCH;
    case "int32":
      return isInt32(value) ? value : MISMATCH;
    case "int64":
      if (!isInt64(value)) return MISMATCH;
      return typeof value === "number" ? jsonNumber(value) : value;
    case "float64":
      return isNumeric(value) ? jsonNumber(Number(value)) : MISMATCH;
    case "bytes":
      return typeof value === "string" ? readBase64(value) : MISMATCH;
    case "time":
      return typeof value === "string" ? readTime(value) : notAString(value);
    case "microTime":
      return typeof value === "string" ? readMicroTime(value) : notAString(value);
    case "quantity":
      return readQuantity(value);
    case "intOrString":
      return readIntOrString(value);
    case "rawExtension":
    case "fieldsV1":
    case "json":
    case "any":
      return value;
  }
}

/** Returns Go's zero value in JSON. It replaces null elements of lists and maps. */
export function zeroScalar(scalar: Scalar): unknown {
  switch (scalar) {
    case "string":
    case "bytes":
      return "";
    case "bool":
      return false;
    case "int32":
    case "int64":
    case "float64":
    case "intOrString":
      return 0;
    case "duration":
      return "0s";
    case "quantity":
      return "0";
    case "time":
    case "microTime":
    case "rawExtension":
    case "fieldsV1":
    case "json":
    case "any":
      return null;
  }
}

/**
 * Returns whether Go omits the value of a field with omitempty. Time, quantity and others are structs in Go, and never
 * omitted.
 */
export function isEmptyScalar(scalar: Scalar, value: unknown): boolean {
  switch (scalar) {
    case "string":
    case "bytes":
      return value === "";
    case "bool":
      return value === false;
    case "int32":
    case "int64":
    case "float64":
      return value === 0;
    default:
      return false;
  }
}

/** Returns the JSON type of a value, as Go's decoder names it in messages. */
export function jsonTypeNameOf(value: unknown): string {
  switch (typeof value) {
    case "string":
      return "string";
    case "number":
    case "bigint":
      return "number";
    case "boolean":
      return "bool";
    default:
      return Array.isArray(value) ? "array" : "object";
  }
}

export const isInt32 = (value: unknown): value is number => typeof value === "number" && (value | 0) === value;

/** A larger integer would make the object, and any list that contains it, unreadable for Go clients. */
export const isInt64 = (value: unknown): value is Int64 =>
  typeof value === "bigint" || (Number.isInteger(value) && Math.abs(value as number) < 2 ** 63);

function notAString(value: unknown): never {
  throw new DecodeError(`json: cannot unmarshal ${jsonTypeNameOf(value)} into Go value of type string`);
}

function readIntOrString(value: unknown): unknown {
  if (typeof value === "string" || isInt32(value)) return value;
  const what = isNumeric(value) ? `number ${value}` : jsonTypeNameOf(value);
  throw new DecodeError(`json: cannot unmarshal ${what} into Go value of type int32`);
}

function readQuantity(value: unknown): string {
  if (isCanonicalQuantity(value)) return value;
  const quantity = typeof value === "string" || isNumeric(value) ? tryParseQuantity(String(value)) : undefined;
  if (!quantity) throw new DecodeError(quantityFormatMessage);
  return formatQuantity(quantity);
}

function readBase64(value: string): string {
  const text = /[\r\n]/.test(value) ? value.replaceAll(/[\r\n]/g, "") : value;
  if (isBase64(text)) return text;
  const bad = /[^A-Za-z0-9+/]/.exec(text);
  throw new DecodeError(`illegal base64 data at input byte ${bad ? bad.index : text.length - (text.length % 4)}`);
}

const RFC3339 = /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(Z|[+-]\d\d:\d\d)$/;
const ZERO_TIME_SECONDS = -62_135_596_800;

/** The last result of `readTime`, cached because a status often repeats one timestamp in several fields. */
let lastTime: string | undefined;

/** Reads a metav1.Time, which has whole seconds and is in UTC. */
function readTime(text: string): string | undefined {
  if (text === lastTime) return lastTime;
  const parsed = parseRfc3339(text, "2006-01-02T15:04:05Z07:00");
  return parsed.seconds === ZERO_TIME_SECONDS ? undefined : (lastTime = formatUnixTime(parsed.seconds));
}

/** Reads a metav1.MicroTime, which has six digits of fraction and is in UTC. */
function readMicroTime(text: string): string | undefined {
  const parsed = parseRfc3339(text, "2006-01-02T15:04:05.000000Z07:00");
  if (parsed.seconds === ZERO_TIME_SECONDS && Number(parsed.fraction) === 0) return undefined;
  return formatUnixMicroTime(parsed.seconds, Number(parsed.fraction.padEnd(6, "0").slice(0, 6)));
}

function parseRfc3339(text: string, layout: string): { seconds: number; fraction: string } {
  const match = RFC3339.exec(text);
  const ms = match ? Date.parse(`${text.slice(0, 19)}${match[8]}`) : Number.NaN;
  if (!hasFourDigitYear(ms) || !match || !isCalendarDay(match)) {
    throw new DecodeError(
      `parsing time ${JSON.stringify(text)} as ${JSON.stringify(layout)}: cannot parse ${JSON.stringify(text)} as "2006"`,
    );
  }
  return { seconds: ms / 1000, fraction: match[7] ?? "" };
}

/** Checks the year in UTC. RFC 3339 allows only four-digit years. */
const hasFourDigitYear = (ms: number): boolean => ms >= -62_167_219_200_000 && ms < 253_402_300_800_000;

/** JavaScript's Date rolls February 30 over into March, but Go rejects it. */
function isCalendarDay([, year, month, day]: RegExpExecArray): boolean {
  return Number(day) <= new Date(Date.UTC(Number(year), Number(month), 0)).getUTCDate();
}

/** Formats as RFC 3339 in UTC without a fraction. */
export const formatUnixTime = (seconds: number): string => `${new Date(seconds * 1000).toISOString().slice(0, 19)}Z`;

/** Formats as RFC 3339 in UTC with microseconds. */
export const formatUnixMicroTime = (seconds: number, micros: number): string =>
  `${new Date(seconds * 1000).toISOString().slice(0, 19)}.${String(micros).padStart(6, "0")}Z`;
