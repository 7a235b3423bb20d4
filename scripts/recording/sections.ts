/** Reads and replaces generated sections in Markdown, between `<!-- written by WRITER -->` and `<!-- end -->`. Pure. */

const beginOf = (writer: string): string => `<!-- written by ${writer} -->`;
const end = "<!-- end -->";

/** Wraps the text in its two markers. */
export const formatSection = (writer: string, text: string): string => `${beginOf(writer)}\n\n${text}\n\n${end}`;

/** Returns the text between the markers, or undefined if they are missing. */
export function readSection(document: string, writer: string): string | undefined {
  return patternOf(writer).exec(document)?.[1]?.trim();
}

/** Throws if the markers are missing. */
export function replaceSection(document: string, writer: string, text: string): string {
  const pattern = patternOf(writer);
  if (!pattern.test(document)) throw new Error(`the document lacks the lines ${beginOf(writer)} and ${end}`);
  return document.replace(pattern, () => formatSection(writer, text));
}

/** Returns only the handwritten text. */
export const withoutGeneratedSections = (document: string): string =>
  document.replace(new RegExp(`${beginOf(".*")}[^]*?${end}`, "g"), "");

const patternOf = (writer: string): RegExp => new RegExp(`${RegExp.escape(beginOf(writer))}([^]*?)${end}`);

/** Formats a table whose first row is the header. All columns but the first are right-aligned. */
export function markdownTable(table: readonly (readonly string[])[]): string {
  const [head = [], ...rows] = table.map((cells) =>
    cells.map((cell) => cell.replaceAll("|", "\\|").replaceAll("\n", " ")),
  );
  const widths = head.map((name, column) =>
    Math.max(3, ...[name, ...rows.map((cells) => cells[column]!)].map((cell) => Bun.stringWidth(cell))),
  );
  // Like the formatter, count a Korean syllable as two columns.
  const padding = (cell: string, column: number) => " ".repeat(widths[column]! - Bun.stringWidth(cell));
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, column) => (column === 0 ? cell + padding(cell, 0) : padding(cell, column) + cell)).join(" | ")} |`;
  const rule = widths.map((width, column) => (column === 0 ? "" : ":").padStart(width, "-"));
  return [head, rule, ...rows].map(line).join("\n");
}
