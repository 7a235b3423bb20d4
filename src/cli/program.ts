/** All commands with their flags, in the order of `agent --help`. The code behind a command is loaded when it runs. */
import { changeCommands } from "./program/changes.ts";
import { clusterCommands } from "./program/cluster.ts";
import { AgentCommand, type ReportExit } from "./program/command.ts";
import { helpLayout } from "./program/help.ts";
import { inspectionCommands } from "./program/inspection.ts";
import { nodeCommands } from "./program/node.ts";
import { objectCommands } from "./program/objects.ts";
import { toolCommands } from "./program/tools.ts";
import type { Io } from "./terminal/io.ts";

type Define = (program: AgentCommand, io: Io) => void;

export function createProgram(io: Io, reportExit: ReportExit): AgentCommand {
  const program = new AgentCommand("agent");
  program.reportExit = reportExit;
  program
    .description("Kubernetes in one binary: a node, its control plane, and a small kubectl.")
    .usage("<command> [flags]")
    .option("-n, --namespace <name>", "namespace of the objects")
    .option("--kubeconfig <file>", "kubeconfig to use")
    .option("--context <name>", "context of the kubeconfig")
    .enablePositionalOptions()
    .exitOverride()
    .configureHelp(helpLayout)
    .configureOutput({ writeOut: io.out, writeErr: io.error })
    .showHelpAfterError('Run "agent --help" for the list of commands.')
    .addHelpText("after", '\nRun "agent <command> --help" for the flags of a command, and an example.');
  for (const [heading, definitions] of groups) {
    program.commandsGroup(heading);
    for (const define of definitions) define(program, io);
  }
  defineComplete(program, io);
  program.helpCommand("help [command]", "show the help of a command");
  return program;
}

const groups: readonly (readonly [heading: string, definitions: readonly Define[]])[] = [
  ["This node:", nodeCommands],
  ["The cluster:", clusterCommands],
  ["Objects:", objectCommands],
  ["Small changes:", changeCommands],
  ["Looking inside:", inspectionCommands],
  ["Other:", toolCommands],
];

/**
 * Defines the hidden command that the completion scripts of the shells call. It prints the candidates for the last
 * word.
 */
function defineComplete(program: AgentCommand, io: Io): void {
  const hidden = new AgentCommand("__complete").argument("[words...]");
  hidden.runs(async (words) =>
    (await import("./commands/completion.ts")).complete(
      io,
      createProgram(io, () => undefined),
      words,
    ),
  );
  program.addCommand(hidden, { hidden: true });
}
