import { agentCommand, type ControlPlaneComposition } from "#app/index.ts";
import { UsageError } from "#cli/errors.ts";
import { isDataFormat } from "#cli/output/format.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import {
  barChart,
  lineCharts,
  schedulerBenchReport,
  runSchedulerBench,
  type SchedulerBenchResults,
  type WorkloadSize,
  type SchedulerWorkload,
  schedulerWorkloads,
} from "#lab/bench/index.ts";
import {
  controlPlaneFlags,
  controlPlaneOptionsOf,
  parseCountFlag,
  saveBenchResults,
  printBenchResults,
  withCluster,
} from "./harness.ts";

const syntax = defineCommand(
  "scheduler",
  "measure pods bound per second on upstream workloads",
  "Start a control plane with simulated nodes in this process (durable store, API server, watches, scheduler), " +
    "run upstream's scheduler_perf workloads on it, and independently verify the pod placement.",
)
  .with(controlPlaneFlags)
  .option("--workload <names>", "comma-separated workload names, or all (default: SchedulingBasic)")
  .option("--nodes <number>", "nodes (default: the workload's)")
  .option("--init-pods <number>", "pods that exist before the measurement")
  .option("--pods <number>", "measured pods")
  .examples("agent bench scheduler", "agent bench scheduler --workload all --chart scheduler.svg");

type Options = OptionsOf<typeof syntax>;

export const benchSchedulerCommand = (composition: ControlPlaneComposition): CommandDefinition =>
  syntax.runs("non-destructive", (io, ...input) => benchScheduler(io, composition, ...input));

/** Returns the exit code, which is 1 if a result check fails. */
async function benchScheduler(io: Io, composition: ControlPlaneComposition, options: Options): Promise<number> {
  const chosen = chosenWorkloads(options.workload ?? "SchedulingBasic");
  const results: SchedulerBenchResults[] = [];
  for (const workload of chosen) {
    if (chosen.length === 1) results.push(await measure(io, composition, workload, options));
    // Run each workload in a new process, so that its memory use and JIT state cannot affect the next.
    else results.push(await inOwnProcess<SchedulerBenchResults>(["scheduler", "--workload", workload.name], options));
  }
  const data = results.length === 1 ? results[0] : results;
  saveBenchResults(options, data, () => schedulerChart(results));
  printBenchResults(io, options, data, schedulerBenchReport(results));
  const broken = results.flatMap(({ workload, violations }) => violations.map((each) => `${workload}: ${each}\n`));
  if (!isDataFormat(options.output)) io.out(broken.join(""));
  return broken.length > 0 ? 1 : 0;
}

function chosenWorkloads(words: string): readonly SchedulerWorkload[] {
  if (words === "all") return schedulerWorkloads;
  return words.split(",").map((word) => {
    const found = schedulerWorkloads.find(({ name }) => name.toLowerCase() === word.toLowerCase());
    const names = schedulerWorkloads.map(({ name }) => name).join(", ");
    if (found === undefined) throw new UsageError(`there is no workload ${JSON.stringify(word)}; use all, ${names}`);
    return found;
  });
}

function measure(
  io: Io,
  composition: ControlPlaneComposition,
  workload: SchedulerWorkload,
  options: Options,
): Promise<SchedulerBenchResults> {
  const { nodes, initPods, pods } = options;
  const size: WorkloadSize = {
    nodes: parseCountFlag("--nodes", nodes, workload.size.nodes),
    initPods: parseCountFlag("--init-pods", initPods, workload.size.initPods),
    pods: parseCountFlag("--pods", pods, workload.size.pods),
  };
  return withCluster(io, options, workload.name, (directory, { update }) =>
    runSchedulerBench({
      ...controlPlaneOptionsOf(options, directory),
      composition,
      workload,
      size,
      onProgress: (what, done, of) => update(`${workload.name}: ${done} of ${of} ${what}`),
    }),
  );
}

async function inOwnProcess<T>(words: readonly string[], options: Options): Promise<T> {
  const { dir, members, batches, nodes, initPods, pods } = options;
  const flags = Object.entries({ dir, members, nodes, "init-pods": initPods, pods }).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, value],
  );
  const command = [...agentCommand(), "bench", ...words, ...flags, ...(batches ? [] : ["--no-batches"]), "-o", "json"];
  const child = Bun.spawn(command, { stdin: "ignore", stdout: "pipe", stderr: "inherit" });
  const text = await new Response(child.stdout).text();
  // Exit code 1 means that there are figures, and that a check failed.
  if ((await child.exited) > 1 || text === "") {
    throw new UsageError(`"agent bench ${words.join(" ")}" failed; its error is printed above`);
  }
  return JSON.parse(text) as T;
}

function schedulerChart(results: readonly SchedulerBenchResults[]): string {
  const [first, ...others] = results;
  const unit = "pods bound a second";
  if (first !== undefined && others.length === 0) {
    const points = first.boundEachSecond.map((y, x) => ({ x, y }));
    return lineCharts(first.workload, "s", [{ name: first.workload, unit, points }]);
  }
  const bars = results.map(({ workload, podsPerSecond, upstreamFloorPodsPerSecond: floor }) => ({
    label: workload,
    value: podsPerSecond,
    ...(floor === undefined ? {} : { floor }),
  }));
  return barChart("agent bench scheduler", unit, bars);
}
