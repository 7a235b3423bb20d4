/** A minimal shell parser for the documentation: finds where each command ends, and splits it into words. */

export interface DocShellCommand {
  /** `$ ` or `m1$ `; empty in a script. */
  readonly prompt: string;
  /** May have several lines. */
  readonly command: string;
  /** The output shown below the command, or "" if there is none. */
  readonly output: string;
}

/** Parses the commands in an `sh` block. */
export function parseShellScript(text: string): readonly DocShellCommand[] {
  const lines = text.trimEnd().split("\n");
  const steps: DocShellCommand[] = [];
  while (lines.length > 0) {
    const command = takeCommand(lines);
    if (splitSimpleCommands(command).length > 0) steps.push({ prompt: "", command, output: "" });
  }
  return steps;
}

const promptPattern = /^[\w-]*\$ /;

/** Parses the commands and outputs in a `console` block. Throws unless it starts with a prompt. */
export function readTranscript(text: string): readonly DocShellCommand[] {
  const lines = text.trimEnd().split("\n");
  const steps: DocShellCommand[] = [];
  while (lines.length > 0) {
    const [prompt] = promptPattern.exec(lines[0]) ?? [];
    if (prompt === undefined) throw new Error(`a console block must begin with "$ ", not with "${lines[0]}"`);
    lines[0] = lines[0].slice(prompt.length);
    const command = takeCommand(lines);
    const next = lines.findIndex((line) => promptPattern.test(line));
    steps.push({ prompt, command, output: lines.splice(0, next < 0 ? lines.length : next).join("\n") });
  }
  return steps;
}

export interface MachineSteps {
  /** The name in the prompt, or "" for a plain `$`. */
  readonly machine: string;
  readonly steps: readonly DocShellCommand[];
}

/** Splits a transcript wherever its prompt changes. */
export function splitByMachine(transcript: readonly DocShellCommand[]): readonly MachineSteps[] {
  const starts = [...transcript.keys()].filter((index) => transcript[index]!.prompt !== transcript[index - 1]?.prompt);
  return starts.map((start, index) => ({
    machine: transcript[start]!.prompt.replace("$ ", ""),
    steps: transcript.slice(start, starts[index + 1]),
  }));
}

/** Removes the lines of one command from `lines`. */
function takeCommand(lines: string[]): string {
  let command = lines.shift()!;
  while (lines.length > 0 && !isComplete(command)) command += `\n${lines.shift()}`;
  return command;
}

/** Matches a here-document, a comment, an operator, a word, or an unterminated quote. */
const tokenPattern =
  /<<-?\s*(['"]?)(\w+)\1(?:[^]*?\n\s*\2$)?|#.*|\\\n|\$\(|<\(|\d?>&\d|\d?>>?|&&|\|\||[<|;&()\n]|(?:\\.|'[^']*'|"(?:\\[^]|[^"\\])*"|\$(?!\()|[^\s'"\\$<>|;&()])+|['"\\]/gm;

const tokensOf = (command: string): readonly string[] =>
  (command.match(tokenPattern) ?? []).filter((token) => !token.startsWith("#") && token !== "\\\n");

function isComplete(command: string): boolean {
  const tokens = tokensOf(command);
  const isOpen = (token: string) => /^['"\\]$/.test(token) || (token.startsWith("<<") && !token.includes("\n"));
  if (tokens.some(isOpen) || ["|", "&&", "||"].includes(tokens.at(-1) ?? "")) return false;
  const firstWords = splitSimpleCommands(command).map(([first]) => first!);
  const count = (...words: string[]) => firstWords.filter((word) => words.includes(word)).length;
  return count("for", "while", "until", "if", "case") === count("done", "fi", "esac");
}

/**
 * Splits a command line into each simple command's words, without quotes and redirections: `a b | c` → `[a, b], [c]`.
 */
export function splitSimpleCommands(command: string): readonly (readonly string[])[] {
  const programs: string[][] = [[]];
  let isFileName = false;
  for (const token of tokensOf(command)) {
    if (/^([$<]?\(|&&|\|\||[|;&)\n])$/.test(token)) programs.push([]);
    else if (/^(<|\d?>>?)$/.test(token)) isFileName = true;
    else if (isFileName) isFileName = false;
    else if (!/^(<<|\d?>&)/.test(token)) programs.at(-1)!.push(token.replace(/'([^']*)'|"([^"]*)"/g, "$1$2"));
  }
  return programs.filter((words) => words.length > 0);
}
