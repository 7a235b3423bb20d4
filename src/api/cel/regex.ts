/**
 * Regular expressions with the syntax and semantics of Go's `regexp`. Match time grows with text length × pattern size,
 * and is charged to the budget in advance. Only this file imports `re2js`.
 */
import { RE2JS, RE2JSSyntaxException } from "re2js";
import type { CostBudget } from "./values.ts";

// One budget step is half a microsecond in the worst case.

/** Instructions × characters that are matched in one step. */
const workPerStep = 10;
const stepsPerInstruction = 10;
/** Unicode classes have several hundred ranges. */
const stepsPerUnicodeClass = 1_000;
/** In a pattern such as `(?i)[a-\x{10ffff}]`, the other case of each character in the range is looked up. */
const stepsPerFoldedRange = 10_000;
/** The limit keeps a compiled pattern below about 15 MB. Go allows more. */
const compileStepsMax = 200_000;

/** Size limit for the DFA state cache that `test` builds as it matches. The library's default is 8 MB per pattern. */
const tableBytesMax = 256 * 1024;
/** Larger patterns skip the DFA, because it costs more than it saves. */
const tableInstructionsMax = 1_000;

export class PatternError extends Error {
  override readonly name = "PatternError";
}

export interface RegexMatch {
  readonly start: number;
  readonly end: number;
}

export class Regex {
  readonly #pattern: string;
  readonly #compiled: RE2JS;
  readonly #compileSteps: number;
  /** Number of instructions. */
  readonly size: number;

  /** Throws PatternError. */
  constructor(pattern: string) {
    this.#pattern = pattern;
    this.#compileSteps = regexCompileCost(pattern);
    if (this.#compileSteps > compileStepsMax) throw patternError("expression too large", pattern);
    this.#compiled = compile(pattern);
    this.size = this.#compiled.programSize();
  }

  test(text: string, budget: CostBudget): boolean {
    this.#pay(text.length, budget);
    if (this.size > tableInstructionsMax) return this.#compiled.matcher(text).find();
    const table = this.#compiled.re2().dfa;
    if (table.stateBudget > tableBytesMax) table.stateBudget = table.memBudget = tableBytesMax;
    return this.#compiled.test(text);
  }

  /** Returns the leftmost match that starts at `from` or later. Prefers the same alternatives as Perl. */
  find(text: string, from: number, budget: CostBudget): RegexMatch | undefined {
    // Charges for the rest of the text, because even a short match can require reading all of it: `a.*b|a`.
    this.#pay(text.length - from, budget);
    const matcher = this.#compiled.matcher(text);
    return matcher.find(from) ? { start: matcher.start(), end: matcher.end() } : undefined;
  }

  /** Returns the leftmost match followed by each group, or an empty list. A group that did not participate is empty. */
  groups(text: string): readonly string[] {
    const matcher = this.#compiled.matcher(text);
    return matcher.find() ? Array.from({ length: matcher.groupCount() + 1 }, (_, at) => matcher.group(at) ?? "") : [];
  }

  #pay(length: number, budget: CostBudget): void {
    budget.spendOnce(this.#pattern, this.#compileSteps);
    budget.spend((this.size * length) / workPerStep);
  }
}

function compile(pattern: string): RE2JS {
  try {
    return RE2JS.compile(pattern);
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    const what = error.getDescription();
    // The library sometimes omits the pattern, which Go includes in the message.
    throw patternError(what, error.getPattern() ?? (what.startsWith("trailing backslash") ? "" : pattern));
  }
}

function patternError(what: string, where: string): PatternError {
  return new PatternError(`error parsing regexp: ${what}: \`${where}\``);
}

const token = /\\Q(?:(?!\\E)[^])*|\\[^]|-(?:\\x\{|[^\0-\x7f])|\[\^?\]?|\{(\d+)(?:,(\d*))?\}|[^]/gu;

/**
 * Returns an upper bound on the compilation cost. Scans the pattern once, so it can reject `(?:a{900}…){1000}` quickly.
 */
export function regexCompileCost(pattern: string): number {
  const isFolded = /\(\?\w*i/.test(pattern);
  /** Instruction count of each open group, outermost first. */
  const groups = [0];
  /** Number of instructions that a following `{n}` would repeat. */
  let last = 0;
  let tables = 0;
  let isInClass = false;
  const add = (instructions: number): void => {
    groups[groups.length - 1]! += instructions;
  };
  for (const [text, min, max] of pattern.matchAll(token)) {
    if (/^\\p/i.test(text)) tables += stepsPerUnicodeClass;
    if (isInClass) {
      if (text === "]") isInClass = false;
      else if (text.startsWith("-") && text !== "-" && isFolded) tables += stepsPerFoldedRange;
    } else if (text === "(") {
      groups.push(1);
    } else if (text === ")") {
      last = groups.length > 1 ? groups.pop()! : groups[0]!;
      add(last);
    } else if (min !== undefined) {
      add(last * Math.max(Number(min), Number(max ?? 0)));
    } else {
      isInClass = text.startsWith("[");
      last = text.startsWith("\\Q") ? text.length : 1;
      add(last);
    }
  }
  return groups.reduce((sum, each) => sum + each) * stepsPerInstruction + tables;
}
