/**
 * Parses the rule of a Traefik router, in the syntax of version 2 or 3.
 *
 * @see https://doc.traefik.io/traefik/reference/routing-config/http/routing/rules-and-priority/
 */
import { canonicalHost } from "./proxy-labels.ts";

/** A conjunction of matchers. A rule matches a request if any of its alternatives does. */
export interface TraefikRuleClause {
  /** Undefined if the alternative does not name exactly one host. */
  readonly host?: string | undefined;
  /** Every matching host contains all of these words. */
  readonly words: readonly string[];
  readonly path?: { readonly path: string; readonly isExact: boolean } | undefined;
  /** If true, the alternative has further conditions, so it matches only some of these requests. */
  readonly isPartial: boolean;
}

const unknown: TraefikRuleClause = { words: [], isPartial: true };
const tokensMax = 1_000;
const alternativesMax = 1_000;

/** Returns the disjunctive normal form. An invalid or oversized rule yields one alternative that may match anything. */
export function parseTraefikRule(rule: string): readonly TraefikRuleClause[] {
  const tokens = rule.match(/`[^`]*`|"[^"]*"|\w+|&&|\|\||\S/g) ?? [];
  let isValid = tokens.length <= tokensMax;
  const skip = (token: string): boolean => isValid && tokens[0] === token && tokens.shift() !== undefined;
  const expect = (token: string): void => {
    isValid = skip(token);
  };
  const disjunction = (): readonly TraefikRuleClause[] => {
    const all = [...conjunction()];
    while (skip("||")) all.push(...conjunction());
    return all;
  };
  const conjunction = (): readonly TraefikRuleClause[] => {
    let all = operand();
    while (skip("&&")) {
      const next = operand();
      isValid &&= all.length * next.length <= alternativesMax;
      if (isValid) all = all.flatMap((left) => next.map((right) => both(left, right)));
    }
    return all;
  };
  const operand = (): readonly TraefikRuleClause[] => {
    if (skip("!")) {
      operand();
      return [unknown];
    }
    if (skip("(")) {
      const inner = disjunction();
      expect(")");
      return inner;
    }
    const name = tokens.shift()?.toLowerCase() ?? "";
    const values: string[] = [];
    expect("(");
    do {
      const token = tokens.shift() ?? "";
      // A backslash between double quotes would start an escape sequence.
      isValid &&= /^(`[^`]*`|"[^"\\]*")$/.test(token);
      values.push(token.slice(1, -1));
    } while (skip(","));
    expect(")");
    return values.map((value) => matcherOf(name, value));
  };
  const alternatives = disjunction();
  return isValid && tokens.length === 0 ? alternatives : [unknown];
}

/** Excludes the placeholders of version 2, and paths that no request has once it is normalized. */
export const isPlainPath = (path: string): boolean =>
  /^\/[\w.~@:+,=!/-]*$/.test(path) && !/\/(\/|\.\.?(\/|$))/.test(path);

function matcherOf(name: string, value: string): TraefikRuleClause {
  if (/^host(header|sni)?$/.test(name) && !value.includes("*"))
    return { host: canonicalHost(value), words: [], isPartial: false };
  if (name.startsWith("host")) return { words: wordsOf(value), isPartial: true };
  if (!/^path(prefix)?$/.test(name) || !isPlainPath(value)) return unknown;
  return { words: [], path: { path: value, isExact: name === "path" }, isPartial: false };
}

function both(left: TraefikRuleClause, right: TraefikRuleClause): TraefikRuleClause {
  const isRepeated = (["host", "path"] as const).some((key) => left[key] !== undefined && right[key] !== undefined);
  return {
    host: left.host ?? right.host,
    words: [...left.words, ...right.words],
    path: left.path ?? right.path,
    isPartial: left.isPartial || right.isPartial || isRepeated,
  };
}

/** Returns words that every match of a host pattern contains. Returns none if the pattern is too complex to tell. */
function wordsOf(pattern: string): readonly string[] {
  const literal = pattern
    .replace(/\\[.wd-]/g, ".")
    .replace(/\[[\w.^-]+\]/g, ".")
    .replace(/.?\{[^{}\\]*\}/g, ".")
    .replace(/\([^()\\[]*\)/g, ".")
    .replace(/.?[?*]/g, ".");
  return /[^\w.^$+-]/.test(literal) ? [] : (literal.toLowerCase().match(/[\w-]+/g) ?? []);
}
