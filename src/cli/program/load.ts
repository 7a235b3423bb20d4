/** Adds commands to a program, and imports only those that the command line needs. */
import type { Io } from "../terminal/io.ts";
import type { AgentCommand } from "./command.ts";
import type { CommandEntry } from "./syntax.ts";

/** The commands under one help heading. Without a heading, commander prints `Commands:`. */
export interface CommandGroup {
  readonly heading?: string;
  readonly commands: readonly CommandEntry[];
}

/**
 * If `words` invoke one of the commands, adds only that command, and continues with its subcommands. Otherwise adds all
 * commands without their subcommands, which is enough for help, completion and "Did you mean …?".
 *
 * @param words the command line after the name of `parent`; undefined adds the whole tree
 */
export async function addCommands(
  io: Io,
  parent: AgentCommand,
  groups: readonly CommandGroup[],
  words: readonly string[] | undefined,
): Promise<void> {
  const [name = "", ...rest] = operandsOf(parent, words ?? []);
  const invoked = groups.flatMap(({ commands }) => commands).find((entry) => entry.name === name);
  for (const { heading, commands } of groups) {
    if (heading !== undefined) parent.commandsGroup(heading);
    for (const entry of commands) {
      if (invoked !== undefined && entry !== invoked) continue;
      const definition = "load" in entry ? await entry.load() : entry;
      const command = parent.command(definition.name, { hidden: "isHidden" in entry });
      definition.configure(command, io);
      if (words !== undefined && invoked === undefined && !command.aliases().includes(name)) continue;
      await addCommands(io, command, [{ commands: definition.subcommands }], words && rest);
    }
  }
}

/** Drops the leading flags of `command`, and the word `help` of `agent help COMMAND`. */
function operandsOf(command: AgentCommand, words: readonly string[]): readonly string[] {
  const [word = "", ...rest] = words;
  if (word === "help" && command.parent === null) return rest;
  for (const { short, long, required: hasValue } of command.options) {
    if (word === short || word === long) return operandsOf(command, hasValue ? rest.slice(1) : rest);
    const isJoinedWithValue = word.startsWith(`${long}=`) || (short !== undefined && word.startsWith(short));
    if (isJoinedWithValue) return operandsOf(command, rest);
  }
  return words;
}
