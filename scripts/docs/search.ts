/** Full-text search over the documentation. It runs in the browser, on the sections that site.ts extracts. */
import MiniSearch from "minisearch";
import { stemmer } from "stemmer";

/** The text under one heading. */
export interface SearchSection {
  readonly address: string;
  /** Title of the page. */
  readonly page: string;
  readonly heading: string;
  readonly text: string;
  /** Multiplies the section's score. */
  readonly weight: number;
}

export interface SearchResult extends SearchSection {
  /** The section's words that matched, for highlighting. */
  readonly words: readonly string[];
  readonly hasAllWords: boolean;
}

const resultsMax = 10;
/** Keeps one long page from filling the top of the list. */
const resultsPerPageMax = 2;

/** People type questions, and these words say nothing about the subject. */
const stopWords = new Set(
  `a an and are as at be by can could did do does for from get how i if in into is it its me my of on or our should so
  that the there this to we what when where which who why will with would you your`.split(/\s+/),
);

/** Apostrophes are dropped, so that "lets" matches "Let's". */
const wordsOf = (text: string): string[] => text.replace(/['’]/g, "").match(/[\p{L}\p{N}]+/gu) ?? [];

const termOf = (word: string): string | null => (stopWords.has(word.toLowerCase()) ? null : stemmer(word));

/** Indexes the sections, and returns a function that finds the best matches for a query, by BM25. */
export function createSearch(sections: readonly SearchSection[]): (query: string) => readonly SearchResult[] {
  const index = new MiniSearch({ fields: ["page", "heading", "text"], tokenize: wordsOf, processTerm: termOf });
  index.addAll(sections.map((section, id) => ({ id, ...section })));
  const isUnknown = (term: string): boolean => index.search(term, { processTerm: (same) => same }).length === 0;

  return (query) => {
    const termCount = new Set(wordsOf(query).flatMap((word) => termOf(word) ?? [])).size;
    const matches = index.search(query, {
      // The last word may be incomplete, and an unknown word may be misspelled.
      prefix: (term, position, all) => position === all.length - 1 || isUnknown(term),
      fuzzy: (term) => (term.length > 4 && isUnknown(term) ? 1 : 0),
      boost: { heading: 4, page: 2 },
      boostDocument: (id: number) => sections[id]!.weight,
    });
    const byPage = Map.groupBy(matches, ({ id }) => sections[id as number]!.page);
    return matches
      .filter((match) => byPage.get(sections[match.id as number]!.page)!.indexOf(match) < resultsPerPageMax)
      .slice(0, resultsMax)
      .map(({ id, terms, queryTerms }) => {
        const section = sections[id as number]!;
        const words = new Set(wordsOf(`${section.page} ${section.heading} ${section.text}`));
        const matched = [...words].filter((word) => terms.includes(stemmer(word)));
        return { ...section, words: matched, hasAllWords: queryTerms.length === termCount };
      });
  };
}
