/** Reads the site navigation from docs/README.md, where each heading is a section and each list item is a page. */
import { readFileSync } from "node:fs";
import { posix } from "node:path";

export interface NavigationEntry {
  /** Path in the repository: `docs/guides/ingress.md`. */
  readonly file: string;
  readonly title: string;
}

export interface NavigationSection {
  readonly title: string;
  readonly entries: readonly NavigationEntry[];
}

export const homeFile = "docs/README.md";

export function readNavigation(): readonly NavigationSection[] {
  const [, ...sections] = readFileSync(homeFile, "utf8").split(/^## /m);
  return sections.map((text) => ({ title: text.split("\n", 1)[0], entries: entriesOf(text) }));
}

function entriesOf(text: string): readonly NavigationEntry[] {
  const items = [...text.matchAll(/^- \[([^\]]+)\]\(([^)#]+\.md)\)/gm)];
  return items.map(([, title, target]) => ({ title: title!, file: posix.join("docs", target!) }));
}

/** All Markdown files that become pages. */
export const pageFiles = (navigation: readonly NavigationSection[]): readonly string[] => [
  homeFile,
  ...navigation.flatMap(({ entries }) => entries.map(({ file }) => file)),
];

/** `docs/guides/ingress.md` → `guides/ingress/`, `docs/README.md` → the empty path, `bench/RESULTS.md` → `bench/results/`. */
export const pagePathOf = (file: string): string =>
  file
    .replace(/^docs\//, "")
    .replace(/README\.md$/, "")
    .replace(/\.(md|yaml)$/, "/")
    .toLowerCase();
