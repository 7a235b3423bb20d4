/**
 * The texts of lessons have a few marks of Markdown. An empty line ends a block. A line that begins with `- ` is an item of a
 * list, and one that begins with `$ ` is a command. Backticks mark code, and two stars mark a new term. Pure.
 */

export type Block =
  | { readonly type: "paragraph"; readonly text: string }
  | { readonly type: "list" | "commands"; readonly lines: readonly string[] };

export interface Span {
  readonly type: "text" | "code" | "term";
  readonly text: string;
}

export function blocksOf(text: string): Block[] {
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

export const spansOf = (text: string): Span[] =>
  text.split(/(`[^`]+`|\*\*[^*]+\*\*)/).map((piece, index) => {
    if (index % 2 === 0) return { type: "text", text: piece };
    return piece.startsWith("`")
      ? { type: "code", text: piece.slice(1, -1) }
      : { type: "term", text: piece.slice(2, -2) };
  });
