import { defineCommand, type Io, type OptionsOf, type Plan } from "#cli/index.ts";
import { restart, takeProjectSnapshot, workloadsToRestart } from "../api/index.ts";
import { projectFlags, timeoutFlag, timeoutSecondsOf } from "./flags.ts";
import { convertForFiles } from "./prepare.ts";
import { connectToProject, resolveServiceSelection } from "./project.ts";
import { stopPlanOf } from "./stop-plan.ts";

const syntax = defineCommand("restart [service...]", "stop the services and start them again")
  .inherits(projectFlags)
  .connected()
  .with(timeoutFlag)
  .option("--no-deps", "do not restart the services that depend on them with restart: true")
  .examples("agent compose restart web");

type Options = OptionsOf<typeof syntax>;

export const composeRestartCommand = syntax.plans(planRestart);

async function planRestart(io: Io, args: readonly string[], options: Options): Promise<Plan> {
  const timeoutSeconds = timeoutSecondsOf(options);
  const selection = await resolveServiceSelection(io, options, args);
  const { handle, perform } = await connectToProject(io, options, selection.project);
  const withFollowers = options.deps ?? true;
  const snapshot = await takeProjectSnapshot(handle);
  return stopPlanOf(snapshot, workloadsToRestart(snapshot, selection.services, withFollowers), "restarts", async () => {
    const conversion = await convertForFiles(io, handle, options, selection);
    await perform(`restarting ${selection.project}`, (own) =>
      restart(own, selection.services, { conversion, timeoutSeconds, withFollowers }),
    );
  });
}
