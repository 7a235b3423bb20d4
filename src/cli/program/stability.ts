import { AgentCommand } from "./command.ts";

/** The stable flags of each stable command, separated by whitespace. A key is a path such as `token create`. */
export type StableCommands = Readonly<Record<string, string>>;

/** Marks the help of each loaded command and flag below `parent` that is not listed as stable. */
export function markExperimental(parent: AgentCommand, stable: StableCommands, prefix = ""): void {
  for (const command of parent.commands.filter((each) => each instanceof AgentCommand)) {
    const path = prefix + command.name();
    const flags = stable[path]?.split(/\s+/);
    if (flags === undefined) {
      command.description(marked(command.description()));
      // The description of an experimental group already says so for its list of subcommands.
      if (prefix === "" || stable[prefix.trim()] !== undefined) command.summary(marked(command.summary()));
    } else {
      for (const option of command.options)
        if (!flags.includes(option.long ?? option.flags)) option.description = marked(option.description);
    }
    markExperimental(command, stable, `${path} `);
  }
}

const marked = (text: string): string => `(experimental) ${text}`;
