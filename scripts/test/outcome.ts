/** Defines a job's outcome, and parses it from the `bun test` report and output. */
import { resolve } from "node:path";
import { readSkipLines } from "#test/support/skip.ts";

export interface TestFailure {
  /** A test's file and name, or a job name. */
  readonly subject: string;
  readonly reason: string;
}

export interface TestSkip {
  /** A file, or the name of a job. */
  readonly subject: string;
  /** Number of skipped tests. Zero if a file only omitted a variant of its tests. */
  readonly count: number;
  /** Empty if the file gave no reason. */
  readonly reasons: readonly string[];
}

export interface TestJobOutcome {
  readonly passed: number;
  readonly failures: readonly TestFailure[];
  readonly skips: readonly TestSkip[];
  readonly files: readonly { readonly file: string; readonly seconds: number }[];
}

const nothing: TestJobOutcome = { passed: 0, failures: [], skips: [], files: [] };

export const passedOutcome: TestJobOutcome = { ...nothing, passed: 1 };
export const failedOutcome = (subject: string, reason: string): TestJobOutcome => ({
  ...nothing,
  failures: [{ subject, reason }],
});
export const skippedOutcome = (subject: string, reason: string): TestJobOutcome => ({
  ...nothing,
  skips: [{ subject, count: 1, reasons: [reason] }],
});

export interface TestRun {
  readonly name: string;
  readonly files: readonly string[];
  readonly exitCode: number;
  /** Standard output and standard error together. */
  readonly output: string;
  /** The JUnit report, or undefined if the process crashed. */
  readonly report: string | undefined;
}

/** A crash, a file without tests, and an unexplained exit code also count as failures. */
export function readTestRun({ name, files, exitCode, output, report }: TestRun): TestJobOutcome {
  if (report === undefined)
    return failedOutcome(name, `bun test ended with ${exitCode} and no report:\n${outputTail(output)}`);
  const suites = list((Bun.XML.parse(report) as unknown as { testsuites: Suite }).testsuites.testsuite);
  const skipLines = readSkipLines(output);
  const failures: TestFailure[] = [];
  const skips: TestSkip[] = [];
  let passed = 0;
  for (const file of files) {
    const cases = suites.filter((suite) => resolve(suite["@file"]) === resolve(file)).flatMap(casesOf);
    const reasons = [...new Set(skipLines.filter((line) => line.file === file).map((line) => line.reason))];
    const count = cases.filter((each) => each.skipped !== undefined).length;
    if (count > 0 || reasons.length > 0) skips.push({ subject: file, count, reasons });
    else if (cases.length === 0) failures.push({ subject: file, reason: "the file has run no test" });
    for (const each of cases) {
      const [failure] = list(each.failure);
      const subject = [file, each["@classname"], each["@name"]].filter((part) => part !== "").join(" > ");
      if (failure) failures.push({ subject, reason: failure["#text"] ?? failure["@message"] ?? "" });
      else if (each.skipped === undefined) passed++;
    }
  }
  if (exitCode !== 0 && failures.length === 0) {
    failures.push({ subject: name, reason: `bun test ended with ${exitCode}:\n${outputTail(output)}` });
  }
  const times = suites.map((suite) => ({ file: suite["@file"], seconds: Number(suite["@time"]) }));
  return { passed, failures, skips, files: times };
}

/** Returns the last lines of a command's output, which usually explain a failure. */
export const outputTail = (output: string): string => output.trimEnd().split("\n").slice(-18).join("\n");

/** `Bun.XML` returns a single child directly, and multiple children as an array. */
type Children<T> = T | readonly T[] | undefined;

interface Suite {
  readonly "@file": string;
  readonly "@time": string;
  readonly testsuite: Children<Suite>;
  readonly testcase: Children<Case>;
}

interface Case {
  readonly "@name": string;
  readonly "@classname": string;
  readonly failure: Children<{ readonly "@message"?: string; readonly "#text"?: string }>;
  readonly skipped?: unknown;
}

const list = <T>(children: Children<T>): readonly T[] => (children === undefined ? [] : ([children].flat() as T[]));

const casesOf = (suite: Suite): readonly Case[] => [...list(suite.testcase), ...list(suite.testsuite).flatMap(casesOf)];
