/** The result of one check of `agent check`. */
import { errorMessage } from "#lib/base/index.ts";

export interface Finding {
  /** `check` is a stable name, such as `disk`. */
  readonly check: string;
  /** `failed` means that something will not work, and `skipped` that the check could not find out. */
  readonly status: "ok" | "warning" | "failed" | "skipped";
  readonly message: string;
  /** `remedy` is present for `warning` and `failed`. */
  readonly remedy?: string;
}

/** `Verdict` is what a check says; its name is added by `runChecks`. */
export type Verdict = Omit<Finding, "check">;

export const ok = (message: string): Verdict => ({ status: "ok", message });
export const skipped = (message: string): Verdict => ({ status: "skipped", message });
export const warning = (message: string, remedy: string): Verdict => ({ status: "warning", message, remedy });
export const failed = (message: string, remedy: string): Verdict => ({ status: "failed", message, remedy });

type Verdicts = Verdict | readonly Verdict[];

/** Returns no verdict if it does not apply. */
export type Check<Subject> = (subject: Subject) => Verdicts | Promise<Verdicts>;

/** Runs all checks at once. One that throws is reported as skipped. */
export async function runChecks<Subject>(
  checks: Readonly<Record<string, Check<Subject>>>,
  subject: Subject,
): Promise<readonly Finding[]> {
  const results = Object.entries(checks).map(async ([check, run]) => {
    const verdicts = await Promise.try(run, subject).catch((error: unknown) => skipped(errorMessage(error)));
    return [verdicts].flat().map((verdict) => ({ check, ...verdict }));
  });
  return (await Promise.all(results)).flat();
}

export const orElse = (verdicts: readonly Verdict[], message: string): readonly Verdict[] =>
  verdicts.length > 0 ? verdicts : [ok(message)];
