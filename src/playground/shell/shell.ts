/** Runs shell scripts. The commands in a pipeline run sequentially, each on the complete output of the previous one. */
import { errorMessage, getKey } from "#lib/base/index.ts";
import {
  type ShellCommand,
  parseScript,
  type Redirection,
  type ShellScript,
  ShellSyntaxError,
  type ShellWord,
} from "./parse.ts";
import type { ShellProgram, ShellStreams, ShellHost } from "./system.ts";

/** Runs `sh -c SCRIPT` or another command. Returns the exit code, which is 130 if the system's signal aborted. */
export function runCommand(system: ShellHost, words: readonly string[], streams: ShellStreams): Promise<number> {
  return new Shell(system, { depth: 0, stepsLeft: stepsMax }).start(words, streams);
}

/**
 * Runs one line of an interactive shell. `variables` holds the shell's variables between lines, and is updated in place.
 * It must not have a prototype.
 */
export function runShellLine(
  system: ShellHost,
  variables: Record<string, string>,
  line: string,
  streams: ShellStreams,
): Promise<number> {
  return new Shell(system, { depth: 0, stepsLeft: stepsMax }, variables).start([], streams, line);
}

/** Maximum length of a word, a pipe or a file. */
export const shellTextLengthMax = 1024 * 1024;
/** The shell sleeps after this many commands without a pause, so that an infinite loop cannot freeze the cluster. */
const stepsMax = 50;
const pauseMs = 250;
const depthMax = 10;

class Exit extends Error {
  readonly code: number;
  constructor(code: number) {
    super("the shell exits");
    this.code = code;
  }
}

/** Shared between a shell and its subshells. */
interface Budget {
  depth: number;
  stepsLeft: number;
}

class Shell {
  readonly #system: ShellHost;
  readonly #budget: Budget;
  readonly #variables: Record<string, string>;
  #lastCode = 0;

  constructor(system: ShellHost, budget: Budget, variables: Record<string, string> = Object.create(null)) {
    this.#variables = Object.assign(variables, { ...system.env, ...variables });
    this.#system = { ...system, env: this.#variables };
    this.#budget = budget;
  }

