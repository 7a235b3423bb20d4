/** Executes one job. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { errorMessage } from "#lib/base/index.ts";
import { testMsMax } from "#test/support/timeout.ts";
import { cachedTool, commandDirectory } from "../tools.ts";
import { type CpuTimes, readCpuTimes } from "./cpu-times.ts";
import { type Download, downloads } from "./downloads.ts";
import { fastResticDirectory } from "./fast-restic.ts";
import {
  failedOutcome,
  type TestJobOutcome,
  readTestRun,
  skippedOutcome,
  passedOutcome,
  outputTail,
} from "./outcome.ts";
import type { TestJob } from "./plan.ts";
import { type TestEnvironment, testFileConfigOf, usesBinary } from "./tiers.ts";

export interface ExecuteJobOptions {
  /** Extra arguments for `bun test`, such as `-t NAME`. */
  readonly testArguments: readonly string[];
  /** Shows the output while the job runs. */
  readonly isVerbose: boolean;
  /** Each job writes an `lcov.info` into its own subdirectory of this directory. */
  readonly coverageDirectory?: string;
  /** Aborting kills the job's process. */
  readonly signal?: AbortSignal;
}

export interface JobExecution {
  readonly outcome: TestJobOutcome;
  readonly output: string;
  readonly cpuSeconds: number;
  /** Only for a job with several test files. */
  readonly cpuSecondsByFile?: CpuTimes;
}

const searchPath = `${resolve("node_modules/.bin")}:${process.env.PATH}:${commandDirectory}`;

/** Only guards against hangs. */
const jobMsMax = 3_600_000;
const longJobMsMax = 4 * jobMsMax;

/**
 * Most code in a test process runs too briefly to repay JavaScriptCore's optimizing compilers. Starting them later saves
 * a fifth of the CPU time.
 */
export const delayedJitEnv = {
  BUN_JSC_thresholdForOptimizeSoon: "15000",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "15000",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "15000",
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "2000000",
};

export async function executeJob({ name, work }: TestJob, options: ExecuteJobOptions): Promise<JobExecution> {
  switch (work.type) {
    case "download":
      return executionFromOutcome(await download(name, work.download));
    case "command": {
      const { exitCode, output, cpuSeconds } = await spawn(work.command, {}, options);
      return {
        outcome: exitCode === 0 ? passedOutcome : failedOutcome(name, outputTail(output)),
        output,
        cpuSeconds,
      };
    }
    case "tests":
      return runTests(name, work, options);
  }
}

export const executionFromOutcome = (outcome: TestJobOutcome): JobExecution => ({
  outcome,
  output: "",
  cpuSeconds: 0,
});

async function download(name: string, what: Download): Promise<TestJobOutcome> {
  const skipReason = downloads[what].skipReason();
  if (skipReason !== undefined) return skippedOutcome(name, skipReason);
  try {
    await downloads[what].ensure();
    return { ...passedOutcome, passed: 0 };
  } catch (error) {
    return failedOutcome(name, errorMessage(error));
  }
}

async function runTests(
  name: string,
  { files, environment }: { readonly files: readonly string[]; readonly environment: TestEnvironment },
  options: ExecuteJobOptions,
): Promise<JobExecution> {
  const { testArguments, isVerbose, coverageDirectory } = options;
  const directory = mkdtempSync(join(tmpdir(), "kubun-report-"));
  try {
    const reportFile = Bun.file(join(directory, "junit.xml"));
    const cpuReport = join(directory, "cpu.json");
    const command = [
      ...prefixOf(environment),
      process.execPath,
      "test",
      `--timeout=${testMsMax}`,
      `--preload=${join(import.meta.dir, "cpu-preload.ts")}`,
      "--reporter=junit",
      `--reporter-outfile=${reportFile.name}`,
      ...(isVerbose ? [] : ["--only-failures"]),
      ...(coverageDirectory
        ? ["--coverage-reporter=lcov", `--coverage-dir=${join(coverageDirectory, basename(directory))}`]
        : []),
      ...testArguments,
      ...files.map((file) => `./${file}`),
    ];
    const env = usesBinary(environment) ? endToEndEnv(files) : delayedJitEnv;
    const timeout = files.some((file) => testFileConfigOf(file).tier === "long") ? longJobMsMax : jobMsMax;
    const { exitCode, output, cpuSeconds } = await spawn(
      command,
      { ...env, TEST_CPU_REPORT: cpuReport },
      { ...options, timeout },
    );
    const report = (await reportFile.exists()) ? await reportFile.text() : undefined;
    const outcome = readTestRun({ name, files, exitCode, output, report });
    return { outcome, output, cpuSeconds, cpuSecondsByFile: files.length > 1 ? readCpuTimes(cpuReport) : undefined };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function endToEndEnv(files: readonly string[]): Record<string, string> {
  const hasFastRestic = files.some((file) => testFileConfigOf(file).downloads.includes("fast restic"));
  return {
    KUBUN_E2E: "1",
    KUBUN_KUBECTL: cachedTool("kubectl") ?? "",
    PATH: hasFastRestic ? `${fastResticDirectory}:${searchPath}` : searchPath,
  };
}

function prefixOf(environment: TestEnvironment): readonly string[] {
  if (environment === "shared") return [];
  const unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const inNamespaces = [...unshare, "bash", join(import.meta.dir, "in-namespaces.sh")];
  return environment === "docker" && Bun.which("dockerd") ? [...inNamespaces, "scripts/with-docker.sh"] : inNamespaces;
}

async function spawn(
  command: readonly string[],
  env: Readonly<Record<string, string>>,
  { isVerbose, signal, timeout = jobMsMax }: ExecuteJobOptions & { readonly timeout?: number },
) {
  const child = Bun.spawn([...command], {
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
    env: { ...process.env, PATH: searchPath, TEST_COMMANDS: commandDirectory, FORCE_COLOR: "0", ...env },
    timeout,
    killSignal: "SIGKILL",
    signal,
  });
  let output = "";
  const collect = async (stream: ReadableStream<Uint8Array>): Promise<void> => {
    const decoder = new TextDecoder();
    for await (const chunk of stream) {
      if (isVerbose) process.stdout.write(chunk);
      output += decoder.decode(chunk, { stream: true });
    }
  };
  const [exitCode] = await Promise.all([child.exited, collect(child.stdout), collect(child.stderr)]);
  return { exitCode, output, cpuSeconds: Number(child.resourceUsage()?.cpuTime.total ?? 0) / 1e6 };
}
