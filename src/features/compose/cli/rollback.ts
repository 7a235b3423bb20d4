import { defineCommand, type Io, type OptionsOf, parseIntegerFlag } from "#cli/index.ts";
import { runRollback } from "#features/releases/cli/index.ts";
import { applyConfirmedRollback } from "#features/releases/api/index.ts";
import { planRollback } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, describeTarget, projectNameOf } from "./project.ts";
import { waitTimeoutFlag, withinWaitTimeout } from "./wait.ts";

const syntax = defineCommand(
  "rollback [release]",
  "restore an earlier release",
  "Restore the images, environment, files and routes of a release, by default the previous one that succeeded, and wait " +
    "until the services are healthy. Volumes and stored variables are not changed, and migrations are not rerun.",
)
  .inherits(projectFlags)
  .connected()
  .option("-y, --yes", "do not ask before reverting a secret, or the image of a service with a volume")
  .option("--dry-run", "only show what would change")
  .with(waitTimeoutFlag)
  .outputs("json", "yaml")
  .examples("agent compose rollback", "agent compose -p shop rollback 3 --dry-run");

export const composeRollbackCommand = syntax.runs(composeRollback);

async function composeRollback(io: Io, text: string | undefined, options: OptionsOf<typeof syntax>): Promise<number> {
  const number = text === undefined ? undefined : parseIntegerFlag("RELEASE", text);
  const connection = await connectToProject(io, options, projectNameOf(options));
  const { handle } = connection;
  const plan = await planRollback(handle, { number });
  return runRollback(io, { plan, subject: describeTarget(connection), warn: handle.warn, options }, async () => {
    await using locked = await connection.lock();
    return await locked.perform(`rolling back ${handle.project}`, (own) =>
      withinWaitTimeout(own, options, async (limited) => {
        const current = await planRollback(limited, { number: plan.target.number });
        return applyConfirmedRollback(current, options.yes ? current : plan);
      }),
    );
  });
}
