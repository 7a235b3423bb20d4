/** Result types and runner for the checks of `agent check`. */
import { type ComponentProblem, componentProblemDefinitions } from "#api/problems/index.ts";
import { type Diagnosis, errorMessage } from "#lib/base/index.ts";
import { type CheckCode, checkDefinitions } from "./definitions.ts";

/** One line of the output. */
export interface CheckResult {
  /** A stable name, such as `disk`. */
  readonly check: string;
  /** `failed` means a critical problem. `checkSkipped` means that the check was inconclusive. */
  readonly status: "ok" | "warning" | "failed" | "skipped";
  /** The problem code. Present for `warning` and `failed`. */
  readonly code?: string;
  readonly message: string;
  /** Present for `warning` and `failed`. */
  readonly remedy?: string;
}

/** What a check returns: a problem in the form that components and probes report, or an `checkPassed` or `checkSkipped` message. */
export type CheckOutcome =
  Diagnosis<CheckCode | ComponentProblem["code"]> | { readonly status: "ok" | "skipped"; readonly message: string };

export const checkPassed = (message: string): CheckOutcome => ({ status: "ok", message });
export const checkSkipped = (message: string): CheckOutcome => ({ status: "skipped", message });

const definitions = { ...componentProblemDefinitions, ...checkDefinitions };

/** Converts an outcome to a result, looking up the problem's severity and default remedy. */
export function checkResultOf(check: string, outcome: CheckOutcome): CheckResult {
  if ("status" in outcome) return { check, ...outcome };
  const { code, detail = "", remedy = definitions[code].remedy } = outcome;
  return {
    check,
    status: definitions[code].severity === "critical" ? "failed" : "warning",
    code,
    message: detail,
    remedy,
  };
}

type CheckOutcomes = CheckOutcome | readonly CheckOutcome[];

/** Returns an empty list if the check does not apply. */
export type Check<Subject> = (subject: Subject) => CheckOutcomes | Promise<CheckOutcomes>;

/** Runs all checks concurrently. A check that throws is reported as skipped. */
export async function runChecks<Subject>(
  checks: Readonly<Record<string, Check<Subject>>>,
  subject: Subject,
): Promise<readonly CheckResult[]> {
  const results = Object.entries(checks).map(async ([check, run]) => {
    const outcomes = await Promise.try(run, subject).catch((error: unknown) => checkSkipped(errorMessage(error)));
    return [outcomes].flat().map((outcome) => checkResultOf(check, outcome));
  });
  return (await Promise.all(results)).flat();
}

export const outcomesOrPassed = (outcomes: readonly CheckOutcome[], message: string): readonly CheckOutcome[] =>
  outcomes.length > 0 ? outcomes : [checkPassed(message)];
