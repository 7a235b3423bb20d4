/** The plan of `agent compose rollback` and `agent deploy --rollback`. */
import { type Consent, type Io, parseIntegerFlag, type Plan } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { describeRisk, type ManagedApplication, planRollback, type RollbackPlan, submitRelease } from "../api/index.ts";
import { formatReleaseChanges } from "./format.ts";
import { releasePlanOf } from "./plan.ts";

export interface RollbackCommand extends Consent {
  readonly application: ManagedApplication;
  /** From `describeReleaseTarget`. */
  readonly subject: string;
  readonly release: string | undefined;
  readonly keepEnv?: boolean | undefined;
  readonly timeoutMs: number | undefined;
  /** Shows progress while `work` runs. */
  perform<T>(work: (application: ManagedApplication) => Promise<T>): Promise<T>;
}

/** Returns a plan that asks only if the rollback has risks. */
export async function planRollbackCommand(io: Io, command: RollbackCommand): Promise<Plan> {
  const { application, subject, release, keepEnv: keepsVariables, timeoutMs } = command;
  const number = release === undefined ? undefined : parseIntegerFlag("RELEASE", release);
  const rollback = await planRollback(application, { number, keepsVariables });
  const { target, changes, risks, tasks } = rollback;
  const notRerun = tasks.map(({ metadata }) => metadata.name!);
  const data = { release: target.number, changes, risks, notRerun };
  return releasePlanOf(io, command, {
    risks,
    describe() {
      io.error(`Rolling back ${subject} to release ${target.number}\n`);
      const names = notRerun.length > 0 ? ` (${oneLine(notRerun.join(", "))})` : "";
      const limits = `Volumes are not changed. Migrations are neither rerun nor undone${names}.\n`;
      const warnings = warningsOf(rollback, keepsVariables);
      const text =
        formatReleaseChanges(changes) + limits + warnings.map((each) => `Warning: ${oneLine(each)}\n`).join("");
      return { text, data: { ...data, warnings } };
    },
    async apply(withConsent, print) {
      const intent = { action: "Rollback", number: target.number, keepsVariables } as const;
      const added = await withConsent((consent) =>
        command.perform((own) => submitRelease(own, intent, { ...consent, timeoutMs })),
      );
      const text = added
        ? `Release ${added} restored release ${target.number}.\n`
        : `Release ${target.number} is already running.\n`;
      print({ text, data });
    },
  });
}

function warningsOf({ target, damagedRelease, risks }: RollbackPlan, keepsVariables = false): readonly string[] {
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
