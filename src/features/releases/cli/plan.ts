/** Turns a deployment into a plan of the command framework. */
import { askYesOrNo, type Consent, type Io, type Plan, type PrintReport, type Report } from "#cli/index.ts";
import { formatUserCommand, oneLine } from "#cli/output/index.ts";
import { describeRisk, FailedReleaseError, type Risk, type SubmitOptions } from "../api/index.ts";

/** Runs `submit` with what the user has confirmed. If the leader finds another risk, it asks, and runs `submit` again. */
export type WithConsent = <T>(
  submit: (consent: Pick<SubmitOptions, "accepted" | "onSubmit">) => Promise<T>,
) => Promise<T>;

export interface ReleaseCommand {
  readonly risks: readonly Risk[];
  /** By default, the plan is shown only if it has risks, and consists of them. */
  readonly describe?: Plan["describe"] | undefined;
  apply(withConsent: WithConsent, print: PrintReport): Promise<number | void>;
}

export function releasePlanOf(io: Io, { yes }: Consent, { risks, describe, apply }: ReleaseCommand): Plan {
  let state = "No service was changed.";
  const onSubmit: SubmitOptions["onSubmit"] = ({ namespace, name }) => {
    state = `The release continues in the cluster. To cancel it, run "${formatUserCommand(`agent delete releaserequest -n ${namespace} ${name}`)}".`;
  };
  const withConsent: WithConsent = async (submit) => {
    for (let accepted = risks; ;) {
      try {
        const result = await submit({ accepted: yes ? "all" : accepted, onSubmit });
        state = "";
        return result;
      } catch (error) {
        const more = error instanceof FailedReleaseError && io.canAsk && error.status.unconfirmed;
        if (!more) throw error;
        io.error(formatRisks(more, "Warning"));
        if (!(await askYesOrNo(io, "Continue?"))) throw error;
        accepted = [...accepted, ...more];
      }
    }
  };
  return {
    interaction: risks.length > 0 ? "confirm" : describe ? "announce" : "quiet",
    describe: describe ?? ((): Report => ({ text: formatRisks(risks, "Warning"), data: { risks } })),
    apply: (print) =>
      apply(withConsent, print).catch((error: unknown) => {
        if (io.signal.aborted && state) io.error(`\nInterrupted. ${state}\n`);
        throw error;
      }),
  };
}

export const formatRisks = (risks: readonly Risk[], label = "Needs confirmation"): string =>
  risks.map((risk) => `${label}: ${oneLine(describeRisk(risk))}\n`).join("");

/** @param history the command that lists the releases */
export const describeNewRelease = (number: number, waits: boolean, history: string): string =>
  `Release ${number} ${waits ? "is deployed." : `has started. "${formatUserCommand(history)}" shows whether it succeeds.`}`;
