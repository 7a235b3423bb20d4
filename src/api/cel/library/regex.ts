/** The functions `matches`, `find` and `findAll`. */
import { Cache } from "#lib/cache/index.ts";
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { PatternError, Regex } from "../regex.ts";
import type { CostBudget } from "../values.ts";

/**
 * Most patterns are literals in policies and are reused often. An instruction takes up to 600 bytes, and a pattern's
 * table can be as large as 400 instructions.
 */
const regexesByPattern = new Cache<string, Regex>({
  name: "cel-regexes",
  bytesMax: 60 * 1024 * 1024,
  ageMs: 10 * 60_000,
  bytesOf: ({ size }) => 600 * (size + 400),
});

const regexOf = (pattern: string): Regex => regexesByPattern.getOrCreate(pattern, compile);

function compile(pattern: string): Regex {
  try {
    return new Regex(pattern);
  } catch (error) {
    throw error instanceof PatternError ? new EvaluationError(error.message) : error;
  }
}

const matches = (text: string, pattern: string, budget: CostBudget): boolean => regexOf(pattern).test(text, budget);

/** Finds matches that do not overlap. Ignores an empty match directly after another match, as Go does. */
function findAll(text: string, pattern: string, limit: bigint, budget: CostBudget): readonly string[] {
  const regex = regexOf(pattern);
  const found: string[] = [];
  let from = 0;
  let previousEnd = -1;
  while (from <= text.length && (limit < 0n || found.length < limit)) {
    const match = regex.find(text, from, budget);
    if (!match) break;
    const { start, end } = match;
    if (end > start || start !== previousEnd) found.push(text.slice(start, end));
    previousEnd = end;
    from = end > start ? end : end + (text.codePointAt(end)! > 0xffff ? 2 : 1);
  }
  return found;
}

export const regexLibrary: readonly Overload[] = [
  globalOverload("matches(string, string): bool", matches),
  memberOverload("string.matches(string): bool", matches),
  memberOverload("string.find(string): string", (text: string, pattern: string, budget: CostBudget) => {
    const match = regexOf(pattern).find(text, 0, budget);
    return match ? text.slice(match.start, match.end) : "";
  }),
  memberOverload("string.findAll(string): list(string)", (text: string, pattern: string, budget: CostBudget) =>
    findAll(text, pattern, -1n, budget),
  ),
  memberOverload("string.findAll(string, int): list(string)", findAll),
];
