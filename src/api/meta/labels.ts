/**
 * Label selectors in both forms: the text of `?labelSelector=` and `kubectl -l` (`a=b,c!=d,e in (f,g),!h`), and the
 * object with `matchLabels` and `matchExpressions` in specs.
 */
import { lookupTable } from "#lib/base/index.ts";
import type { LabelSelector, LabelSelectorRequirement } from "../types/meta.v1.ts";
import { checkLabelValue, checkQualifiedName } from "./names.ts";
import { badRequest, fieldErrorBody, forbiddenField, invalidValue, required } from "./status.ts";
import type { FieldError } from "./status.ts";

export type SelectorOperator = "=" | "==" | "!=" | "in" | "notin" | "exists" | "!" | "gt" | "lt";

export interface Requirement {
  readonly key: string;
  readonly operator: SelectorOperator;
  /** Sorted and deduplicated. */
  readonly values: readonly string[];
}

/** All requirements must hold. An empty selector matches everything, `selectNothing` matches nothing. */
export type Selector = readonly Requirement[];

export type Labels = Readonly<Record<string, string>> | undefined;

/** Matches nothing, because no value is in an empty set. */
export const selectNothing: Selector = [{ key: "", operator: "in", values: [] }];

export function selectorMatches(selector: Selector, labels: Labels): boolean {
  for (const requirement of selector) {
    if (!requirementMatches(requirement, labels)) return false;
  }
  return true;
}

/** Returns the labels as `key=value`, for indexing objects by the labels that selectors require. */
export function labelPairs(labels: Labels): readonly string[] {
  return Object.entries(labels ?? {}).map(([key, value]) => `${key}=${value}`);
}

/**
 * Returns the labels that every selected object has, as `key=value`. The result is empty if the selector requires no
 * single value.
 */
export function requiredLabels(selector: Selector): readonly string[] {
  const isOne = ({ operator, values }: Selector[number]) =>
    (operator === "=" || operator === "==" || operator === "in") && values.length === 1;
  return selector.filter(isOne).map(({ key, values }) => `${key}=${values[0]}`);
}

function requirementMatches(requirement: Requirement, labels: Labels): boolean {
  const value = labels !== undefined && Object.hasOwn(labels, requirement.key) ? labels[requirement.key] : undefined;
  switch (requirement.operator) {
    case "=":
    case "==":
    case "in":
      return value !== undefined && requirement.values.includes(value);
    case "!=":
    case "notin":
      return value === undefined || !requirement.values.includes(value);
    case "exists":
      return value !== undefined;
    case "!":
      return value === undefined;
    case "gt":
    case "lt":
      return compareIntegers(requirement, value);
  }
}

function compareIntegers(requirement: Requirement, value: string | undefined): boolean {
  const left = parseInteger(value);
  const right = parseInteger(requirement.values[0]);
  if (left === undefined || right === undefined) return false;
  return requirement.operator === "gt" ? left > right : left < right;
}

/** Returns undefined if the text is not a 64-bit integer. Also used for the node affinity operators Gt and Lt. */
export function parseInteger(text: string | undefined): bigint | undefined {
  if (text === undefined || !/^[+-]?[0-9]+$/.test(text)) return undefined;
  const value = BigInt(text.replace(/^\+/, ""));
  return BigInt.asIntN(64, value) === value ? value : undefined;
}

/** Throws BadRequest with upstream's message if the text is not a selector. */
export function parseLabelSelector(text: string): Selector {
  return new SelectorParser(text).parse();
}

export function formatSelector(selector: Selector): string {
  return selector.map(formatRequirement).join(",");
}

function formatRequirement({ key, operator, values }: Requirement): string {
  switch (operator) {
    case "=":
    case "==":
    case "!=":
      return `${key}${operator}${values[0] ?? ""}`;
    case "in":
    case "notin":
      return `${key} ${operator} (${values.join(",")})`;
    case "exists":
      return key;
    case "!":
      return `!${key}`;
    case "gt":
      return `${key}>${values[0] ?? ""}`;
    case "lt":
      return `${key}<${values[0] ?? ""}`;
  }
}

/** Selects objects that have all of these labels, like a Service's selector. An empty set matches everything. */
export function selectorFromLabels(labels: Labels): Selector {
  return sortByKey(Object.entries(labels ?? {}).map(([key, value]) => ({ key, operator: "=", values: [value] })));
}

/** An absent selector matches nothing, an empty one everything. */
export function selectorFromLabelSelector(selector: LabelSelector | undefined): Selector {
  if (!selector) return selectNothing;
  return sortByKey([
    ...selectorFromLabels(selector.matchLabels),
    ...(selector.matchExpressions ?? []).map(requirementFromExpression),
  ]);
}

const storedSelectors = new WeakMap<LabelSelector, Selector>();

