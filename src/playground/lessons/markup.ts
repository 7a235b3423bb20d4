/**
 * Parses the small Markdown subset used in lessons. A blank line ends a block. Lines starting with `- ` are list items,
 * and lines starting with `$ ` are commands. Backticks mark code, and double asterisks mark a new term. Pure.
 */

export type MarkdownBlock =
  | { readonly type: "paragraph"; readonly text: string }
  | { readonly type: "list" | "commands"; readonly lines: readonly string[] };

export interface MarkdownSpan {
  readonly type: "text" | "code" | "term";
  readonly text: string;
}

export function parseMarkdownBlocks(text: string): MarkdownBlock[] {
  return text
    .trim()
    .split("\n\n")
    .map((block) => {
      const type = ({ "- ": "list", "$ ": "commands" } as const)[block.slice(0, 2)];
      return type
        ? { type, lines: block.split("\n").map((line) => line.slice(2)) }
        : { type: "paragraph", text: block };
    });
}

export const parseMarkdownSpans = (text: string): MarkdownSpan[] =>
  text.split(/(`[^`]+`|\*\*[^*]+\*\*)/).map((piece, index) => {
    if (index % 2 === 0) return { type: "text", text: piece };
    return piece.startsWith("`")
      ? { type: "code", text: piece.slice(1, -1) }
      : { type: "term", text: piece.slice(2, -2) };
  });
