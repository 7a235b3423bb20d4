/** Compile-time and evaluation errors. */

export interface CelIssue {
  /** Offset in the expression. */
  readonly at: number;
  readonly message: string;
}

/** Parsing stops at a syntax error. */
export class CelSyntaxError extends Error {
  override readonly name = "CelSyntaxError";
  readonly at: number;
  constructor(at: number, message: string) {
    super(message);
    this.at = at;
  }
}

/** The expression failed for these values. `||`, `&&`, `all` and `exists` can still have a result. */
export class EvaluationError extends Error {
  override readonly name: string = "EvaluationError";
}

/** The expression used up its budget. No operator of the language catches this error. */
export class OutOfBudgetError extends Error {
  override readonly name = "OutOfBudgetError";
  constructor() {
    super("operation cancelled: actual cost limit exceeded");
  }
}

/** Returns each error with its line and a mark below the position, in the format of cel-go. */
export function formatIssues(expression: string, issues: readonly CelIssue[]): string {
  return [...issues]
    .sort((a, b) => a.at - b.at)
    .map((issue) => formatIssue(expression, issue))
    .join("\n");
}

function formatIssue(expression: string, { at, message }: CelIssue): string {
  const start = expression.lastIndexOf("\n", at - 1) + 1;
  const end = expression.indexOf("\n", at);
  const source = expression.slice(start, end < 0 ? undefined : end);
  const line = expression.slice(0, start).split("\n").length;
  const column = [...expression.slice(start, at)].length;
  return `ERROR: <input>:${line}:${column + 1}: ${message}\n | ${source}\n | ${".".repeat(column)}^`;
}
