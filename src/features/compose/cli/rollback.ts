import { type Consent, defineCommand, type Io, type OptionsOf, type Plan } from "#cli/index.ts";
import { planRollbackCommand } from "#features/releases/cli/index.ts";
import { composeApplicationOf } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, describeTarget, projectNameOf } from "./project.ts";
import { waitTimeoutFlag, waitTimeoutMsOf } from "./wait.ts";

const syntax = defineCommand(
  "rollback [release]",
  "restore an earlier release",
  "Restore the images, environment, files and routes of a release, by default the previous one that succeeded, and wait " +
    "until the services are healthy. Volumes and stored variables are not changed, and migrations are not rerun. " +
    "The command asks before it reverts a secret or the image of a service with a volume, and about the same risks as up.",
)
  .inherits(projectFlags)
  .connected()
  .option("--keep-env", "keep the current environment variables, as after a password change")
  .with(waitTimeoutFlag)
  .examples("agent compose rollback", "agent compose -p shop rollback 3 --dry-run");

export const composeRollbackCommand = syntax.plans(composeRollback);

async function composeRollback(
  io: Io,
  release: string | undefined,
  options: OptionsOf<typeof syntax> & Consent,
): Promise<Plan> {
  const connection = await connectToProject(io, options, projectNameOf(options));
  const { handle, perform } = connection;
  return planRollbackCommand(io, {
    ...options,
    application: composeApplicationOf(handle),
    subject: describeTarget(connection),
    release,
    timeoutMs: waitTimeoutMsOf(options),
    perform: (work) => perform(`rolling back ${handle.project}`, (own) => work(composeApplicationOf(own))),
  });
}
