/** Formats a run's output: one line per finished job, and the summary. */
import type { TestFailure, TestJobOutcome, TestSkip } from "./outcome.ts";
import type { TestJob } from "./plan.ts";
import { unacceptedSkips } from "./skips.ts";

export interface JobResult {
  readonly job: TestJob;
  readonly outcome: TestJobOutcome;
  /** Seconds since the start of the run. */
  readonly start: number;
  readonly end: number;
  /** CPU time of the job's process and its reaped descendants. */
  readonly cpuSeconds: number;
}

/** Colors text, or returns it unchanged if colors are disabled. */
export type Colorize = (colour: "red" | "green" | "yellow", text: string) => string;

const slowestFilesMax = 10;
const reasonLinesMax = 20;
const lineLengthMax = 200;
const subjectsMax = 3;

export function progressLine(result: JobResult, position: { done: number; total: number }, paint: Colorize): string {
  const { job, outcome, start, end, cpuSeconds } = result;
  const counter = `${position.done}/${position.total}`.padStart(7);
  const times = `${seconds(end - start)} ${seconds(cpuSeconds)} CPU`;
  return `${counter} ${verdictOf(outcome, paint)} ${times}  ${job.name}`;
}

function verdictOf({ passed, failures, skips }: TestJobOutcome, paint: Colorize): string {
  if (failures.length > 0) return paint("red", "FAIL");
  return passed === 0 && skips.length > 0 ? paint("yellow", "skip") : paint("green", "ok  ");
}

export interface SummaryOptions {
  readonly isCi: boolean;
  /** Lines about the run as a whole, such as its seed. */
  readonly notes: readonly string[];
  readonly paint: Colorize;
}

/**
 * Repeats each failure with its reason, because a CI service may keep only the end of a log. The last line is `N
 * passed, N failed`, followed by `, N skipped` if tests were skipped.
 */
export function summarizeJobs(
  results: readonly JobResult[],
  { isCi, notes, paint }: SummaryOptions,
): { readonly text: string; readonly hasPassed: boolean } {
  const outcomes = results.map(({ outcome }) => outcome);
  const skips = outcomes.flatMap((outcome) => outcome.skips);
  const failures = [...outcomes.flatMap((outcome) => outcome.failures), ...(isCi ? unacceptedSkips(skips) : [])];
  const passed = sum(outcomes.map((outcome) => outcome.passed));
  const skipped = sum(skips.map(({ count }) => count));
  const counts = `${passed} passed, ${failures.length} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`;
  const lines = [
    ...section("Slowest files", slowestFiles(outcomes)),
    ...section("Stages, which overlap", stageLines(results)),
    ...section(paint("yellow", "Skipped"), skipLines(skips)),
    ...section(paint("red", "Failed"), failures.flatMap(failureLines)),
    "",
    ...notes,
    counts,
  ];
  return { text: lines.join("\n"), hasPassed: failures.length === 0 };
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ["", `${title}:`, ...lines.map((line) => `  ${line}`)];
}

function slowestFiles(outcomes: readonly TestJobOutcome[]): readonly string[] {
  return outcomes
    .flatMap(({ files }) => files)
    .toSorted((a, b) => b.seconds - a.seconds)
    .slice(0, slowestFilesMax)
    .map((each) => `${seconds(each.seconds)}  ${each.file}`);
}

function stageLines(results: readonly JobResult[]): readonly string[] {
  if (results.length === 0) return [];
  const stages = [...Map.groupBy(results, ({ job }) => job.stage), ["all", results] as const];
  return stages.map(([stage, own]) => {
    const elapsed = Math.max(...own.map(({ end }) => end)) - Math.min(...own.map(({ start }) => start));
    return `${seconds(elapsed)} ${seconds(sum(own.map((result) => result.cpuSeconds)))} CPU  ${stage}`;
  });
}

function skipLines(skips: readonly TestSkip[]): readonly string[] {
  const byReason = Map.groupBy(skips, ({ reasons }) => reasons.join("; ") || "no reason was given");
  return [...byReason].flatMap(([reason, own]) => {
    const named = own.slice(0, subjectsMax).map(({ subject }) => subject);
    const more = own.length > subjectsMax ? ` and ${own.length - subjectsMax} more` : "";
    const count = sum(own.map((skip) => skip.count));
    return [`${count > 0 ? count : "some"} because ${reason}`, `    ${named.join(", ")}${more}`];
  });
}

function failureLines({ subject, reason }: TestFailure): readonly string[] {
  const lines = reason.split("\n").filter((line) => line.trim() !== "");
  return [subject, ...lines.slice(0, reasonLinesMax).map((line) => `    ${line.slice(0, lineLengthMax)}`)];
}

const seconds = (value: number): string => `${value.toFixed(1).padStart(6)} s`;
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
