import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { start, takeProjectSnapshot, workloadsOf, composeServiceOf } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { convertForFiles } from "./prepare.ts";
import { connectToProject, resolveServiceSelection } from "./project.ts";
import { waitFlags, withinWaitTimeout } from "./wait.ts";

const syntax = defineCommand("start [service...]", "start the services that are stopped")
  .inherits(projectFlags)
  .connected()
  .with(waitFlags)
  .examples("agent compose start web");

type Options = OptionsOf<typeof syntax>;

export const composeStartCommand = syntax.runs("non-destructive", composeStart);

async function composeStart(io: Io, args: readonly string[], options: Options): Promise<void> {
  const selection = await resolveServiceSelection(io, options, args);
  const { handle, perform } = await connectToProject(io, options, selection.project);
  const conversion = await convertForFiles(io, handle, options, selection);
  // Only a service that the user named must exist.
  const deployed = workloadsOf(await takeProjectSnapshot(handle), selection.services).map((each) =>
    composeServiceOf(each)!,
  );
  const services = args.length === 0 && deployed.length > 0 ? deployed : selection.services;
  await perform(`starting ${selection.project}`, (own) =>
    withinWaitTimeout(own, options, (limited) => start(limited, services, { conversion, waits: options.wait })),
  );
}
