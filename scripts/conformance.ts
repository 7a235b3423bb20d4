/**
 * Runs upstream test suites against a dist/agent cluster. See `npm run conformance -- --help` and
 * docs/reference/conformance.md.
 */
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import type { IpFamily } from "#lib/base/index.ts";
import { type Cluster, startCluster } from "./conformance/cluster.ts";
import { ensureLayers } from "./conformance/layers.ts";
import { startLibraryCluster } from "./conformance/library-cluster.ts";
import {
  commonBinaries,
  ensureUpstreamBinaries,
  upstreamBinaryPath,
  suiteCache,
  suiteVersion,
} from "./conformance/binaries.ts";
import { formatConformanceRun, conformanceReportPath, sectionMarkerOf } from "./conformance/recording.ts";
import { summarizeSpecs } from "./conformance/report.ts";
import type { SpecSelectionOptions } from "./conformance/selections.ts";
import * as suites from "./conformance/suites/list.ts";
import { suiteLogPath, type SuiteResult } from "./conformance/suites/suite.ts";
import { dirtyRefusal, isDirty } from "./recording/conditions.ts";
import { readRunConditions, writeSection } from "./recording/io.ts";

interface Options extends SpecSelectionOptions {
  readonly suite: keyof typeof suites;
  readonly nodes: number;
  readonly procs: number;
  readonly ipFamilies: string;
  readonly results: string;
  readonly record?: boolean;
  readonly keep?: boolean;
  readonly inDocker?: boolean;
  readonly behindNat?: boolean;
  readonly specs: boolean;
  /** Internal: the script re-executes itself for each step. */
  readonly step?: "prepare" | "run";
}

/**
 * Specs that prepare a node enter PID 1's mount namespace, so the cluster needs its own PID 1. It is a shell, because
 * it must reap orphans.
 */
const inNamespaces = [
  "unshare",
  "--net",
  "--mount",
  "--pid",
  "--fork",
  "--mount-proc",
  "bash",
  "-c",
  '"$@"; exit',
  "init",
];

const program = new Command("npm run conformance --")
  .description(`Runs the end-to-end specs of Kubernetes ${suiteVersion} against a new cluster of dist/agent.`)
  .argument("[agent flags...]", "flags for every agent, after a second --")
  .addOption(
    new Option(
      "--suite <name>",
      "another suite; --focus and --skip then take names of tests (gateway) or tags (cyclonus)",
    )
      .choices(Object.keys(suites))
      .default("kubernetes")
      .conflicts(["quick", "beyond", "labels", "failed", "library"]),
  )
  .addOption(
    new Option("--quick", "run a ten-minute subset of the conformance specs that covers every area").conflicts(
      "beyond",
    ),
  )
  .option("--beyond", "the specs outside of conformance that need no cloud and no optional feature")
  .option("--focus <regexp>", "the specs to run, also beyond conformance (default: \\[Conformance\\])")
  .option("--skip <regexp>", "the specs to skip")
  .option("--labels <query>", "only specs with such labels: 'Conformance && !Slow'")
  .addOption(
    new Option("--failed <junit file>", "the specs that failed in an earlier run").conflicts([
      "focus",
      "quick",
      "beyond",
    ]),
  )
  .option("--nodes <number>", "size of the cluster", count, 3)
  .addOption(
    new Option("--ip-families <list>", "IP families of the cluster")
      .choices(["IPv4", "IPv6", "IPv4,IPv6", "IPv6,IPv4"])
      .default("IPv4"),
  )
  .addOption(
    new Option("--in-docker", 'create the nodes with "agent local", in a dedicated Docker daemon').conflicts([
      "ipFamilies",
      "record",
    ]),
  )
  .addOption(
    new Option("--behind-nat", "add a worker behind a masquerading router").conflicts([
      "inDocker",
      "ipFamilies",
      "record",
    ]),
  )
  .addOption(
    new Option("--library", "run the specs that need no real container against @kubun/cluster").conflicts([
      "quick",
      "beyond",
      "inDocker",
      "behindNat",
      "ipFamilies",
    ]),
  )
  .option("--procs <number>", "number of specs to run in parallel", count, 8)
  .option("--results <dir>", "directory for e2e.log, junit_01.xml and the agent logs", "dist/conformance")
  .addOption(
    new Option(
      "--record",
      `write the results of a whole suite, or of --beyond, into ${conformanceReportPath}`,
    ).conflicts(["quick", "focus", "skip", "labels", "failed", "ipFamilies", "specs"]),
  )
  .option("--keep", "keep the cluster running afterwards, until Ctrl-C")
  .option("--no-specs", "run no specs; for --keep")
  .addOption(new Option("--step <name>").hideHelp())
  .parse();
