import { defineCommand, type Io, isConfirmed, type OptionsOf, parseIntegerFlag, UsageError } from "#cli/index.ts";
import { formatData, isDataFormat, oneLine } from "#cli/output/index.ts";
import { describeRollbackRisk, formatReleaseChanges } from "#features/releases/cli/index.ts";
import { planRollback, type RollbackPlan } from "../api/index.ts";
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
  const { target, changes, risks, notRerun } = plan;
  io.error(`Rolling back ${describeTarget(connection)} to release ${target.number}\n`);
  io.out(
    isDataFormat(options.output)
      ? formatData({ release: target.number, changes, risks, notRerun }, options.output)
      : formatReleaseChanges(changes),
  );
  const names = notRerun.length > 0 ? ` (${oneLine(notRerun.join(", "))})` : "";
  io.error(`Volumes are not changed. Migrations are neither rerun nor undone${names}.\n`);
  if (target.status !== "Succeeded") handle.warn(`release ${target.number} did not succeed when it was deployed`);
  for (const risk of risks) handle.warn(describeRollbackRisk(risk));
  if (options.dryRun) return 0;
  if (risks.length > 0 && !options.yes && !(await isConfirmed(io, "Roll back?"))) return 1;

  // The lock is taken only now, so that an unanswered question blocks nobody.
  await using locked = await connection.lock();
  const release = await locked.perform(`rolling back ${handle.project}`, (own) =>
    withinWaitTimeout(own, options, async (limited) => {
      const current = await planRollback(limited, { number: target.number });
      if (!options.yes && hasNewRisks(current, plan))
        throw new UsageError(
          "another deployment has changed the project; run the command again to review the rollback",
        );
      return current.apply();
    }),
  );
  io.error(
    release
      ? `Release ${release.number} restored release ${target.number}.\n`
      : `Release ${target.number} is already running.\n`,
  );
  return 0;
}

const hasNewRisks = (current: RollbackPlan, confirmed: RollbackPlan): boolean =>
  current.risks.some((risk) => !confirmed.risks.some((each) => Bun.deepEquals(each, risk)));
