/** Shared by the `agent` and `kubectl` programs: global flags, help, error reporting and exit codes. */
import { CommanderError } from "commander";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { describeError, UnsupportedError } from "../errors.ts";
import type { Io } from "../terminal/io.ts";
import { AgentCommand } from "./command.ts";
import { helpLayout } from "./help.ts";
import { isKubectlCommand, withGlobalFlagsLast } from "./kubectl.ts";
import { addCommands, type CommandGroup } from "./load.ts";

export interface ProgramDefinition {
  readonly name: string;
  readonly description: string;
  readonly groups: readonly CommandGroup[];
}

/** Loads the commands that the command line `words` needs, or all commands if it is undefined. */
export async function createRootCommand(
  io: Io,
  { name, description, groups }: ProgramDefinition,
  words: readonly string[] | undefined,
): Promise<AgentCommand> {
  const program = new AgentCommand(name);
  program
    .description(description)
    .usage("<command> [flags]")
    .option("-n, --namespace <name>", "namespace to use")
    .option("--kubeconfig <file>", "kubeconfig to use")
    .option("--context <name>", "kubeconfig context to use")
    .enablePositionalOptions()
    .exitOverride()
    .configureHelp(helpLayout)
    .configureOutput({ writeOut: io.out, writeErr: io.error })
    .showHelpAfterError(`Run "${name} --help" for the list of commands.`)
    .addHelpText("after", `\nRun "${name} <command> --help" for a command's flags and examples.`);
  await addCommands(io, program, groups, words && withGlobalFlagsLast(words));
  program.helpCommand("help [command]", "show help for a command");
  return program;
}

/** The exit code that shells report for a process killed by SIGINT. */
const exitCodeInterrupted = 130;

/** Runs one command and returns its exit code. This is the only place that prints command errors. */
export async function runProgram(io: Io, program: AgentCommand, given: readonly string[]): Promise<number> {
  const words = withGlobalFlagsLast(given);
  try {
    if (words.length === 0) program.outputHelp();
    else await program.parseAsync([...words], { from: "user" });
  } catch (error) {
    program.exitCode = error instanceof CommanderError ? error.exitCode : 1;
    if (!(error instanceof CommanderError) && !io.signal.aborted) io.error(`${describeError(error)}\n`);
    if (isKubectlCommand(words) && isUnsupported(error)) await suggestKubectl(io, given);
  }
  return io.signal.aborted && program.exitCode <= 1 ? exitCodeInterrupted : program.exitCode;
}

function isUnsupported(error: unknown): boolean {
  if (error instanceof CommanderError) return /\.(unknownCommand|unknownOption|excessArguments)$/.test(error.code);
  return error instanceof UnsupportedError;
}

async function suggestKubectl(io: Io, words: readonly string[]): Promise<void> {
  const command = await io.toKubectlCommand?.(words);
  io.error("Nothing was changed. The built-in kubectl has only the common commands and flags.\n");
  if (command)
    io.error(`If this is not a typo, run it with kubectl instead:\n  ${command.map(shellQuoteIfNeeded).join(" ")}\n`);
}
