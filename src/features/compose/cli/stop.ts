import { defineCommand, type Io, type OptionsOf, type Plan } from "#cli/index.ts";
import { stop, takeProjectSnapshot, workloadsOf } from "../api/index.ts";
import { projectFlags, timeoutFlag, timeoutSecondsOf } from "./flags.ts";
import { connectToProject, resolveServiceSelection } from "./project.ts";
import { stopPlanOf } from "./stop-plan.ts";

const syntax = defineCommand("stop [service...]", "stop the services until the next start or up")
  .inherits(projectFlags)
  .connected()
  .with(timeoutFlag)
  .examples("agent compose stop web", "agent compose stop -t 120 db");

type Options = OptionsOf<typeof syntax>;

export const composeStopCommand = syntax.plans(planStop);

async function planStop(io: Io, args: readonly string[], options: Options): Promise<Plan> {
  const timeoutSeconds = timeoutSecondsOf(options);
  const { project, services } = await resolveServiceSelection(io, options, args);
  const { handle, perform } = await connectToProject(io, options, project);
  const snapshot = await takeProjectSnapshot(handle);
  return stopPlanOf(snapshot, workloadsOf(snapshot, services), "stops", () =>
    perform(`stopping ${project}`, (own) => stop(own, services, { timeoutSeconds })),
  );
}
