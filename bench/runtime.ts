/**
 * Benchmarks the embedded container runtime in isolation, and Debian's crun for comparison. Compiles a binary with the
 * runtime's entry points. Needs root.
 *
 * ```
 * bun bench/runtime.ts [-o json]
 * ```
 */
import { mkdtempSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { quantile, round } from "#lab/bench/statistics.ts";
import {
  containerConfig,
  collectProcessOutput,
  followLogUntil,
  sandboxConfig,
} from "#test/conformance/runtime/contract.ts";
import { createEmbeddedHarness, testImage } from "#test/conformance/runtime/embedded-harness.ts";
import { cachedTool, debianArchitecture, ensureTool } from "#scripts/tools.ts";
import { createBusyboxRoot } from "#test/conformance/runtime/packages.ts";
import { pssKilobytes } from "./support/agent.ts";

const serialPods = 40;
const parallelPods = 80;
const parallelism = 8;
const execs = 60;

const scratch = mkdtempSync("/var/tmp/kubun-bench-runtime-");
try {
  const result = await measure();
  if (process.argv.includes("json")) console.log(JSON.stringify(result));
  else for (const [key, value] of Object.entries(result)) console.log(`${key.padEnd(28)} ${value}`);
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
process.exit(0);

async function measure(): Promise<Record<string, number>> {
  const binary = compile();
  await Promise.all([ensureTool("busybox"), ensureTool("crun")]);
  const harness = await createEmbeddedHarness({ agentCommand: [binary] });
  const { runtime, directory } = harness;
  const context = { runtime, directory, image: testImage, dispose: () => harness.dispose() };
  try {
    const pod = async () => {
      const begin = performance.now();
      const config = sandboxConfig(context);
      const sandboxId = await runtime.runSandbox(config);
      const sandboxReady = performance.now();
      const container = containerConfig(context, "main", { command: ["sh", "-c", "echo up; exec sleep 1000"] });
      const containerId = await runtime.createContainer(sandboxId, container);
      const created = performance.now();
      await runtime.startContainer(containerId);
      const running = performance.now();
      return {
        sandboxId,
        containerId,
        sandbox: sandboxReady - begin,
        start: running - created,
        total: running - begin,
      };
    };
    const warm = await pod();
    await runtime.removeSandbox(warm.sandboxId);

    const serial = [];
    const removals: number[] = [];
    for (let index = 0; index < serialPods; index++) {
      const made = await pod();
      serial.push(made);
      const begin = performance.now();
      await runtime.removeSandbox(made.sandboxId);
      removals.push(performance.now() - begin);
    }
    const parallel: Awaited<ReturnType<typeof pod>>[] = [];
    const begin = performance.now();
    await Promise.all(
      Array.from({ length: parallelism }, async () => {
        while (parallel.length < parallelPods) parallel.push(await pod());
      }),
    );
    const parallelMs = performance.now() - begin;

    const target = parallel[0]!;
    await followLogUntil(runtime, target.containerId, (text) => text.includes("up"));
    const memoryKilobytes = helperKilobytes(directory);
    const execTimes: number[] = [];
    for (let index = 0; index < execs; index++) {
      const start = performance.now();
      const session = await runtime.exec(target.containerId, { command: ["true"], tty: false, stdin: false });
      await collectProcessOutput(session);
      execTimes.push(performance.now() - start);
    }
    for (const { sandboxId } of parallel) await runtime.removeSandbox(sandboxId);
    const timesOf = (pods: typeof parallel, step: "sandbox" | "start" | "total") => pods.map((each) => each[step]);
    const podTimes = timesOf(serial, "total");
    return {
      sandboxP50Ms: percentile(timesOf(serial, "sandbox"), 50),
      startP50Ms: percentile(timesOf(serial, "start"), 50),
      podP50Ms: percentile(podTimes, 50),
      podP99Ms: percentile(podTimes, 99),
      removeP50Ms: percentile(removals, 50),
      podAt8P50Ms: percentile(timesOf(parallel, "total"), 50),
      podsPerSecondAt8: Math.round((parallel.length / parallelMs) * 1e5) / 100,
      execP50Ms: percentile(execTimes, 50),
      execP99Ms: percentile(execTimes, 99),
      shimKilobytes: memoryKilobytes.shim,
      pauseAndMonitorKilobytes: Math.round(memoryKilobytes.others / parallel.length),
      ...crun(),
    };
  } finally {
    await harness.dispose();
  }
}

function compile(): string {
  const output = join(scratch, "agent");
  const entry = resolve(import.meta.dir, "../test/conformance/runtime/agent-entry.ts");
  const built = Bun.spawnSync([
    process.execPath,
    "build",
    "--compile",
    "--bytecode",
    "--minify",
    entry,
    "--outfile",
    output,
  ]);
  if (!built.success) throw new Error(built.stderr.toString());
  return output;
}

function percentile(values: readonly number[], percent: number): number {
  return round(quantile(values, percent / 100));
}

/** PSS of the shim, and of all pause processes and monitors. */
function helperKilobytes(directory: string): { readonly shim: number; readonly others: number } {
  const sum = (pattern: string) => {
    const pids = Bun.spawnSync(["pgrep", "-f", pattern]).stdout.toString().trim().split("\n");
    return pids.reduce((total, pid) => total + pssKilobytes(Number(pid)), 0);
  };
  return { shim: sum(` shim ${directory} `), others: sum(`^(/pause|kubun-monitor) ${directory}/`) };
}

/** Times a container that exits immediately. It has no cgroups, because crun does not support hybrid hierarchies. */
function crun(): Record<string, number> {
  const binary = cachedTool("crun")!;
  const tar = createBusyboxRoot(scratch);
  const env = {
    PATH: process.env["PATH"] ?? "",
    LD_LIBRARY_PATH: join(dirname(binary), "../lib", debianArchitecture),
  };
  const bundle = join(scratch, "bundle");
  mkdirSync(join(bundle, "rootfs"), { recursive: true });
  Bun.spawnSync(["tar", "-xf", tar, "-C", join(bundle, "rootfs")]);
  const made = Bun.spawnSync([binary, "spec"], { cwd: bundle, env });
  if (!made.success) throw new Error(`crun: ${made.stderr.toString()}`);
  const file = join(bundle, "config.json");
  const spec = JSON.parse(Bun.spawnSync(["cat", file]).stdout.toString());
  spec.process.terminal = false;
  spec.process.args = ["true"];
  spec.mounts = spec.mounts.filter((mount: { type: string }) => mount.type !== "cgroup");
  spec.linux.namespaces = spec.linux.namespaces.filter((namespace: { type: string }) => namespace.type !== "cgroup");
  delete spec.linux.resources;
  writeFileSync(file, JSON.stringify(spec));
  const times: number[] = [];
  for (let index = 0; index < 30; index++) {
    const begin = performance.now();
    const command = `${binary} --cgroup-manager=disabled run -b ${bundle} kubun-bench-${process.pid}-${index}`;
    // crun rejects hybrid cgroups even with its cgroup manager disabled, so mount a unified hierarchy for it.
    const run = Bun.spawnSync(
      ["unshare", "-m", "sh", "-c", `umount -l /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; exec ${command}`],
      { env },
    );
    if (!run.success) {
      console.error(`crun: ${run.stderr.toString().trim()}`);
      return {};
    }
    times.push(performance.now() - begin);
  }
  return { crunRunTrueP50Ms: percentile(times, 50) };
}
