/**
 * Parses a page's fenced code blocks, and the hidden setup commands for their tests. See CONTRIBUTING.md for the rules.
 */

export interface CodeBlock {
  /** `docs/guides/ingress.md:12` */
  readonly location: string;
  /** The first word of the fence; `setup` for the comment `<!-- setup`, which readers do not see. */
  readonly language: string;
  /** The fence's attributes, such as `file=web.yaml not-run="why"`. An attribute without a value maps to "". */
  readonly marks: ReadonlyMap<string, string>;
  readonly text: string;
}

const blockPattern = /^( *)(?:(`{3,})(.*)\n([^]*?)^ *\2$|<!-- (setup.*)\n([^]*?)^ *-->)/gm;

export function parseCodeBlocks(file: string, markdown: string): readonly CodeBlock[] {
  return [...markdown.matchAll(blockPattern)].map((match) => {
    const [, indent, , fence, code, setup, commands] = match;
    const [, language = "", rest = ""] = /^(\S*)(.*)/.exec(fence ?? setup!)!;
    const marks = [...rest.matchAll(/([^\s=]+)(?:="([^"]*)"|=(\S+))?/g)];
    return {
      location: `${file}:${markdown.slice(0, match.index).split("\n").length}`,
      language,
      marks: new Map(marks.map(([, name, quoted, plain]) => [name!, quoted ?? plain ?? ""])),
      text: (code ?? commands!).replace(new RegExp(`^${indent}`, "gm"), ""),
    };
  });
}

/** Replaces each block with the result of `replace`, keeping its indentation. */
export function replaceCodeBlocks(markdown: string, replace: (block: CodeBlock) => string): string {
  return markdown.replace(blockPattern, (text, indent: string) => indent + replace(parseCodeBlocks("", text)[0]!));
}
