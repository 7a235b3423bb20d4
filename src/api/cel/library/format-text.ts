/** The method `format`: `"%s has %d".format([name, count])`. */
import { lookupTable } from "#lib/base/index.ts";
import { EvaluationError } from "../errors.ts";
import { formatDuration, formatTimestamp } from "../time.ts";
import {
  type CostBudget,
  Duration,
  isList,
  MapValue,
  Timestamp,
  typeName,
  TypeValue,
  Uint,
  type CelValue,
} from "../values.ts";
import { formatDouble } from "./numbers.ts";

const precisionDefault = 6;
/** The maximum that `toFixed` and `toExponential` accept. */
const precisionMax = 100;
const utf8 = new TextDecoder();
const toUtf8 = new TextEncoder();
const escapes = lookupTable<string>({
  "\x07": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
  '"': '\\"',
});

export const quote = (text: string): string =>
  `"${text.replace(/[\x07\b\f\n\r\t\v\\"]/g, (character) => escapes[character]!).toWellFormed()}"`;

export function formatText(text: string, values: readonly CelValue[], budget: CostBudget): string {
  let next = 0;
  const clauses = /%(?:%|(?:\.(\d*))?([^.%]?))/g;
  return text.replace(clauses, (clause: string, precision: string | undefined, verb: string) => {
    if (clause === "%%") return "%";
    if (verb === "") throw new EvaluationError("unexpected end of string");
    const index = next++;
    const value = values[index];
    if (value === undefined) throw new EvaluationError(`index ${index} out of range`);
    const digits = precision === undefined ? precisionDefault : Number(precision);
    if (digits > precisionMax) throw new EvaluationError(`precision ${digits} is too large`);
    const formatted = formatClause(verb, value, digits, budget);
    budget.spend(formatted.length / 10);
    return formatted;
  });
}

function formatClause(verb: string, value: CelValue, precision: number, budget: CostBudget): string {
  const type = typeName(value);
  const whole = value instanceof Uint ? value.value : value;
  switch (verb) {
    case "s":
      return toText(value, budget);
    case "d":
      if (typeof whole === "bigint") return String(whole);
      return refuse(`decimal clause can only be used on integers, was given ${type}`);
    case "f":
      return fixed(toDouble(value, "fixed-point"), precision);
    case "e":
      return scientific(toDouble(value, "scientific"), precision);
    case "b":
      if (typeof value === "boolean") return value ? "1" : "0";
      if (typeof whole === "bigint") return whole.toString(2);
      return refuse(`only integers and bools can be formatted as binary, was given ${type}`);
    case "o":
      if (typeof whole === "bigint") return whole.toString(8);
      return refuse(`octal clause can only be used on integers, was given ${type}`);
    case "x":
    case "X": {
      const hex =
        toHex(value, whole) ??
        refuse(`only integers, byte buffers, and strings can be formatted as hex, was given ${type}`);
      return verb === "X" ? hex.toUpperCase() : hex;
    }
    default:
      return refuse(`could not parse formatting clause: unrecognized formatting clause "${verb}"`);
  }
}

function toHex(value: CelValue, whole: CelValue): string | undefined {
  if (typeof whole === "bigint") return whole.toString(16);
  const bytes = typeof value === "string" ? toUtf8.encode(value) : value;
  return bytes instanceof Uint8Array ? bytes.toHex() : undefined;
}

/** Accepts NaN and the infinities as strings, because JSON and CEL have no literals for them. */
function toDouble(value: CelValue, clause: string): number {
  if (typeof value === "number") return value;
  if (typeof value === "string" && /^(NaN|-?Infinity)$/.test(value)) return Number(value);
  return refuse(`${clause} clause can only be used on doubles, was given ${typeName(value)}`);
}

/** Formats the number with commas between thousands: `1,234.50`. */
function fixed(value: number, precision: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "NaN" : value > 0 ? "∞" : "-∞";
  return value.toLocaleString("en-US", { minimumFractionDigits: precision, maximumFractionDigits: precision });
}

function scientific(value: number, precision: number): string {
  if (!Number.isFinite(value)) return fixed(value, precision);
  const [digits, exponent = ""] = value.toExponential(precision).split("e");
  const raised = exponent
    .replace("+", "")
    .replace(/^(-?)(\d)$/, "$10$2")
    .replace(/./g, (sign) => superscripts[sign]!);
  return `${digits}\u202f×\u202f10${raised}`;
}

const superscripts = lookupTable<string>(
  Object.fromEntries([..."⁻⁰¹²³⁴⁵⁶⁷⁸⁹"].map((raised, index) => ["-0123456789"[index]!, raised])),
);

/** A string is printed without quotes. Values inside lists and maps are printed as CEL literals. */
function toText(value: CelValue, budget: CostBudget): string {
  if (typeof value === "string") return value;
  if (typeof value === "number") return formatDouble(value);
  if (value instanceof Uint8Array) return utf8.decode(value);
  if (value instanceof Timestamp) return formatTimestamp(value);
  if (value instanceof Duration) return formatDuration(value);
  return toLiteral(value, budget);
}

function toLiteral(value: CelValue, budget: CostBudget): string {
  budget.spend(1);
  if (value === null || typeof value === "boolean" || typeof value === "bigint") return String(value);
  if (typeof value === "string") return quote(value);
  if (typeof value === "number")
    return Number.isFinite(value) ? value.toFixed(precisionDefault) : quote(formatDouble(value));
  if (value instanceof Uint) return String(value.value);
  if (value instanceof Uint8Array) return `b${quote(utf8.decode(value))}`;
  if (value instanceof Timestamp) return `timestamp("${formatTimestamp(value)}")`;
  if (value instanceof Duration) return `duration("${formatDuration(value)}")`;
  if (value instanceof TypeValue) return value.name;
  if (isList(value)) return `[${value.map((each) => toLiteral(each, budget)).join(", ")}]`;
  if (!(value instanceof MapValue)) {
    const kinds = "strings, bools, bytes, ints, doubles, maps, lists, types, durations, and timestamps";
    return refuse(`string clause can only be used on ${kinds}, was given ${typeName(value)}`);
  }
  const entries = [...value.keys()].map((key) => `${toLiteral(key, budget)}:${toLiteral(value.get(key)!, budget)}`);
  return `{${entries.sort().join(", ")}}`;
}

function refuse(message: string): never {
  throw new EvaluationError(`error during formatting: ${message}`);
}
