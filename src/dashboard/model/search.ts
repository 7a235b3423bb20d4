/** Ranks results in the command palette. */
import { filterMatcherOf, sortedBy } from "./filter.ts";
import type { TabName } from "./routes.ts";

export interface Searchable {
  readonly title: string;
  /** Additional search terms, such as kind and namespace. */
  readonly keywords: string;
}

/** Ranks exact title matches first, then prefix matches, then substring matches, then the rest. The sort is stable. */
export function bestMatches<T extends Searchable>(all: readonly T[], query: string, count: number): readonly T[] {
  const matches = filterMatcherOf(query);
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const rank = ({ title }: T) => {
    const lower = title.toLowerCase();
    return Math.min(
      3,
      ...words.map((word) => (lower === word ? 0 : lower.startsWith(word) ? 1 : lower.includes(word) ? 2 : 3)),
    );
  };
  return sortedBy(
    all.filter(({ title, keywords }) => matches(`${title} ${keywords}`.toLowerCase())),
    rank,
  ).slice(0, count);
}

const verbs = new Map<string, TabName>([
  ["logs", "logs"],
  ["exec", "terminal"],
  ["edit", "yaml"],
  ["history", "history"],
]);

/** Parses an optional verb: `logs web` opens the Logs tab of a match for `web`. The verbs match the CLI. */
export function parsePaletteQuery(text: string): { readonly query: string; readonly tab?: TabName } {
  const [, verb = "", query = ""] = /^\s*(\w+)\s+(.*)$/.exec(text) ?? [];
  const tab = verbs.get(verb.toLowerCase());
  return tab ? { tab, query } : { query: text };
}
