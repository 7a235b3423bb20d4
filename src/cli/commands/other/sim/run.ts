/** `agent sim run`: the deterministic simulations of src/lab/sim and src/lab/cluster-sim. */
import { gitCommit } from "#app/index.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { UsageError } from "#cli/errors.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import type { SimulationComposition } from "#lab/library/index.ts";
import {
  type RunEnvironment,
  runSimulations,
  simulate as simulateStore,
  simulateMembership,
  type SimulationRun,
  type Simulator,
} from "#lab/sim/index.ts";

const syntax = defineCommand(
  "run",
  "run simulations",
  "Run the store's real code in a deterministic simulation: clusters of one, three or five members, with crashes, " +
    "partitions, broken disks and wrong clocks. The seed determines everything. All responses to clients are checked.",
)
  .option("--cluster", "simulate whole clusters, with API servers, controllers, scheduler and kubelets")
  .option("--membership", "simulate an administrator who adds, promotes, demotes and removes servers")
  .option("--seed <number>", "run this seed and print a log of events")
  .option("--messages", "also print the messages between members")
  .option("--seeds <number>", "number of seeds to run (default: 100)")
  .option("--from <number>", "first seed (default: 1)")
  .option("--seconds <number>", "how long to inject faults, in simulated time (default: derived from the seed)")
  .option("--jobs <number>", "parallel processes (default: 2)")
  .hiddenOption("--worker")
  .examples("agent sim run --seeds 500", "agent sim run --seed 7", "agent sim run --cluster --seeds 20");

type Options = OptionsOf<typeof syntax, "cluster" | "membership" | "messages" | "worker">;

type LoadSimulation = () => Promise<SimulationComposition>;

export const simRunCommand = (loadSimulation: LoadSimulation): CommandDefinition =>
  syntax.runs("non-destructive", (io, ...input) => runSim(io, loadSimulation, ...input));

/** Interval between progress lines when there is no terminal, as in CI. */
const reportMs = 10_000;

async function runSim(io: Io, loadSimulation: LoadSimulation, options: Options): Promise<number> {
  const { seed, from, seeds, seconds, jobs, ...flags } = options;
  const numbers = Object.entries({ seed, from, seeds, seconds, jobs }).flatMap(([name, text]) =>
    text === undefined ? [] : [[name, parseIntegerFlag(`--${name}`, text)] as const],
  );
  const program = { self: [process.execPath, "sim", "run"], command: "agent sim run", commit: gitCommit };
  return simulate(io, loadSimulation, { ...flags, ...Object.fromEntries(numbers) }, program);
}

/** Runs the simulator and returns the exit code. Also used by `npm run sim`. */
export async function simulate(
  io: Io,
  loadSimulation: LoadSimulation,
  { cluster, membership, ...run }: SimulationRun & { readonly cluster?: boolean; readonly membership?: boolean },
  program: Pick<RunEnvironment, "self" | "command" | "commit">,
): Promise<number> {
  if (membership && (cluster || run.seconds))
    throw new UsageError("--membership takes neither --cluster nor --seconds");
  const flag = cluster ? "--cluster" : membership ? "--membership" : undefined;
  if (flag && run.messages) throw new UsageError(`--messages is for the simulation of the store; omit ${flag}`);
  const subject = flag
    ? {
        simulate: cluster ? await loadClusterSimulator(await loadSimulation()) : simulateMembership,
        self: [...program.self, flag],
        command: `${program.command} ${flag}`,
      }
    : { simulate: simulateStore };
  // Workers share the terminal with their parent, and one seed prints its trace.
  const interactive = io.interactive && !run.worker && run.seed === undefined;
  let reportedMs = performance.now();
  const hasPassed = await withProgress({ ...io, interactive }, "simulating", ({ out, update }) => {
    const onProgress = (done: number, seeds: number) => {
      update(`${done} of ${seeds} seeds`);
      if (interactive || performance.now() - reportedMs < reportMs) return;
      reportedMs = performance.now();
      io.error(`${done} of ${seeds} seeds\n`);
    };
    return runSimulations(run, { ...program, ...subject, out, onProgress, signal: io.signal, clock: io.clock });
  });
  return hasPassed ? 0 : 1;
}

async function loadClusterSimulator(composition: SimulationComposition): Promise<Simulator> {
  const { simulateCluster } = await import("#lab/cluster-sim/index.ts");
  const { nodePlatform } = await import("#lab/library/io.ts");
  return (options) => simulateCluster(nodePlatform, composition, options);
}
