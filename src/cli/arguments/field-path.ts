/** Selects and compares the fields of objects. */
import { compareQuantities, type JsonPath, parseJsonPath, tryParseQuantity } from "#api/index.ts";
import { compareNumbers, isNumeric } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";

/** Parses the JSONPath of `--sort-by` or `wait --for=jsonpath`, whose braces and leading dot are optional. */
export function parseFieldPath(text: string): JsonPath {
  const path = parseJsonPath((/^\{(.*)\}$/s.exec(text)?.[1] ?? text).replace(/^\$/, ""));
  if (!path) throw new UsageError(`${JSON.stringify(text)} is not a JSONPath expression such as {.status.phase}`);
  return path;
}

const collator = new Intl.Collator("en", { numeric: true });

/** Sorts missing values first, and numbers and quantities numerically, including numbers inside strings. */
export function compareFields(a: unknown, b: unknown): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined);
  if (isNumeric(a) && isNumeric(b)) return compareNumbers(a, b);
  const first = typeof a === "string" && tryParseQuantity(a);
  const second = typeof b === "string" && tryParseQuantity(b);
  if (first && second) return compareQuantities(first, second);
  return collator.compare(stringifyFieldValue(a), stringifyFieldValue(b));
}

export function stringifyFieldValue(value: unknown): string {
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}
