/**
 * One step of a field path, in the text that FieldsV1 uses for it:
 *
 *   f:<name>        a field of a struct, a key of a map
 *   k:{"name":"x"}  the element of a list that has these keys
 *   v:"x"           the element of a set that has this value
 */
import { Cache } from "#lib/cache/index.ts";
import { compare, compareNumbers, isNumeric, parseJson } from "#lib/base/index.ts";

export type PathElement = string;

export const fieldElement = (name: string): PathElement => `f:${name}`;
export const keyedElement = (keys: Readonly<Record<string, unknown>>): PathElement => `k:${goJson(keys)}`;
export const valueElement = (value: unknown): PathElement => `v:${goJson(value)}`;

/** Escapes the same characters as Go's JSON encoder, because elements are compared as strings. */
function goJson(value: unknown): string {
  const text = JSON.stringify(value);
  return /[<>&\u2028\u2029]/.test(text)
    ? text.replaceAll(/[<>&\u2028\u2029]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`)
    : text;
}

/**
 * Normalizes an element that a client wrote. Returns undefined for unknown kinds of elements. Throws on invalid JSON.
 */
export function parsePathElement(text: string): PathElement | undefined {
  switch (text.slice(0, 2)) {
    case "f:":
      return text;
    case "k:":
      return keyedElement(sortedKeys(parseJson(text.slice(2)) as Record<string, unknown>));
    case "v:":
      return valueElement(parseJson(text.slice(2)));
    default:
      return undefined;
  }
}

const sortedKeys = (keys: Record<string, unknown>): Record<string, unknown> =>
  Object.fromEntries(Object.entries(keys).sort(([a], [b]) => compare(a, b)));

/** Sorts fields first, then elements by key, then elements by value. */
export function sortPathElements(elements: readonly PathElement[]): readonly PathElement[] {
  for (let index = 1; index < elements.length; index++) {
    if (compareElements(elements[index - 1]!, elements[index]!) > 0) return elements.toSorted(compareElements);
  }
  return elements;
}

function compareElements(a: PathElement, b: PathElement): number {
  const left = a[0]!;
  const right = b[0]!;
  if (left !== right) return "fkv".indexOf(left) - "fkv".indexOf(right);
  if (left === "f") return compare(a, b);
  return left === "k" ? compareEntries(entriesOf(a), entriesOf(b)) : compareValues(valueOf(a), valueOf(b));
}

const valueOf = (element: PathElement): unknown => parseJson(element.slice(2));

type Entries = readonly (readonly [string, unknown])[];

/** Parsed keys are cached because the same few elements (condition types, container names) are compared repeatedly. */
const entries = new Cache<PathElement, Entries>({
  name: "field-list-keys",
  bytesMax: 512 * 1024,
  ageMs: 5 * 60_000,
  bytesOf: (_, element) => 150 + element.length,
});
const parseEntries = (element: PathElement): Entries => Object.entries(valueOf(element) as object);
const entriesOf = (element: PathElement): Entries => entries.getOrCreate(element, parseEntries);

const typeOrder = ["number", "bigint", "string", "boolean", "object"];

function compareValues(a: unknown, b: unknown): number {
  if (isNumeric(a) && isNumeric(b)) return compareNumbers(a, b);
  if (typeof a !== typeof b) return typeOrder.indexOf(typeof a) - typeOrder.indexOf(typeof b);
  if (typeof a === "string") return compare(a, b as string);
  if (typeof a === "boolean") return Number(a) - Number(b);
  return compareEntries(Object.entries(a ?? {}), Object.entries(b ?? {}));
}

function compareEntries(a: Entries, b: Entries): number {
  for (let at = 0; at < a.length; at++) {
    const mine = a[at]!;
    const other = b[at];
    if (other === undefined) return 1;
    const order = compare(mine[0], other[0]) || compareValues(mine[1], other[1]);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

/** Formats an element for messages: `.spec`, `[name="x"]`, `[="x"]`. */
export function formatPathElement(element: PathElement): string {
  const text = element.slice(2);
  if (element.startsWith("f:")) return `.${text}`;
  const value = parseJson(text);
  if (element.startsWith("v:")) return `[=${JSON.stringify(value)}]`;
  const keys = Object.entries(value as object).map(([key, each]) => `${key}=${JSON.stringify(each)}`);
  return `[${keys.join(",")}]`;
}
