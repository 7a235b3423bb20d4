/**
 * Templates for `-o jsonpath`, such as `{range .items[*]}{.metadata.name}{"\n"}{end}`.
 *
 * @see https://kubernetes.io/docs/reference/kubectl/jsonpath/
 */
import { type JsonPath, parseJsonPath } from "#api/index.ts";
import { UnsupportedError, UsageError } from "../errors.ts";
import { formatGoJson, withSortedKeys } from "./format.ts";

type Template = (data: unknown) => string;

/** Throws a UsageError if the template is invalid. A path that matches nothing prints nothing. */
export function parseJsonPathTemplate(text: string): Template {
  // Even indexes are literal text, and odd ones are the expressions between braces.
  const parts = text.split(/\{((?:"(?:[^"\\]|\\.)*"|'[^']*'|[^}"'])*)\}/);
  if (parts.at(-1)!.includes("{"))
    throw new UsageError("invalid JSONPath template: an expression is not closed with }");
  const template = parseBlock(parts.entries(), false);
  return (data) => template(withSortedKeys(data));
}

function parseBlock(parts: Iterator<readonly [number, string]>, isInRange: boolean): Template {
  const nodes: Template[] = [];
  const block: Template = (data) => nodes.map((node) => node(data)).join("");
  for (let next = parts.next(); !next.done; next = parts.next()) {
    const [index, text] = next.value;
    const expression = text.trim();
    if (index % 2 === 0) nodes.push(() => text);
    else if (expression === "end" && isInRange) return block;
    else if (/^(["']).*\1$/s.test(expression)) nodes.push(() => unescape(expression.slice(1, -1)));
    else if (expression.startsWith("range ")) {
      const path = pathOf(expression.slice("range ".length).trim());
      const body = parseBlock(parts, true);
      nodes.push((data) => path(data).map(body).join(""));
    } else {
      const path = pathOf(expression);
      nodes.push((data) => path(data).map(formatValue).join(" "));
    }
  }
  if (isInRange) throw new UnsupportedError("invalid JSONPath template: {end} is missing");
  return block;
}

function pathOf(expression: string): JsonPath {
  const path = /^([$@.[]|$)/.test(expression) ? parseJsonPath(expression.replace(/^[$@]/, ""), rejectIndex) : undefined;
  if (path === undefined)
    throw new UnsupportedError(`{${expression}} is not a JSONPath expression such as {.metadata.name}`);
  return path;
}

function rejectIndex(index: number, length: number): never {
  throw new UsageError(`array index out of bounds: index ${index}, length ${length}`);
}

const unescape = (text: string): string =>
  text.replaceAll(/\\(.)/g, (_, letter: string) => ({ n: "\n", t: "\t", r: "\r" })[letter] ?? letter);

const formatValue = (value: unknown): string => (typeof value === "object" ? formatGoJson(value) : String(value));