/** Like `selectorFromLabelSelector`, but cached by identity. The selector must belong to an object that never changes. */
export const cachedSelectorOf = (selector: LabelSelector | undefined): Selector =>
  selector ? storedSelectors.getOrInsertComputed(selector, selectorFromLabelSelector) : selectNothing;

const expressionOperators = lookupTable<SelectorOperator>({
  In: "in",
  NotIn: "notin",
  Exists: "exists",
  DoesNotExist: "!",
  Gt: "gt",
  Lt: "lt",
});

/**
 * Converts `{key, operator, values}`. Also supports the node affinity operators Gt and Lt. Unknown operators match
 * nothing.
 */
export function requirementFromExpression(expression: LabelSelectorRequirement): Requirement {
  const operator = expressionOperators[expression.operator];
  if (!operator) return { key: expression.key, operator: "in", values: [] };
  return { key: expression.key, operator, values: sortedSet(expression.values ?? []) };
}

/** Returns the text for a selector in tables, e.g. in the column SELECTOR. */
export function formatLabelSelector(selector: LabelSelector | undefined): string {
  if (!selector) return "<none>";
  const text = formatSelector(selectorFromLabelSelector(selector));
  return text === "" ? "<none>" : text;
}

export interface LabelSelectorRules {
  /**
   * Whether values in matchExpressions must be valid label values. Some kinds skip this for compatibility with old
   * objects.
   */
  readonly checkValues?: boolean;
}

export function validateLabelSelector(
  selector: LabelSelector | undefined,
  path: string,
  rules: LabelSelectorRules = {},
): FieldError[] {
  if (!selector) return [];
  const errors = validateLabels(selector.matchLabels, `${path}.matchLabels`);
  for (const [index, expression] of (selector.matchExpressions ?? []).entries()) {
    errors.push(...validateSelectorRequirement(expression, `${path}.matchExpressions[${index}]`, rules));
  }
  return errors;
}

/** Validates an expression of a label selector or a node selector. Only node selectors can compare numbers. */
export function validateSelectorRequirement(
  expression: Partial<LabelSelectorRequirement>,
  path: string,
  rules: LabelSelectorRules & { readonly comparesNumbers?: boolean },
): FieldError[] {
  const errors: FieldError[] = [];
  const values = expression.values ?? [];
  const unknownOperator = () =>
    invalidValue(`${path}.operator`, expression.operator ?? "", "not a valid selector operator");
  switch (expression.operator) {
    case "In":
    case "NotIn":
      if (values.length === 0) {
        errors.push(required(`${path}.values`, "must be specified when `operator` is 'In' or 'NotIn'"));
      }
      break;
    case "Exists":
    case "DoesNotExist":
      if (values.length > 0) {
        const detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
        errors.push(forbiddenField(`${path}.values`, detail));
      }
      break;
    case "Gt":
    case "Lt":
      if (!rules.comparesNumbers) errors.push(unknownOperator());
      else if (values.length !== 1) {
        errors.push(required(`${path}.values`, "must be specified single value when `operator` is 'Lt' or 'Gt'"));
      }
      break;
    default:
      errors.push(unknownOperator());
  }
  errors.push(...validateLabelName(expression.key ?? "", `${path}.key`));
  if (rules.checkValues) {
    for (const [index, value] of values.entries()) {
      for (const message of checkLabelValue(value)) {
        errors.push(invalidValue(`${path}.values[${index}]`, value, message));
      }
    }
  }
  return errors;
}

export function validateLabelName(name: string, path: string): FieldError[] {
  return checkQualifiedName(name).map((message) => invalidValue(path, name, message));
}

export function validateLabels(labels: Labels, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [key, value] of Object.entries(labels ?? {}).sort(byFirst)) {
    errors.push(...validateLabelName(key, path));
    for (const message of checkLabelValue(value)) errors.push(invalidValue(path, value, message));
  }
  return errors;
}

const byFirst = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number =>
  a < b ? -1 : a > b ? 1 : 0;

function sortByKey(requirements: Requirement[]): Selector {
  return requirements.sort((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0));
}

const sortedSet = (values: readonly string[]): string[] => [...new Set(values)].sort();

interface Token {
  readonly type: "symbol" | "word" | "end";
  readonly text: string;
}

const symbols = ["==", "!=", "=", "!", "(", ")", ",", ">", "<"];
const operators: ReadonlyMap<string, SelectorOperator> = new Map([
  ["=", "="],
  ["==", "=="],
  ["!=", "!="],
  ["in", "in"],
  ["notin", "notin"],
  [">", "gt"],
  ["<", "lt"],
]);

/** A recursive descent parser. `in` and `notin` are also valid as keys and values. */
class SelectorParser {
  private readonly tokens: readonly Token[];
  private position = 0;

  constructor(text: string) {
    this.tokens = tokenize(text);
  }

