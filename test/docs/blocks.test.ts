/** Static checks for the code blocks in the documentation. test/e2e/docs.test.ts runs the commands. */
import { describe, expect, test } from "bun:test";
import type { Command } from "commander";
import { processIo } from "#cli/system/process-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { parseCodeBlocks, replaceCodeBlocks } from "#scripts/docs/blocks.ts";
import { splitSimpleCommands, parseShellScript, readTranscript } from "#scripts/docs/shell.ts";
import { hasCommands, invocationsOf, pages, shellCommandsOf } from "./pages.ts";
import { matchesDocumentedOutput } from "./shown-output.ts";

const blocks = pages.flatMap((page) => page.blocks);
const locations = (wrong: typeof blocks) => wrong.map(({ location }) => location);
const otherLanguages = ["text", "yaml", "json", "ts", "go", "diff", "dockerfile", "html", "ini"];
const marks = ["not-run", "new-machine", "with", "file", "part-of", "causes"];

describe("code blocks", () => {
  test("every block names a known language, so that no commands escape the tests", () => {
    expect(
      locations(blocks.filter((block) => !hasCommands(block) && !otherLanguages.includes(block.language))),
    ).toEqual([]);
    const hidesCommands = ({ language, text }: (typeof blocks)[number]) => language === "text" && /^\w*\$ /m.test(text);
    expect(locations(blocks.filter(hidesCommands))).toEqual([]);
  });

  test("every block attribute is known, and not-run has a reason", () => {
    expect(locations(blocks.filter((block) => block.marks.keys().some((name) => !marks.includes(name))))).toEqual([]);
    expect(locations(blocks.filter((block) => /^\S*$/.test(block.marks.get("not-run") ?? "is run")))).toEqual([]);
  });

  test("commands for several machines have prompts, so that Copy separates them", () => {
    const mixesMachines = ({ text, language }: (typeof blocks)[number]) =>
      language === "sh" && new Set(text.match(/# on (the|a|each|every|m\d)\b[^,;:\n]*/g)).size > 1;
    expect(locations(blocks.filter(mixesMachines))).toEqual([]);
  });

  test("YAML and JSON can be parsed", () => {
    const parsers: Record<string, (text: string) => unknown> = { yaml: Bun.YAML.parse, json: JSON.parse };
    for (const { location, language, text } of blocks) expect(() => parsers[language]?.(text), location).not.toThrow();
  });
});

const program = await createProgram(processIo());

describe("documented agent commands", () => {
  const mistakes = (command: string) =>
    invocationsOf(command).flatMap(([name, ...words]) => (name === "agent" ? unknownWords(program, words) : []));

  test("use only existing commands and flags, in code blocks and prose", () => {
    const inBlocks = blocks
      .filter(hasCommands)
      .flatMap((block) => shellCommandsOf(block).map(({ command }) => [block.location, command]));
    const inText = pages.flatMap(({ file, markdown }) =>
      [...replaceCodeBlocks(markdown, () => "").matchAll(/`([^`]+)`/g)].map(([, code]) => [
        file,
        code!.replace(/\s+/g, " "),
      ]),
    );
    const wrong = [...inBlocks, ...inText].flatMap(([location, command]) =>
      mistakes(command!).map((each) => `${location}: ${each}`),
    );
    expect(wrong).toEqual([]);
  });

  test.each([
    ["sudo dist/agent up --data-dir /x --node-name=a", []],
    ["agent -n shop exec -it web -- ls --all", []],
    ["agent delete pod a --wait=false -y | grep --count a", ["agent delete has no flag -y"]],
    ["agent token make", ["agent token has no command make"]],
    ["X=$(agent envtest --fast) go test", ["agent envtest has no flag --fast"]],
  ])("checks the command and flags of: %s", (command, expected) => expect(mistakes(command)).toEqual(expected));
});

/** Words in capitals or angle brackets, `…` and variables are placeholders. */
function unknownWords(command: Command, [word, ...rest]: readonly string[], path = "agent"): readonly string[] {
  if (word === undefined || word === "--") return [];
  if (!/^--?[a-zA-Z]/.test(word)) {
    // The words after the service of `compose exec` belong to the container's command.
    if (Reflect.get(command, "_passThroughOptions") && command.commands.length === 0) return [];
    if (command.commands.length === 0) return unknownWords(command, rest, path);
    const child = command.commands.find((each) => [each.name(), ...each.aliases()].includes(word));
    if (child) return unknownWords(child, rest, `${path} ${word}`);
    return /^[a-z]/.test(word) && word !== "help" ? [`${path} has no command ${word}`] : [];
  }
  const isLong = word.startsWith("--");
  const flag = isLong ? word.split("=")[0] : word.slice(0, 2);
  const option = command.options.find(({ long, short }) => [long, short, long?.replace("--no-", "--")].includes(flag));
  if (!option) return flag === "--help" || flag === "-h" ? [] : [`${path} has no flag ${flag}`];
  if (option.required) return unknownWords(command, word === flag ? rest.slice(1) : rest, path);
  // Short flags without a value can be joined: `-it`.
  const joined = !isLong && !option.optional && /^-\w\w/.test(word) ? [`-${word.slice(2)}`] : [];
  return unknownWords(command, [...joined, ...rest], path);
}

describe("Markdown parsing", () => {
  test("parses code fence attributes, including in lists, and setup commands in comments", () => {
    const found = parseCodeBlocks(
      "a.md",
      '- a\n  ```sh not-run="no GPU" new-machine\n  ls\n  ```\n\n<!-- setup\nrun_web\n-->\n',
    );
    expect(found.map((block) => ({ ...block, marks: Object.fromEntries(block.marks) }))).toEqual([
      { location: "a.md:2", language: "sh", marks: { "not-run": "no GPU", "new-machine": "" }, text: "ls\n" },
      { location: "a.md:6", language: "setup", marks: {}, text: "run_web\n" },
    ]);
  });

  test("a command continues after a backslash, in quotes, in loops and in here-documents", () => {
    const commands = ["a \\\n  b", "c 'd\ne' # it's", "for f in g; do\n  h\ndone", "i <<'EOF'\nj's\nEOF", "k |\n  l"];
    expect(parseShellScript(`# comment\n${commands.join("\n")}\n`).map(({ command }) => command)).toEqual(commands);
  });

  test("splits a transcript into commands and output", () => {
    expect(readTranscript("$ a\nb\nc\nm2$ d\n")).toEqual([
      { prompt: "$ ", command: "a", output: "b\nc" },
      { prompt: "m2$ ", command: "d", output: "" },
    ]);
  });

  test("commands are split into words, without quotes and redirections", () => {
    expect(splitSimpleCommands(`a 'b c' > d 2>&1 | e "f" && g $(h i)`)).toEqual([
      ["a", "b c"],
      ["e", "f"],
      ["g"],
      ["h", "i"],
    ]);
  });

  test.each([
    ["web-6d4b75cb6d-x7k2p  1/1  Running  4s", "web-79c5b7d8f-bq9zt 1/1 Running 2m5s", true],
    ["web-6d4b75cb6d-x7k2p 8f14b7c02e9d3a61 5e0c7a11", "web-5674568944-2456s 2026122500e9d3a6 1234567d", true],
    ["web 1/1 Running", "web 0/1 Running", false],
    ["ready after 700 ms at 10.0.0.5", "ready after 1.2 s at 127.0.0.1", true],
    ["NAME\n…\nlast", "NAME\na\nb\nlast\n", true],
    ["created", "created\nWarning: something else", false],
  ])("documented output %j matches actual output %j: %p", (shown, real, expected) =>
    expect(matchesDocumentedOutput(shown, real)).toBe(expected),
  );
});
