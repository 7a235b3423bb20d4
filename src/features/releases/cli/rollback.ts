/** The dialogue of a rollback, for `agent compose rollback` and `agent deploy --rollback`. */
import { type Io, isConfirmed } from "#cli/index.ts";
import { formatData, isDataFormat, oneLine } from "#cli/output/index.ts";
import type { Release, RollbackPlan } from "../api/index.ts";
import { describeRollbackRisk, formatReleaseChanges } from "./format.ts";
import { explainInterruption } from "./interruption.ts";

interface RollbackRequest {
  readonly plan: RollbackPlan;
  /** From `describeReleaseTarget`. */
  readonly subject: string;
  readonly warn: (text: string) => void;
  readonly options: { readonly output?: string; readonly dryRun?: boolean; readonly yes?: boolean };
}

/** Shows the plan, asks about its risks, and calls `apply`, which takes the lock. Returns the exit code. */
export async function runRollback(
  io: Io,
  { plan, subject, warn, options }: RollbackRequest,
  apply: () => Promise<Release | undefined>,
): Promise<number> {
  const { target, changes, risks, notRerun } = plan;
  io.error(`Rolling back ${subject} to release ${target.number}\n`);
  io.out(
    isDataFormat(options.output)
      ? formatData({ release: target.number, changes, risks, notRerun }, options.output)
      : formatReleaseChanges(changes),
  );
  const names = notRerun.length > 0 ? ` (${oneLine(notRerun.join(", "))})` : "";
  io.error(`Volumes are not changed. Migrations are neither rerun nor undone${names}.\n`);
  if (target.status === "Applied")
    warn(`release ${target.number} was deployed with --no-wait, so it may never have worked`);
  else if (target.status !== "Succeeded") warn(`release ${target.number} did not succeed when it was deployed`);
  if (plan.damagedRelease !== undefined)
    warn(
      `release ${plan.damagedRelease} ran last but is damaged, so it may have used other images, secrets and volumes`,
    );
  for (const risk of risks) warn(describeRollbackRisk(risk));
  if (options.dryRun) return 0;
  if (risks.length > 0 && !options.yes && !(await isConfirmed(io, "Roll back?"))) return 1;
  const release = await apply().catch(
    explainInterruption(
      io,
      `The rollback may be partly applied. To complete it, roll back to release ${target.number} again.`,
    ),
  );
  io.error(
    release
      ? `Release ${release.number} restored release ${target.number}.\n`
      : `Release ${target.number} is already running.\n`,
  );
  return 0;
}
