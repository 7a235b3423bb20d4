/** The interface to third-party test suites, which run unmodified against the cluster. */
import { closeSync, openSync } from "node:fs";
import { dirname, join } from "node:path";
import { type UpstreamBinary, upstreamBinaryPath } from "../binaries.ts";
import type { SpecResult } from "../report.ts";
import type { SpecSelectionOptions } from "../selections.ts";

export interface ConformanceSuite {
  /** Binaries that the suite needs in addition to the images. */
  readonly binaries: readonly UpstreamBinary[];
  /**
   * Returns a function that runs the selected specs, or throws if the selection is invalid. Called before the previous
   * run's results are deleted.
   */
  select(options: SpecSelectionOptions): (run: SuiteRunOptions) => Promise<SuiteResult>;
}

export interface SuiteRunOptions {
  /** Maximum number of parallel specs. */
  readonly procs: number;
  readonly nodes: number;
  readonly kubeconfig: string;
  /** Output directory for `e2e.log` and `junit_01.xml`. */
  readonly results: string;
  /** Interrupts the test program. */
  readonly signal: AbortSignal;
}

export interface SuiteResult {
  /** Whether the test binary reported success. */
  readonly isSuccess: boolean;
  readonly specs: readonly SpecResult[];
}

export const suiteLogPath = (results: string): string => join(results, "e2e.log");
export const junitPath = (results: string): string => join(results, "junit_01.xml");

/** Runs a test binary, logging its output to `e2e.log`. Returns whether it exited with 0. */
export async function runSuiteBinary(
  binary: UpstreamBinary,
  flags: readonly string[],
  run: SuiteRunOptions,
): Promise<boolean> {
  const { kubeconfig, results, signal } = run;
  const log = openSync(suiteLogPath(results), "w");
  const child = Bun.spawn([upstreamBinaryPath(binary), ...flags], {
    cwd: results,
    env: {
      ...process.env,
      KUBECONFIG: kubeconfig,
      PATH: `${dirname(upstreamBinaryPath("kubectl"))}:${process.env["PATH"]}`,
    },
    stdio: ["ignore", log, log],
    detached: true,
  });
  // Ginkgo does not forward signals to its children, so signal the whole process group.
  const interrupt = () => process.kill(-child.pid, "SIGINT");
  signal.addEventListener("abort", interrupt);
  const code = await child.exited;
  signal.removeEventListener("abort", interrupt);
  closeSync(log);
  return code === 0;
}
