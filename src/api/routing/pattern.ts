/**
 * Regular expressions of routes: RE2's syntax, and the whole text must match. A match takes time in proportion to the length of
 * the text × the size of the expression. Both are limited, because all users share the proxy. Pure.
 */
import { Budget, patternCost, PatternError, Regex } from "#api/cel/index.ts";

/** The limit allows some 500 instructions; `[0-9a-f]{32}` has 32. */
const costMax = 5_000;
/** The limit applies to all expressions that one request is compared with. It takes 10 ms in the worst case. */
const workMax = 200_000;

/** The request is too long for the expressions that it has to be compared with. */
export class TooMuchWorkError extends Error {
  override readonly name = "TooMuchWorkError";
}

/** `Work` counts what the expressions have used for one request. */
export interface Work {
  done: number;
}

export class Pattern {
  /** The cost of the compilation is also a measure of the memory. */
  readonly cost: number;
  readonly #regex: Regex;

  /** Throws PatternError. */
  constructor(text: string) {
    this.cost = patternCost(text);
    if (this.cost > costMax) throw new PatternError(`the regular expression is too large: ${text}`);
    // The text is compiled alone first: `a)|(b` would be valid between parentheses.
    void new Regex(text);
    this.#regex = new Regex(`^(?:${text})$`);
  }

  /** Throws TooMuchWorkError. */
  matches(text: string, work: Work): boolean {
    work.done += this.#regex.size * text.length;
    if (work.done > workMax) throw new TooMuchWorkError();
    return this.#regex.test(text, new Budget(Infinity));
  }
}
