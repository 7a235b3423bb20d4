/** Lists the pages whose code blocks are tested, and interprets the blocks. See CONTRIBUTING.md for the rules. */
import { readFileSync } from "node:fs";
import { type CodeBlock, parseCodeBlocks } from "#scripts/docs/blocks.ts";
import { splitSimpleCommands, parseShellScript, readTranscript, type DocShellCommand } from "#scripts/docs/shell.ts";

export interface TestedPage {
  readonly file: string;
  readonly markdown: string;
  readonly blocks: readonly CodeBlock[];
}

export const pages: readonly TestedPage[] = [
  "README.md",
  ...new Bun.Glob("docs/{getting-started,guides,reference,internals}/*.md").scanSync(),
]
  // korean.test.ts checks that translations have the same commands.
  .filter((file) => !file.endsWith(".ko.md"))
  .sort()
  .map((file) => {
    const markdown = readFileSync(file, "utf8");
    return { file, markdown, blocks: parseCodeBlocks(file, markdown) };
  });

export const hasCommands = ({ language }: CodeBlock): boolean => ["sh", "console", "setup"].includes(language);
export const isRunnableBlock = (block: CodeBlock): boolean => hasCommands(block) && !block.marks.has("not-run");

/** Returns a block's commands, with placeholders such as NAME replaced by the values of its `with` attribute. */
export function shellCommandsOf({ language, marks, text }: CodeBlock): readonly DocShellCommand[] {
  const values = (marks.get("with") ?? "").split(" ").filter((pair) => pair !== "");
  const filled = values
    .map((pair) => pair.split("="))
    .reduce(
      (before, [word, value]) => before.replace(new RegExp(`(?<!\\w)${RegExp.escape(word)}(?!\\w)`, "g"), () => value!),
      text,
    );
  return language === "console" ? readTranscript(filled) : parseShellScript(filled);
}

/** Returns a command's invocations, without `sudo`, variables and directories: `sudo dist/agent up` → `[agent, up]`. */
export function invocationsOf(command: string): readonly (readonly string[])[] {
  return splitSimpleCommands(command).flatMap((words) => {
    const start = words.findIndex((word) => !/^(sudo|do|then|\w+=.*)$/.test(word));
    return start < 0 ? [] : [[words[start]!.replace(/.*\//, ""), ...words.slice(start + 1)]];
  });
}
