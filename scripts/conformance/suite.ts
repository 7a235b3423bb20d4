/** Runs upstream's test program against a cluster. */
import { openSync } from "node:fs";
import { dirname, join } from "node:path";
import { programPath } from "./programs.ts";
import type { Selection } from "./selections.ts";

export interface SuiteOptions extends Selection {
  /** How many specs run at a time. Those marked `[Serial]` run alone, after the others. */
  readonly procs: number;
  /** Without it, specs that need two nodes are skipped. */
  readonly nodes: number;
  readonly kubeconfig: string;
  /** The folder that gets `e2e.log` and `junit_01.xml`. */
  readonly results: string;
  /** Interrupts the running specs. The report is still written. */
  readonly signal: AbortSignal;
}

/** Resolves with true if the test program reports success. */
export async function runSuite(options: SuiteOptions): Promise<boolean> {
  const { focus, skip, labels, procs, kubeconfig, results, signal } = options;
  const log = openSync(join(results, "e2e.log"), "w");
  const ginkgoFlags = [
    ...[`--procs=${procs}`, "--timeout=24h", "--no-color", "-v", "--silence-skips"],
    ...focus.map((pattern) => `--focus=${pattern}`),
    ...skip.map((pattern) => `--skip=${pattern}`),
    `--label-filter=${labels.map((query) => `(${query})`).join(" && ")}`,
  ];
  const suiteFlags = [
    `--kubeconfig=${kubeconfig}`,
    `--report-dir=${results}`,
    `--num-nodes=${options.nodes}`,
    "--disable-log-dump",
  ];
  const ginkgo = Bun.spawn([programPath("ginkgo"), ...ginkgoFlags, programPath("e2e.test"), "--", ...suiteFlags], {
    cwd: results,
    env: { ...process.env, PATH: `${dirname(programPath("kubectl"))}:${process.env["PATH"]}` },
    stdio: ["ignore", log, log],
    detached: true,
  });
  // Ginkgo does not pass signals on to its processes, so the whole group gets the signal.
  const interrupt = () => process.kill(-ginkgo.pid, "SIGINT");
  signal.addEventListener("abort", interrupt);
  const code = await ginkgo.exited;
  signal.removeEventListener("abort", interrupt);
  return code === 0;
}
