/** Turns a selection of test files into jobs. */
import type { Download } from "./downloads.ts";
import { type TestEnvironment, testFileConfigOf, tierRuleIndexOf, usesBinary } from "./tiers.ts";

/** The summary shows the time of each stage. Stages overlap. */
export type JobStage = "downloads" | "build" | "checks" | "in process" | "as root" | "end to end";

export type JobAction =
  | { readonly type: "download"; readonly download: Download }
  | { readonly type: "command"; readonly command: readonly string[] }
  | { readonly type: "tests"; readonly files: readonly string[]; readonly environment: TestEnvironment };

export interface TestJob {
  readonly name: string;
  readonly stage: JobStage;
  /** Names of the jobs that must succeed before this one starts. */
  readonly needs: readonly string[];
  /** No other job may run at the same time. */
  readonly isExclusive: boolean;
  readonly work: JobAction;
}

export interface TestSelection {
  readonly files: readonly string[];
  readonly checks: readonly { readonly name: string; readonly command: readonly string[] }[];
  readonly withBuild: boolean;
  readonly isRoot: boolean;
}

/** Returns the jobs in start order. */
export function planJobs(selection: TestSelection): readonly TestJob[] {
  const { files, checks, withBuild, isRoot } = selection;
  // The build also generates files that in-process tests read: the web assets and type descriptions.
  const built = withBuild ? ["build"] : [];
  const tests = groupTestFiles(files).map((group) => testJob(group, built, isRoot));
  const needed = new Set(tests.flatMap(({ needs }) => needs));
  const downloads = [...new Set(files.flatMap((file) => testFileConfigOf(file).downloads))];
  return [
    ...downloads.map(downloadJob).filter(({ name }) => needed.has(name)),
    ...(withBuild ? [commandJob("build", "build", ["bun", "scripts/build.ts"])] : []),
    ...checks.map(({ name, command }) => commandJob(`check ${name}`, "checks", command)),
    ...tests,
  ];
}

interface Group {
  readonly name: string;
  readonly files: readonly string[];
}

/** Groups files that share a process: those in the same directory and the same row of the tier table. */
export function groupTestFiles(files: readonly string[]): readonly Group[] {
  const groups = Map.groupBy(
    files.toSorted((a, b) => tierRuleIndexOf(a) - tierRuleIndexOf(b)),
    (file) => `${tierRuleIndexOf(file)} ${testFileConfigOf(file).environment === "shared" ? directoryOf(file) : file}`,
  );
  return [...groups.values()].map((group) => ({
    name: group.length === 1 ? group[0] : `${directoryOf(group[0])} (${group.length} files)`,
    files: group,
  }));
}

/** Such as `src/api`, `test/raft` and `test/integration/kubelet`. */
function directoryOf(file: string): string {
  const depth = file.startsWith("test/integration/") ? 3 : 2;
  return file.split("/").slice(0, -1).slice(0, depth).join("/");
}

function testJob({ name, files }: Group, built: readonly string[], isRoot: boolean): TestJob {
  const { environment, downloads } = testFileConfigOf(files[0]!);
  const stage = environment === "shared" ? "in process" : usesBinary(environment) ? "end to end" : "as root";
  if (environment !== "shared" && !isRoot) {
    // The file is still loaded: it may have tests that need no root, and it reports the others as skipped.
    return { name, stage, needs: built, isExclusive: false, work: { type: "tests", files, environment: "shared" } };
  }
  const needs = [...built, ...downloads.map((download) => downloadJob(download).name)];
  return { name, stage, needs, isExclusive: environment === "alone", work: { type: "tests", files, environment } };
}

function downloadJob(download: Download): TestJob {
  const work = { type: "download", download } as const;
  return { name: `download ${download}`, stage: "downloads", needs: [], isExclusive: false, work };
}

function commandJob(name: string, stage: JobStage, command: readonly string[]): TestJob {
  return { name, stage, needs: [], isExclusive: false, work: { type: "command", command } };
}
