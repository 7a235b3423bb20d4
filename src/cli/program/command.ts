/** Extends commander with kubectl's flag syntax: `-o=json`, `--wait=false`, and `--dry-run` without a value. */
import { Command, type Option } from "commander";
import { UnsupportedError } from "../errors.ts";

/** A command is destructive if it can delete or overwrite objects or files, or revoke access. */
export type Effect = "destructive" | "non-destructive";

export class AgentCommand extends Command {
  /** Undefined for a command group. */
  effect: Effect | undefined;
  returnsPlan = false;
  /** On the root command, the exit code that the invoked action returned. */
  exitCode = 0;

  override createCommand(name?: string): AgentCommand {
    return new AgentCommand(name);
  }

  override parseOptions(argv: string[]): { operands: string[]; unknown: string[] } {
    return super.parseOptions(normalizeArguments(argv, this.options));
  }

  /** Returns the full name of the command, such as `agent rollout status`. */
  path(): string {
    return this.parent instanceof AgentCommand ? `${this.parent.path()} ${this.name()}` : this.name();
  }

  root(): AgentCommand {
    return this.parent instanceof AgentCommand ? this.parent.root() : this;
  }

  /** Returns the flags of this command and its parents. A command's flag overrides the same flag on a parent. */
  flags(): object {
    const inherited = this.parent instanceof AgentCommand ? this.parent.flags() : {};
    return { ...inherited, ...withoutUndefined(this.opts()) };
  }
}

/** The accepted values for each option parser, for shell completion. */
export const choicesByParser = new WeakMap<object, readonly string[]>();

/** Returns a parser for the value of a flag, which throws an UnsupportedError unless the value is among `words`. A word that ends in `=` accepts any text after it. */
export function oneOf(flags: string, words: readonly string[]): (value: string) => string {
  const parse = (value: string) => {
    if (words.some((word) => (word.endsWith("=") ? value.startsWith(word) : value === word))) return value;
    const flag = flags.split(/[ ,]/)[0];
    throw new UnsupportedError(`${flag} takes one of ${words.join(", ")}, not ${JSON.stringify(value)}`);
  };
  choicesByParser.set(parse, words);
  return parse;
}

function withoutUndefined(options: object): object {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

/** Rewrites the notations that kubectl accepts and commander does not. Words after `--` are not changed. */
export function normalizeArguments(argv: readonly string[], options: readonly Option[]): string[] {
  const end = argv.indexOf("--");
  const ours = end < 0 ? argv : argv.slice(0, end);
  return [...ours.flatMap((word) => normalizeWord(word, options)), ...(end < 0 ? [] : argv.slice(end))];
}

function normalizeWord(word: string, options: readonly Option[]): readonly string[] {
  const [, short, shortValue = ""] = /^(-[a-zA-Z])=(.*)$/s.exec(word) ?? [];
  if (short !== undefined) {
    const option = options.find((each) => each.short === short);
    if (!option) return [word];
    return option.required || option.optional
      ? [short + shortValue]
      : normalizeWord(`${option.long}=${shortValue}`, options);
  }
  const bare = options.find((each) => each.optional && each.long === word && each.presetArg !== undefined);
  if (bare) return [`${word}=${String(bare.presetArg)}`];
  const [, name = "", value] = /^--([a-z-]+)=(true|false)$/.exec(word) ?? [];
  return value === undefined ? [word] : normalizeBoolean(word, name, value === "true", options);
}

function normalizeBoolean(word: string, name: string, value: boolean, options: readonly Option[]): readonly string[] {
  const positive = options.find((each) => each.long === `--${name}`);
  const negative = options.find((each) => each.long === `--no-${name}`);
  if (positive?.required || positive?.optional || (!positive && !negative)) return [word];
  if (value) return positive ? [`--${name}`] : [];
  return negative ? [`--no-${name}`] : [];
}
