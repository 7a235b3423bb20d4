/** Replaces `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME:+other}`, `${NAME:?message}` and `$$`. */
import { ComposeError } from "../diagnostics.ts";
import type { LoadBudget } from "./budget.ts";

export interface Variables {
  get(name: string): string | undefined;
  /** Called for a variable that has neither a value nor a default. */
  onUnset(name: string): void;
  /** Called with each result in which an expression has yielded nothing. */
  onBlank?(result: string): void;
  /** Returns the variables for a default or an alternative, whose use depends on the variable `name`. */
  branchOn?(name: string): Variables;
  readonly budget: LoadBudget;
}

/** Throws ComposeError for an invalid expression, or for a required variable without a value. */
export function interpolate(text: string, variables: Variables): string {
  let result = "";
  let done = 0;
  let hasBlank = false;
  const valueOf = (expression: string): string => {
    const value = evaluate(expression, variables);
    hasBlank ||= value === "";
    return value;
  };
  for (let at = text.indexOf("$"); at >= 0; at = text.indexOf("$", done)) {
    result += text.slice(done, at);
    if (text[at + 1] === "{") {
      const end = closingBrace(text, at);
      result += valueOf(text.slice(at + 2, end));
      done = end + 1;
      continue;
    }
    const [word = ""] = /^(\$|[A-Za-z_]\w*)/.exec(text.slice(at + 1)) ?? [];
    result += word === "" || word === "$" ? "$" : valueOf(word);
    done = at + 1 + word.length;
  }
  result += text.slice(done);
  if (hasBlank) variables.onBlank?.(result);
  return result;
}

const depthMax = 100;

const invalid = (text: string) =>
  new ComposeError(`${JSON.stringify(text)} is not a valid expression; use $$ for a literal dollar sign`);

/**
 * A default may contain nested expressions and braces. If the braces are unbalanced, the last brace ends the default.
 */
function closingBrace(text: string, start: number): number {
  let depth = 0;
  for (let at = start + 1; at < text.length; at++) {
    if (text[at] === "{" && ++depth > depthMax)
      throw new ComposeError(`an expression is nested more than ${depthMax} deep`);
    if (text[at] === "}" && --depth === 0) return at;
  }
  if (text.lastIndexOf("}") > start) return text.lastIndexOf("}");
  throw invalid(text.slice(start));
}

function evaluate(expression: string, variables: Variables): string {
  const [, name, colon, operator, rest = ""] = /^([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?$/s.exec(expression) ?? [];
  if (name === undefined) throw invalid(`\${${expression}}`);
  const value = variables.get(name);
  const isSet = value !== undefined && (value !== "" || !colon);
  const branch = () => interpolate(rest, variables.branchOn?.(name) ?? variables);
  if (operator === "+") return isSet ? branch() : "";
  if (isSet) {
    variables.budget.spend(value.length, `the variable ${name}`);
    return value;
  }
  if (operator === "-") return branch();
  if (operator === "?") {
    const reason = rest === "" ? "" : `: ${interpolate(rest, variables)}`;
    throw new ComposeError(`the required variable ${name} has no value${reason}`);
  }
  variables.onUnset(name);
  return "";
}
