/**
 * Regular expressions in routes, in RE2 syntax. Matching time is proportional to text length × expression size. Both
 * are limited, because all tenants share the proxy. Pure.
 */
import { CostBudget, regexCompileCost, PatternError, Regex } from "#api/cel/index.ts";

/** Allows about 500 instructions; `[0-9a-f]{32}` has 32. */
const costMax = 5_000;
/** Total for all regular expressions in one object. Allows a few hundred typical ones. */
const costOfObjectMax = 50_000;
/** Total for all expressions that one request is matched against, which is 10 ms in the worst case. */
const workMax = 200_000;

/** The request is too long for the expressions that it must be matched against. */
export class MatchBudgetError extends Error {
  override readonly name = "MatchBudgetError";
}

/** Matching work done so far for one request. */
export interface MatchCost {
  done: number;
}

/** What an expression must match: the `whole` text, its `start` (case-insensitively), or any `part`. */
export type MatchAnchoring = "whole" | "start" | "part";

export class RouteRegex {
  /** Compilation cost, which also approximates memory use. */
  readonly cost: number;
  readonly #regex: Regex;
  /**
   * Lowercase literal prefix of every match. Comparing this prefix rules out most routes without running the
   * expression.
   */
  readonly #start: string;
  readonly #isLiteral: boolean;

  /** Throws PatternError. */
  constructor(text: string, extent: MatchAnchoring = "whole") {
    this.cost = regexCompileCost(text);
    if (this.cost > costMax) throw new PatternError(`the regular expression is too large: ${text}`);
    // Compile the text without the wrapper first, because `a)|(b` would become valid inside parentheses.
    void new Regex(text);
    // Use (?s), so that a client cannot bypass `.*` with a line break in the path.
    this.#regex = new Regex({ whole: `(?s)^(?:${text})$`, start: `(?is)^${text}`, part: text }[extent]);
    this.#start = extent === "part" ? "" : literalPrefixOf(text).toLowerCase();
    this.#isLiteral = extent === "start" && this.#start.length === text.length;
  }

  /** Throws MatchBudgetError. */
  matches(text: string, work: MatchCost): boolean {
    if (text.slice(0, this.#start.length).toLowerCase() !== this.#start) return false;
    if (this.#isLiteral) return true;
    work.done += this.#regex.size * text.length;
    if (work.done > workMax) throw new MatchBudgetError();
    return this.#regex.test(text, new CostBudget(Infinity));
  }

  /** Returns the match followed by its capture groups. Call it only after `matches` succeeds, which bounds the work. */
  groups(text: string): readonly string[] {
    return this.#regex.groups(text);
  }

  /** Replaces the first match. `replacement` refers to groups as `$1` or `${1}`. Throws MatchBudgetError. */
  replace(text: string, replacement: string): string {
    if (!this.matches(text, { done: 0 })) return text;
    const { start, end } = this.#regex.find(text, 0, new CostBudget(Infinity))!;
    const groups = this.groups(text);
    const expanded = replacement.replaceAll(/\$\{?(\d)\}?/g, (_, index: string) => groups[Number(index)] ?? "");
    return text.slice(0, start) + expanded + text.slice(end);
  }
}

/** Returns the literal prefix of every match. The expression does not have to be valid. */
export function literalPrefixOf(text: string): string {
  if (hasAlternativeAtTop(text)) return "";
  const [start = ""] = /^[\w/~:@!&',;=%-]*/.exec(text) ?? [];
  return /^[?*{]/.test(text.slice(start.length)) ? start.slice(0, -1) : start;
}

function hasAlternativeAtTop(text: string): boolean {
  // Quoted text and named classes could hide parentheses.
  if (text.includes("|") && /\\Q|\[:/.test(text)) return true;
  let depth = 0;
  for (const [token] of text.matchAll(/\\[^]|\[\^?\]?(?:\\[^]|[^\]\\])*\]?|[()|]/g)) {
    if (token === "|" && depth <= 0) return true;
    depth += Number(token === "(") - Number(token === ")");
  }
  return false;
}

/**
 * Returns a compiler for one object's expressions. The compiler throws PatternError if an expression is invalid or if
 * the total cost is too high.
 */
export function patternCompiler(): (text: string, extent?: MatchAnchoring) => RouteRegex {
  let cost = 0;
  return (text, extent) => {
    const pattern = cost > costOfObjectMax ? undefined : new RouteRegex(text, extent);
    cost += pattern?.cost ?? 0;
    if (pattern === undefined || cost > costOfObjectMax)
      throw new PatternError("so many regular expressions in one object");
    return pattern;
  };
}
