/**
 * The part of Go's text/template that `kubectl get -o go-template` commands in tutorials use: fields, variables,
 * pipelines, `range`, `if`, `with` and a few functions. Anything else is rejected.
 *
 * @see https://pkg.go.dev/text/template
 */
import { getKey, isJsonObject } from "#lib/base/index.ts";
import { UnsupportedError, UsageError } from "../errors.ts";

/** `.` and the variables in scope, such as `$` and `$name`. */
type Scope = ReadonlyMap<string, unknown>;
type Expression = (scope: Scope) => unknown;
type Block = (scope: Scope) => string;

/** Compiles a template. Both compiling and running it throw a UsageError for a template that does not work. */
export function parseGoTemplate(text: string): (data: unknown) => string {
  // Even indexes are literal text, and odd ones are actions. A `-` next to the braces trims the adjacent whitespace.
  const parts = text
    .replaceAll(/\s*\{\{- /g, "{{")
    .replaceAll(/ -\}\}\s*/g, "}}")
    .split(/\{\{(.*?)\}\}/s);
  if (parts.at(-1)!.includes("{{")) throw templateError("an action is not closed with }}");
  const { block, closer } = parseSupported(parts);
  if (closer !== undefined) throw templateError(`unexpected {{${closer}}}`);
  return (data) =>
    block(
      new Map([
        [".", data],
        ["$", data],
      ]),
    );
}

/** A template that does not compile here may still be valid in Go. */
function parseSupported(parts: readonly string[]): ReturnType<typeof parseBlock> {
  try {
    return parseBlock(parts.entries());
  } catch (error) {
    throw error instanceof UsageError ? new UnsupportedError(error.message) : error;
  }
}

type Parts = Iterator<readonly [number, string]>;

/** Reads up to the next `else` or `end` action, which it returns as `closer`. */
function parseBlock(parts: Parts): { readonly block: Block; readonly closer: string | undefined } {
  const nodes: Block[] = [];
  const block: Block = (scope) => nodes.map((node) => node(scope)).join("");
  for (let next = parts.next(); !next.done; next = parts.next()) {
    const [index, text] = next.value;
    const action = text.trim();
    if (index % 2 === 0) nodes.push(() => text);
    else if (/^(end$|else\b)/.test(action)) return { block, closer: action };
    else if (/^(range|if|with)\s/.test(action)) nodes.push(parseControl(action, parts));
    else {
      const expression = parseExpression(action);
      nodes.push((scope) => formatGoValue(expression(scope)));
    }
  }
  return { block, closer: undefined };
}

function parseControl(action: string, parts: Parts): Block {
  const [, keyword, declared, source = ""] = /^(\w+)\s+(?:([$\w\s,]+):=)?(.*)$/s.exec(action)!;
  const [valueName, keyName] = (declared?.match(/\$\w+/g) ?? []).toReversed();
  const expression = parseExpression(source);
  const { block: body, closer } = parseBlock(parts);
  const otherwise = parseElse(closer, parts);
  return (scope) => {
    const value = expression(scope);
    if (!isTrue(value)) return otherwise(scope);
    const run = (key: unknown, item: unknown) => {
      const inner = new Map(scope);
      if (keyword !== "if") inner.set(".", item);
      if (keyName !== undefined) inner.set(keyName, key);
      if (valueName !== undefined) inner.set(valueName, item);
      return body(inner);
    };
    return keyword === "range"
      ? entriesOf(value)
          .map(([key, item]) => run(key, item))
          .join("")
      : run(undefined, value);
  };
}

function parseElse(closer: string | undefined, parts: Parts): Block {
  if (closer === "end") return () => "";
  if (closer !== undefined && /^else\s+(if|with)\s/.test(closer)) return parseControl(closer.slice(4).trim(), parts);
  const rest = closer === "else" ? parseBlock(parts) : undefined;
  if (rest?.closer !== "end") throw templateError("{{end}} is missing");
  return rest.block;
}

const tokenPattern = /"(?:[^"\\]|\\.)*"|`[^`]*`|\)[.\w]*|[(|]|[^\s()|]+/g;

function parseExpression(source: string): Expression {
  const tokens = source.match(tokenPattern) ?? [];
  const expression = parsePipeline(tokens);
  if (tokens.length > 0) throw templateError(`unexpected ${tokens[0]}`);
  return expression;
}

