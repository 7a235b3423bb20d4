/**
 * A destructive command returns a plan instead of acting. This file alone decides whether the plan is applied, so no
 * command can forget `--dry-run` or the question.
 */
import { formatData, isDataFormat } from "../output/format.ts";
import { isConfirmed } from "../terminal/confirm.ts";
import type { Io } from "../terminal/io.ts";

export interface Plan {
  /**
   * - `confirm` prints the plan, and asks unless `--yes` is given.
   * - `announce` prints the plan, and applies it.
   * - `quiet` only applies it. It suits a routine command whose arguments already say what will happen.
   */
  readonly interaction: "confirm" | "announce" | "quiet";
  /** Changes nothing. A quiet plan is described only in a dry run, so a failed lookup never blocks a revocation. */
  readonly describe: () => Report | Promise<Report>;
  /** Makes the changes, and prints the result once. May return an exit code. */
  readonly apply: (print: PrintReport) => Promise<number | void>;
  /** Disposed of at the end, whether or not the plan was applied. */
  readonly resources?: AsyncDisposable;
}

/** A plan or its result. */
export interface Report {
  /** Complete lines, for people. */
  readonly text: string;
  /** The value for `-o json` and `-o yaml`. */
  readonly data: object;
}

export type PrintReport = (report: Report) => void;

/** The only one of a plan's flags that a command may read, for further questions of its own. */
export interface Consent {
  readonly yes?: boolean;
}

export interface PlanOptions extends Consent {
  readonly dryRun?: boolean;
  readonly output?: string;
}

/**
 * Makes a plan, prints it, asks, and applies it. With `-o json|yaml`, standard output has only the plan of a dry run or
 * the result, and everything else goes to standard error.
 *
 * @param makePlan must change nothing
 * @returns the exit code, which is 1 if the user declines or cannot be asked
 */
export async function executePlan(
  io: Io,
  { dryRun, yes, output }: PlanOptions,
  makePlan: (io: Io) => Plan | Promise<Plan>,
): Promise<number> {
  const print = reportPrinter(io, output);
  const plan = await makePlan(isDataFormat(output) ? { ...io, out: io.error } : io);
  await using _resources = plan.resources;

  if (dryRun) {
    print(await plan.describe());
    io.error("This was a dry run: nothing was changed.\n");
    return 0;
  }

  if (plan.interaction !== "quiet") io.error((await plan.describe()).text);
  if (plan.interaction === "confirm" && !yes && !(await isConfirmed(io, "Continue?"))) return 1;
  io.signal.throwIfAborted();
  return (await plan.apply(print)) ?? 0;
}

export function reportPrinter(io: Io, output: string | undefined): PrintReport {
  return ({ text, data }) => io.out(isDataFormat(output) ? formatData(data, output) : text);
}
