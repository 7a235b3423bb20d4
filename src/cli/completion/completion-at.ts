/** Determines which kind of word can come next on a command line, without contacting the cluster. */
import type { Command, Option } from "commander";
import { lookupTable } from "#lib/base/index.ts";
import { choicesByParser } from "../program/command.ts";

export type CompletionSource =
  | { readonly type: "words"; readonly words: readonly string[] }
  | { readonly type: "files" }
  | { readonly type: "namespaces" }
  | { readonly type: "images" }
  /** A resource type such as `pods`, or an object such as `pods/web-1`. */
  | { readonly type: "resources" }
  /** The name of an object of the given resource. */
  | { readonly type: "names"; readonly resource: string }
  | { readonly type: "nothing" };

export interface Completion {
  readonly source: CompletionSource;
  /** The part of the word that is already typed. */
  readonly typed: string;
  /** Prefix for every candidate, such as `--output=` if the shell treats flag and value as one word. */
  readonly before: string;
  /** The value of `-n` on the command line. */
  readonly namespace?: string;
  readonly kubeconfig?: string;
  readonly dataDir?: string;
}

/** `words` ends with the word at the cursor, which may be empty. */
export function completionAt(program: Command, words: readonly string[]): Completion {
  const line = new CommandLine(program);
  const complete = joinAssignments(words);
  for (const word of complete.words.slice(0, -1)) line.read(word);
  const typed = complete.words.at(-1) ?? "";
  const context = line.context();
  if (line.pending) return { ...context, source: valueOf(line.pending), typed, before: "" };
  const [, flag, value] = /^(--[a-z-]+)=(.*)$/s.exec(typed) ?? [];
  if (flag !== undefined && !line.ended) {
    const option = line.findOption(flag);
    const source: CompletionSource = option ? valueOf(option) : { type: "nothing" };
    return { ...context, source, typed: value ?? "", before: complete.assigned ? "" : `${flag}=` };
  }
  if (typed.startsWith("-") && !line.ended) {
    return { ...context, source: { type: "words", words: line.flags() }, typed, before: "" };
  }
  return { ...context, source: line.operand(), typed, before: "" };
}

/** Joins `--output`, `=` and `json`: bash passes them as three words. */
function joinAssignments(words: readonly string[]): { readonly words: readonly string[]; readonly assigned: boolean } {
  const joined: string[] = [];
  let assigned = false;
  for (const [index, word] of words.entries()) {
    const last = joined.at(-1);
    const afterFlag = word === "=" && last?.startsWith("--");
    const afterAssignment = words[index - 1] === "=" && last?.endsWith("=") === true;
    assigned = afterFlag === true || afterAssignment;
    if (last !== undefined && assigned) joined[joined.length - 1] = last + word;
    else joined.push(word);
  }
  return { words: joined, assigned };
}

class CommandLine {
  #command: Command;
  readonly #operands: string[] = [];
  readonly #values = new Map<string, string>();
  /** The option whose value comes next. */
  pending: Option | undefined;
  /** True after `--`, when words are no longer flags. */
  ended = false;

  constructor(program: Command) {
    this.#command = program;
  }

  read(word: string): void {
    if (this.pending) {
      this.#values.set(this.pending.attributeName(), word);
      this.pending = undefined;
      return;
    }
    if (word === "--") this.ended = true;
    else if (word.startsWith("-") && !this.ended) this.#readFlag(word);
    else this.#readOperand(word);
  }

  #readFlag(word: string): void {
    const [flag = "", value] = word.split("=");
    const option = this.findOption(flag);
    if (value !== undefined) this.#values.set(option?.attributeName() ?? flag, value);
    else if (option?.required) this.pending = option;
  }

  #readOperand(word: string): void {
    const subcommand = this.#command.commands.find((each) => each.name() === word);
    if (subcommand && this.#operands.length === 0) this.#command = subcommand;
    else this.#operands.push(word);
  }

  findOption(flag: string): Option | undefined {
    const options = [...this.#command.options, ...(this.#command.parent?.options ?? [])];
    return options.find((option) => option.long === flag || option.short === flag);
  }

  flags(): readonly string[] {
    const own = this.#command.options.map((option) => option.long ?? "").filter((flag) => flag !== "");
    return [...own, "--help"];
  }

  operand(): CompletionSource {
    if (this.ended && this.#command.name() === "exec") return { type: "nothing" };
    const visible = this.#command.createHelp().visibleCommands(this.#command);
    const names = visible.map((each) => each.name());
    if (names.length > 0 && this.#operands.length === 0) return { type: "words", words: names };
    return operandOf(this.#command, this.#operands);
  }

  context(): Pick<Completion, "namespace" | "kubeconfig" | "dataDir"> {
    const pick = (name: "namespace" | "kubeconfig" | "dataDir") => {
      const value = this.#values.get(name);
      return value === undefined ? {} : { [name]: value };
    };
    return { ...pick("namespace"), ...pick("kubeconfig"), ...pick("dataDir") };
  }
}

const fileOptions = new Set(["filename", "config", "kubeconfig", "writeKubeconfig", "dataDir"]);

function valueOf(option: Option): CompletionSource {
  const choices = option.parseArg ? choicesByParser.get(option.parseArg) : undefined;
  if (choices) return { type: "words", words: choices };
  const name = option.attributeName();
  if (fileOptions.has(name)) return { type: "files" };
  if (name === "namespace") return { type: "namespaces" };
  return name === "for" ? { type: "resources" } : { type: "nothing" };
}

/** Keyed by the argument name in the command's declaration. */
const argumentValues = lookupTable<CompletionSource>({
  archive: { type: "files" },
  image: { type: "images" },
  "kind/name": { type: "resources" },
  node: { type: "names", resource: "nodes" },
  pod: { type: "names", resource: "pods" },
  shell: { type: "words", words: ["bash", "zsh", "fish"] },
  snapshot: { type: "files" },
  tar: { type: "files" },
});

function operandOf({ registeredArguments }: Command, operands: readonly string[]): CompletionSource {
  const argument = registeredArguments[operands.length] ?? registeredArguments.find(({ variadic }) => variadic);
  const name = argument?.name() ?? "";
  if (name !== "resource" && name !== "deployment" && name !== "workload")
    return argumentValues[name] ?? { type: "nothing" };
  const [first] = operands;
  return first === undefined || first.includes("/") ? { type: "resources" } : { type: "names", resource: first };
}