const options = program.opts<Options>();
const suite = suites[options.suite];
if (options.record && program.args.length > 0)
  program.error("--record cannot be combined with agent flags, because recordings use the defaults.");
if (options.inDocker && program.args.length > 0) program.error("--in-docker takes no flags for the agents.");

if (options.step === "prepare") {
  await ensureUpstreamBinaries([...commonBinaries, ...suite.binaries]);
  await ensureLayers();
} else {
  process.exit(options.step === "run" ? await runInNamespaces() : await prepareAndRun());
}

/** Downloads and builds while the network is available, then enters new namespaces. Returns the exit code. */
async function prepareAndRun(): Promise<number> {
  if (process.getuid?.() !== 0) program.error("The nodes need root (namespaces, mounts). Run this with sudo.");
  mkdirSync(suiteCache, { recursive: true });
  const self = (step: string) => [process.execPath, import.meta.path, "--step", step, ...process.argv.slice(2)];
  const output = { stdout: "inherit", stderr: "inherit" } as const;
  // If several runs share a machine, only one fills the cache.
  const code = await Bun.spawn(["flock", join(suiteCache, "lock"), ...self("prepare")], output).exited;
  if (code !== 0) return code;
  // The child cleans up when its stdin closes, which also happens if this process is killed.
  const child = Bun.spawn([...inNamespaces, ...self("run")], {
    ...output,
    stdin: "pipe",
    detached: true,
  });
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => void child.stdin.end());
  const kubectl = `${upstreamBinaryPath("kubectl")} --kubeconfig ${resolve(options.results, "kubeconfig")}`;
  console.log(`to look into the cluster:\n  nsenter --target ${child.pid} --net ${kubectl} get nodes`);
  console.log(`to stop it: Ctrl-C or kill ${process.pid}`);
  return child.exited;
}

async function runInNamespaces(): Promise<number> {
  const stop = new AbortController();
  const stopped = once(stop.signal, "abort");
  void Bun.stdin.text().then(() => stop.abort());
  const runSuite = suite.select(options);
  const results = resolve(options.results);
  mkdirSync(results, { recursive: true });
  for (const file of new Bun.Glob("{e2e.log,junit_01.xml,m[0-9]*.log,home1.log}").scanSync(results))
    rmSync(join(results, file));

  const record = options.record ? await beginRecording() : undefined;
  console.log(`starting ${options.nodes} nodes; the logs are in ${results}`);
  const families = options.ipFamilies.split(",") as IpFamily[];
  await using cluster = await (options.library ? startLibraryCluster : startCluster)({
    nodes: options.nodes,
    families,
    agentFlags: program.args,
    results,
    isInDocker: options.inDocker === true,
    hasNatWorker: options.behindNat === true,
  });
  console.log("the cluster is ready");
  const run = { ...options, kubeconfig: cluster.kubeconfig, results, signal: stop.signal };
  const outcome = options.specs && !stop.signal.aborted ? await runSuite(run) : undefined;
  const hasPassed = outcome ? await report(outcome, cluster, results) : !options.specs;
  if (record && outcome) {
    const hasFailedSpec = outcome.specs.some((spec) => !spec.hasPassed);
    const isComplete = !stop.signal.aborted && (hasPassed || hasFailedSpec);
    if (isComplete) await record(outcome);
    else console.log("Nothing was recorded, because the run was interrupted or failed outside its specs.");
  }
  if (options.keep) await stopped;
  return hasPassed ? 0 : 1;
}

/** Captures the commit and start time, and returns a function that records the outcome. */
async function beginRecording(): Promise<(outcome: SuiteResult) => Promise<void>> {
  const conditions = await readRunConditions();
  if (isDirty(conditions.commit)) program.error(dirtyRefusal);
  const beganMs = performance.now();
  return ({ specs }) => {
    const minutes = Math.round((performance.now() - beganMs) / 60_000);
    const recording = formatConformanceRun(specs, { ...conditions, nodes: options.nodes, minutes });
    return writeSection(conformanceReportPath, sectionMarkerOf(options), recording);
  };
}

/** Prints the summary. Returns true if specs ran, all passed, and all agents are still running. */
async function report({ isSuccess, specs }: SuiteResult, cluster: Cluster, results: string): Promise<boolean> {
  console.log(specs.length > 0 ? summarizeSpecs(specs) : `No spec ran. See ${suiteLogPath(results)}.`);
  const crashed = await cluster.crashed();
  for (const name of crashed) console.log(`The agent on ${name} exited. See ${join(results, `${name}.log`)}.`);
  return isSuccess && specs.length > 0 && specs.every(({ hasPassed }) => hasPassed) && crashed.length === 0;
}

function count(text: string): number {
  if (!/^[1-9]\d?$/.test(text)) throw new InvalidArgumentError("It must be a number from 1 to 99.");
  return Number(text);
}