  async start(words: readonly string[], streams: ShellStreams, script?: string): Promise<number> {
    this.#budget.depth++;
    try {
      if (this.#budget.depth > depthMax) throw new Error("the shells are nested too deeply");
      return await (script === undefined ? this.#execute(words, streams) : this.#script(parseScript(script), streams));
    } catch (error) {
      if (this.#system.signal.aborted) return 130;
      if (error instanceof Exit) return error.code;
      streams.error(`sh: ${errorMessage(error)}\n`);
      return error instanceof ShellSyntaxError ? 2 : 1;
    } finally {
      this.#budget.depth--;
    }
  }

  async #script(script: ShellScript, streams: ShellStreams): Promise<number> {
    for (const { joint, pipeline } of script) {
      if (joint !== ";" && (joint === "&&") !== (this.#lastCode === 0)) continue;
      let { input } = streams;
      for (const command of pipeline.slice(0, -1))
        input = await captureStdout((out) => this.#command(command, { ...streams, input, out }));
      this.#lastCode = await this.#command(pipeline.at(-1)!, { ...streams, input });
    }
    return script.length === 0 ? 0 : this.#lastCode;
  }

  async #command(command: ShellCommand, streams: ShellStreams): Promise<number> {
    await this.#step();
    switch (command.type) {
      case "simple": {
        const redirected = await this.#redirect(command.redirections, streams);
        const [first, ...rest] = command.words;
        const isAssignment = rest.length === 0 && first?.[0]?.type === "text" && assignment.test(first[0].text);
        if (!isAssignment) return this.#execute(await this.#expand(command.words, streams), redirected);
        return this.#assign(await this.#expand([first.map((part) => ({ ...part, isQuoted: true }))], streams));
      }
      case "if":
        return this.#script(
          (await this.#script(command.condition, streams)) ? command.otherwise : command.body,
          streams,
        );
      case "for":
        for (const value of await this.#expand(command.words, streams)) {
          this.#variables[command.name] = value;
          await this.#script(command.body, streams);
        }
        return this.#lastCode;
      default:
        while (((await this.#script(command.condition, streams)) === 0) === (command.type === "while")) {
          await this.#step();
          await this.#script(command.body, streams);
        }
        return 0;
    }
  }

  async #step(): Promise<void> {
    if (--this.#budget.stepsLeft <= 0) await this.#sleep(pauseMs);
    this.#system.signal.throwIfAborted();
  }

  readonly #sleep = (ms: number): Promise<void> => {
    if (ms * stepsMax >= pauseMs) this.#budget.stepsLeft = stepsMax;
    return this.#system.sleep(ms);
  };

  async #execute([path, ...args]: readonly string[], streams: ShellStreams): Promise<number> {
    if (path === undefined) return 0;
    const name = path.split("/").at(-1)!;
    if (name === "exit") throw new Exit(args[0] === undefined ? this.#lastCode : Number(args[0]) || 0);
    if (name === "exec") throw new Exit(await this.#execute(args, streams));
    if (name === "export") return this.#assign(args);
    if (["sh", "bash", "ash"].includes(name)) {
      const script = /^-\w*c\w*$/.test(args[0] ?? "") ? (args[1] ?? "") : args[0] ? this.#read(args[0]) : streams.input;
      return new Shell(this.#system, this.#budget).start([], streams, script);
    }
    const program = getKey(this.#system.programs, name) as ShellProgram | undefined;
    if (program === undefined) {
      streams.error(`sh: ${path}: not found ("help" lists the commands of this simulated shell)\n`);
      return 127;
    }
    try {
      const code = await program({ ...streams, args, system: { ...this.#system, sleep: this.#sleep } });
      return typeof code === "number" ? code : 0;
    } catch (error) {
      this.#system.signal.throwIfAborted();
      streams.error(`${name}: ${errorMessage(error)}\n`);
      return 1;
    }
  }

  #read(path: string): string {
    const text = this.#system.readFile(path);
    if (text === undefined) throw new Error(`${path}: No such file or directory`);
    return text;
  }

  #assign(words: readonly string[]): number {
    for (const word of words) {
      const [head, name] = assignment.exec(word) ?? [];
      if (head) this.#variables[name!] = word.slice(head.length);
    }
    return 0;
  }

  async #redirect(redirections: readonly Redirection[], given: ShellStreams): Promise<ShellStreams> {
    const { readFile, writeFile } = this.#system;
    const streams = { ...given };
    for (const { stream, operator, target } of redirections) {
      const [path = ""] = await this.#expand([target], given);
      if (operator === ">&") streams[stream] = path === "2" ? streams.error : streams.out;
      else if (path === "/dev/null") streams[stream] = () => undefined;
      else {
        if (operator === ">") writeFile(path, "");
        streams[stream] = (text) => writeFile(path, bounded((readFile(path) ?? "") + text));
      }
    }
    return streams;
  }

  /** Expands words. Unquoted variables and command substitutions are split on whitespace. */
  async #expand(words: readonly ShellWord[], streams: ShellStreams): Promise<string[]> {
    const fields: string[] = [];
    let length = 0;
    for (const word of words) {
      let field: string | undefined;
      for (const part of word) {
        const value = await this.#valueOf(part, streams);
        length += value.length;
        if (length > shellTextLengthMax) throw new Error("the arguments are too long");
        const isWhole = part.isQuoted || part.type === "text";
        for (const [index, piece] of (isWhole ? [value] : value.split(/\s+/)).entries()) {
          if (index > 0 && field !== undefined) fields.push(field);
          if (index > 0) field = undefined;
          if (isWhole || piece !== "") field = (field ?? "") + piece;
        }
      }
      if (field !== undefined) fields.push(field);
    }
    return fields;
  }

  async #valueOf(part: ShellWord[number], streams: ShellStreams): Promise<string> {
    if (part.type === "text") return part.text;
    if (part.type === "variable")
      return part.name === "?" ? String(this.#lastCode) : (this.#variables[part.name] ?? "");
    return (await captureStdout((out) => this.#script(part.script, { ...streams, out }))).trimEnd();
  }
}

const assignment = /^([A-Za-z_]\w*)=/;

/** Returns everything that `run` prints. */
export async function captureStdout(run: (out: ShellStreams["out"]) => Promise<unknown>): Promise<string> {
  let text = "";
  await run((more) => {
    text = bounded(text + more);
  });
  return text;
}

function bounded(text: string): string {
  if (text.length > shellTextLengthMax) throw new Error("No space left on device");
  return text;
}