/** Consumes tokens up to a closing parenthesis. In `a | f b`, the value of `a` is the last argument of `f`. */
function parsePipeline(tokens: string[], piped: readonly Expression[] = []): Expression {
  const name = /^[a-z]\w*$/.test(tokens[0] ?? "") && !/^(true|false)$/.test(tokens[0]!) ? tokens.shift() : undefined;
  const operands: Expression[] = [];
  while (tokens.length > 0 && !/^[|)]/.test(tokens[0]!)) operands.push(parseOperand(tokens));
  operands.push(...piped);
  const call = functions.get(name ?? "");
  if (name !== undefined && call === undefined)
    throw templateError(`the function ${name} is not supported; use one of ${[...functions.keys()].join(", ")}`);
  if (call === undefined && operands.length !== 1)
    throw templateError("expected one value, or a function with arguments");
  const command: Expression = call ? (scope) => call(...operands.map((operand) => operand(scope))) : operands[0]!;
  if (tokens[0] !== "|") return command;
  tokens.shift();
  return parsePipeline(tokens, [command]);
}

function parseOperand(tokens: string[]): Expression {
  const token = tokens.shift()!;
  if (token === "(") {
    const inner = parsePipeline(tokens);
    const closing = tokens.shift();
    if (closing === undefined) throw templateError("a parenthesis is not closed");
    return (scope) => readFields(inner(scope), closing.slice(1));
  }
  const [, variable = ".", fields] = /^(?=[$.])(\$\w*)?((?:\.\w+)*|\.)$/.exec(token) ?? [];
  if (fields !== undefined) {
    return (scope) => {
      if (!scope.has(variable)) throw templateError(`the variable ${variable} is not defined`);
      return readFields(scope.get(variable), fields);
    };
  }
  try {
    const constant: unknown = token.startsWith("`") ? token.slice(1, -1) : JSON.parse(token);
    return () => constant;
  } catch {
    throw templateError(`unexpected ${token}`);
  }
}

const readFields = (value: unknown, fields: string): unknown => index(value, ...fields.split(".").filter(Boolean));

function index(value: unknown, ...keys: readonly unknown[]): unknown {
  return keys.reduce((item: unknown, key) => {
    if (!Array.isArray(item)) return isJsonObject(item) ? getKey(item, String(key)) : undefined;
    if (typeof key !== "number" || !(key in item)) throw templateError(`a list has no element ${String(key)}`);
    return item[key] as unknown;
  }, value);
}

const functions = new Map<string, (...values: readonly unknown[]) => unknown>([
  ["index", index],
  ["len", (value) => (typeof value === "string" ? value.length : entriesOf(value).length)],
  ["not", (value) => !isTrue(value)],
  ["and", (...values) => values.at(values.findIndex((value) => !isTrue(value)))],
  ["or", (...values) => values.at(values.findIndex(isTrue))],
  ["eq", (first, ...others) => others.includes(first)],
  ["ne", (first, second) => first !== second],
  ["printf", (format, ...values) => printf(String(format), [...values])],
  ["base64decode", decodeBase64],
]);

function printf(format: string, values: unknown[]): string {
  return format.replaceAll(/%(-?)(\d{0,3})(.?)/g, (verb, left: string, width: string, letter: string) => {
    if (letter === "%") return "%";
    if (!/[svd]/.test(letter)) throw templateError(`printf supports %s, %v and %d, not ${verb}`);
    return formatGoValue(values.shift())[left ? "padEnd" : "padStart"](Number(width));
  });
}

function decodeBase64(value: unknown): string {
  try {
    return new TextDecoder().decode(Uint8Array.fromBase64(value as string));
  } catch {
    throw templateError("the argument of base64decode is missing or is not base64");
  }
}

/** Maps are sorted by key, as in Go. */
function entriesOf(value: unknown): readonly (readonly [string | number, unknown])[] {
  if (Array.isArray(value)) return [...(value as unknown[]).entries()];
  if (isJsonObject(value)) return Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1));
  throw templateError(`${formatGoValue(value)} is neither a list nor a map`);
}

const isTrue = (value: unknown): boolean =>
  typeof value === "object" && value !== null ? Object.keys(value).length > 0 : Boolean(value);

/** Formats a value as Go's `%v` does. */
export function formatGoValue(value: unknown): string {
  if (value === undefined || value === null) return "<no value>";
  if (Array.isArray(value)) return `[${value.map(formatGoValue).join(" ")}]`;
  if (!isJsonObject(value)) return String(value);
  return `map[${entriesOf(value)
    .map(([key, item]) => `${key}:${formatGoValue(item)}`)
    .join(" ")}]`;
}

const templateError = (reason: string): UsageError => new UsageError(`invalid template: ${reason}`);
