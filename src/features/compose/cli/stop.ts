import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { stop } from "../api/index.ts";
import { projectFlags, timeoutFlag, timeoutSecondsOf } from "./flags.ts";
import { connectToProject, resolveServiceSelection } from "./project.ts";

const syntax = defineCommand("stop [service...]", "stop the services until the next start or up")
  .inherits(projectFlags)
  .connected()
  .with(timeoutFlag)
  .examples("agent compose stop web", "agent compose stop -t 120 db");

type Options = OptionsOf<typeof syntax>;

export const composeStopCommand = syntax.runs("non-destructive", composeStop);

async function composeStop(io: Io, args: readonly string[], options: Options): Promise<void> {
  const timeoutSeconds = timeoutSecondsOf(options);
  const { project, services } = await resolveServiceSelection(io, options, args);
  const { perform } = await connectToProject(io, options, project);
  await perform(`stopping ${project}`, (handle) => stop(handle, services, { timeoutSeconds }));
}
