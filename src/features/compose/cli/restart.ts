import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { restart } from "../api/index.ts";
import { projectFlags, timeoutFlag, timeoutSecondsOf } from "./flags.ts";
import { convertForFiles } from "./prepare.ts";
import { connectToProject, resolveServiceSelection } from "./project.ts";

const syntax = defineCommand("restart [service...]", "restart the services by replacing their pods")
  .inherits(projectFlags)
  .connected()
  .with(timeoutFlag)
  .option("--no-deps", "do not restart the services that depend on them with restart: true")
  .examples("agent compose restart web");

type Options = OptionsOf<typeof syntax>;

export const composeRestartCommand = syntax.runs("non-destructive", composeRestart);

async function composeRestart(io: Io, args: readonly string[], options: Options): Promise<void> {
  const timeoutSeconds = timeoutSecondsOf(options);
  const selection = await resolveServiceSelection(io, options, args);
  const { handle, perform } = await connectToProject(io, options, selection.project);
  const conversion = await convertForFiles(io, handle, options, selection);
  await perform(`restarting ${selection.project}`, (own) =>
    restart(own, selection.services, { conversion, timeoutSeconds, withFollowers: options.deps }),
  );
}