  parse(): Selector {
    const requirements: Requirement[] = [];
    if (this.peek().type === "end") return requirements;
    if (!this.startsRequirement()) throw this.found("!, identifier, or 'end of string'");
    for (;;) {
      requirements.push(this.requirement());
      const next = this.next();
      if (next.type === "end") return sortByKey(requirements);
      if (next.text !== "," || next.type !== "symbol") throw found(next, "',' or 'end of string'");
      if (!this.startsRequirement()) throw this.found("identifier after ','");
    }
  }

  private requirement(): Requirement {
    const negated = this.takeSymbol("!");
    const keyToken = this.next();
    if (keyToken.type !== "word") throw unparsable(`found '${keyToken.text}', expected: identifier`);
    const key = keyToken.text;
    const keyMessages = checkQualifiedName(key);
    if (keyMessages.length > 0) throw unparsable(problem("<nil>", key, keyMessages));
    if (this.peek().type === "end" || this.atSymbol(",")) {
      return { key, operator: negated ? "!" : "exists", values: [] };
    }
    // An operator cannot follow `!key`. The caller reports it.
    if (negated) return { key, operator: "!", values: [] };
    const operator = this.operator();
    const values = operator === "in" || operator === "notin" ? this.valueSet() : [this.exactValue()];
    return checkValues({ key, operator, values: sortedSet(values) });
  }

  private operator(): SelectorOperator {
    const token = this.next();
    const operator = token.type === "end" ? undefined : operators.get(token.text);
    if (!operator) throw unparsable(`found '${token.text}', expected: in, notin, =, ==, !=, gt, lt`);
    return operator;
  }

  private valueSet(): string[] {
    const open = this.next();
    if (open.type !== "symbol" || open.text !== "(") throw unparsable(`found '${open.text}' expected: '('`);
    const values: string[] = [];
    for (;;) {
      values.push(this.peek().type === "word" ? this.next().text : "");
      const next = this.next();
      if (next.type === "symbol" && next.text === ")") return values;
      if (next.type !== "symbol" || next.text !== ",") {
        throw unparsable(`found '${next.text}', expected: ',' or ')'`);
      }
    }
  }

  private exactValue(): string {
    if (this.peek().type === "end" || this.atSymbol(",")) return "";
    const token = this.next();
    if (token.type !== "word") throw unparsable(`found '${token.text}', expected: identifier`);
    return token.text;
  }

  private peek(): Token {
    return this.tokens[this.position] ?? { type: "end", text: "" };
  }

  private next(): Token {
    const token = this.peek();
    this.position++;
    return token;
  }

  private atSymbol(text: string): boolean {
    const token = this.peek();
    return token.type === "symbol" && token.text === text;
  }

  private takeSymbol(text: string): boolean {
    if (!this.atSymbol(text)) return false;
    this.position++;
    return true;
  }

  private startsRequirement(): boolean {
    return this.peek().type === "word" || this.atSymbol("!");
  }

  private found(expected: string): Error {
    return found(this.peek(), expected);
  }
}

function tokenize(text: string): Token[] {
  const tokens: Token[] = [];
  let position = 0;
  while (position < text.length) {
    const rest = text.slice(position);
    const space = /^[ \t\r\n]+/.exec(rest);
    const symbol = symbols.find((each) => rest.startsWith(each));
    const word = /^[^ \t\r\n=!(),<>]+/.exec(rest);
    const length = (space ?? word)?.[0].length ?? symbol?.length ?? 1;
    if (symbol) tokens.push({ type: "symbol", text: symbol });
    else if (word) tokens.push({ type: "word", text: word[0] });
    position += length;
  }
  return tokens;
}

function checkValues(requirement: Requirement): Requirement {
  const problems: string[] = [];
  if (requirement.operator === "gt" || requirement.operator === "lt") {
    const value = requirement.values[0];
    if (parseInteger(value) === undefined) {
      const detail = "for 'Gt', 'Lt' operators, the value must be an integer";
      problems.push(problem("values[0]", value ?? "", [detail]));
    }
  }
  for (const [index, value] of requirement.values.entries()) {
    const messages = checkLabelValue(value);
    if (messages.length > 0) problems.push(problem(`values[${index}][${requirement.key}]`, value, messages));
  }
  if (problems.length === 0) return requirement;
  throw unparsable(problems.length === 1 ? (problems[0] ?? "") : `[${problems.join(", ")}]`);
}

const problem = (path: string, value: string, messages: readonly string[]): string =>
  `${path}: ${fieldErrorBody(invalidValue(path, value, messages.join("; ")))}`;

const found = (token: Token, expected: string): Error => badRequest(`found '${token.text}', expected: ${expected}`);
const unparsable = (why: string): Error => badRequest(`unable to parse requirement: ${why}`);

/** EndpointSlice label that holds the name of its Service. */
export const serviceNameLabel = "kubernetes.io/service-name";
