/** The plan of `agent compose rollback` and `agent deploy --rollback`. */
import type { Io, Plan } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { describeRisk, type Release, type RollbackPlan } from "../api/index.ts";
import { formatReleaseChanges } from "./format.ts";
import { explainInterruption } from "./interruption.ts";

/**
 * Returns a plan that asks only if the rollback has risks.
 *
 * @param subject from `describeReleaseTarget`
 * @param rollBack takes the lock, and returns the new release unless the target is already running
 */
export function commandPlanOf(
  io: Io,
  rollback: RollbackPlan,
  subject: string,
  rollBack: () => Promise<Release | undefined>,
): Plan {
  const { target, changes, risks, notRerun } = rollback;
  const data = { release: target.number, changes, risks, notRerun };
  return {
    interaction: risks.length > 0 ? "confirm" : "announce",
    describe() {
      io.error(`Rolling back ${subject} to release ${target.number}\n`);
      const names = notRerun.length > 0 ? ` (${oneLine(notRerun.join(", "))})` : "";
      const limits = `Volumes are not changed. Migrations are neither rerun nor undone${names}.\n`;
      const warnings = warningsOf(rollback);
      const text =
        formatReleaseChanges(changes) + limits + warnings.map((each) => `Warning: ${oneLine(each)}\n`).join("");
      return { text, data: { ...data, warnings } };
    },
    async apply(print) {
      const remedy = `The rollback may be partly applied. To complete it, roll back to release ${target.number} again.`;
      const release = await rollBack().catch(explainInterruption(io, remedy));
      const text = release
        ? `Release ${release.number} restored release ${target.number}.\n`
        : `Release ${target.number} is already running.\n`;
      print({ text, data });
    },
  };
}

function warningsOf({ target, damagedRelease, risks, keepsVariables }: RollbackPlan): readonly string[] {
  const warnings: string[] = [];
  if (target.status === "Applied")
    warnings.push(`release ${target.number} was deployed with --no-wait, so it may never have worked`);
  else if (target.status !== "Succeeded")
    warnings.push(`release ${target.number} did not succeed when it was deployed`);
  if (target.mixed)
    warnings.push(`in release ${target.number}, ${target.mixed.join(", ")} ran a version that had failed`);
  if (damagedRelease !== undefined)
    warnings.push(
      `release ${damagedRelease} ran last but is damaged, so it may have used other images, secrets and volumes`,
    );
  const hint =
    !keepsVariables && risks.some(({ type }) => type === "secret")
      ? ["to keep the current variables, add --keep-env"]
      : [];
  return [...warnings, ...risks.map(describeRisk), ...hint];
}
