/**
 * Runs simulations: one seed with its trace, or many seeds in worker processes. Each worker runs this command with
 * `--worker` and writes one line of JSON per seed.
 */
import { type Clock, linesOf } from "#lib/base/index.ts";
import type { SimulationReport, SimulationOptions } from "./simulation.ts";

export interface SimulationRun {
  /** Runs only this seed, with a trace. */
  readonly seed?: number;
  readonly from?: number;
  readonly seeds?: number;
  /** Simulated seconds of fault injection. Derived from the seed by default. */
  readonly seconds?: number;
  readonly jobs?: number;
  /** Includes the messages between members in the trace. */
  readonly messages?: boolean;
  /** This process is a worker and writes JSON. */
  readonly worker?: boolean;
}

/** Runs one seed. Throws or rejects on a violation. */
export type Simulator = (
  options: Pick<SimulationOptions, "seed" | "seconds" | "trace" | "traceMessages">,
) => Outcome | Promise<Outcome>;

type Outcome = Pick<SimulationReport, "simulatedMs" | "counts">;

export interface RunEnvironment {
  readonly simulate: Simulator;
  /** The command that starts this program. Flags are appended. */
  readonly self: readonly string[];
  /** The command as a user would type it. */
  readonly command: string;
  readonly commit: string;
  readonly out: (text: string) => void;
  /** Called after each seed of a multi-seed run. */
  readonly onProgress?: (done: number, seeds: number) => void;
  readonly signal: AbortSignal;
  /** Real-time clock for the per-seed timeout of a multi-seed run. */
  readonly clock: Pick<Clock, "after">;
}

export type SeedResult =
  { readonly seed: number; readonly report: Outcome } | { readonly seed: number; readonly error: string };

interface Totals {
  good: number;
  simulatedMs: number;
  readonly failed: SeedResult[];
  readonly counts: Map<string, number>;
}

const jobsDefault = 2;
const seedsDefault = 100;
/** Per-seed timeout in real seconds, to which `seconds` is added. A seed normally takes a few seconds. */
const seedSecondsMax = 180;
const resultLengthMax = 16 * 1024 * 1024;

/** Returns true if no run failed. */
export async function runSimulations(run: SimulationRun, environment: RunEnvironment): Promise<boolean> {
  if (run.worker) return work(run, environment);
  return run.seed === undefined ? runMany(run, environment) : replay(run.seed, run, environment);
}

/** Runs one seed. The result can be written as JSON. */
async function runSeed(simulate: Simulator, seed: number, seconds?: number): Promise<SeedResult> {
  try {
    return { seed, report: await simulate({ seed, ...(seconds === undefined ? {} : { seconds }) }) };
  } catch (error) {
    return { seed, error: describeError(error) };
  }
}

async function replay(
  seed: number,
  { seconds, messages = false }: SimulationRun,
  { simulate, out }: RunEnvironment,
): Promise<boolean> {
  const trace = (atMs: number, text: string): void => out(`${(atMs / 1000).toFixed(4).padStart(9)}  ${text}\n`);
  try {
    const length = seconds === undefined ? {} : { seconds };
    const report = await simulate({ seed, ...length, trace, traceMessages: messages });
    out(`\nseed ${seed}: no violation\n${tableOf(new Map(Object.entries(report.counts)))}`);
    return true;
  } catch (error) {
    out(`\nseed ${seed} FAILS: ${describeError(error)}\n${stackOf(error)}\n`);
    return false;
  }
}

async function work(
  { from = 1, seeds = 1, seconds }: SimulationRun,
  { simulate, out, signal }: RunEnvironment,
): Promise<boolean> {
  for (let seed = from; seed < from + seeds && !signal.aborted; seed++) {
    const result = await runSeed(simulate, seed, seconds);
    // Yield, so that an unhandled rejection kills the process before its seed is reported as passed.
    await new Promise((resolve) => setImmediate(resolve));
    out(`${JSON.stringify(result)}\n`);
  }
  return true;
}

async function runMany(run: SimulationRun, environment: RunEnvironment): Promise<boolean> {
  const { from = 1, seeds = seedsDefault, jobs = jobsDefault } = run;
  const { out, commit, command } = environment;
  const started = performance.now();
  const totals: Totals = { good: 0, simulatedMs: 0, failed: [], counts: new Map() };
  const share = Math.ceil(seeds / jobs);
  const parts = Array.from({ length: jobs }, (_, i) => ({
    from: from + i * share,
    seeds: Math.min(share, seeds - i * share),
    seconds: run.seconds,
  }));
  const onResult = (result: SeedResult): void => {
    note(totals, result);
    environment.onProgress?.(totals.good + totals.failed.length, seeds);
    if ("error" in result) {
      const again = [command, ...flagsOfLength(run.seconds), "--seed", result.seed].join(" ");
      out(`seed ${result.seed} FAILS at ${commit}: ${result.error}\n  replay: ${again}\n`);
    }
  };
  await Promise.all(parts.map((part) => runPart(part, environment, onResult)));
  const seconds = (performance.now() - started) / 1000;
  const hours = totals.simulatedMs / 3_600_000;
  out(tableOf(totals.counts));
  out(
    `${totals.good} of ${seeds} seeds from ${from} at ${commit}: ${(totals.good / seconds).toFixed(1)} seeds/s, ` +
      `${hours.toFixed(2)} hours simulated, ${((hours * 3600) / seconds).toFixed(0)} for each real one\n`,
  );
  return totals.good === seeds;
}

interface Part {
  readonly from: number;
  readonly seeds: number;
  readonly seconds: number | undefined;
}

/** Runs seeds in a worker. A seed that crashes the worker or hangs counts as failed, and a new worker runs the rest. */
async function runPart(part: Part, environment: RunEnvironment, onResult: (result: SeedResult) => void): Promise<void> {
  const { signal } = environment;
  const end = part.from + part.seeds;
  let next = part.from;
  while (next < end && !signal.aborted) {
    const error = await runWorker({ ...part, from: next, seeds: end - next }, environment, (result) => {
      next++;
      onResult(result);
    });
    if (next < end && !signal.aborted) onResult({ seed: next++, error });
  }
}

/** Returns a description of how the worker exited. */
async function runWorker(
  { from, seeds, seconds }: Part,
  { self, signal, clock }: RunEnvironment,
  onResult: (result: SeedResult) => void,
): Promise<string> {
  const command = [...self, "--worker", "--from", `${from}`, "--seeds", `${seeds}`, ...flagsOfLength(seconds)];
  // A worker in an endless loop would not handle SIGTERM.
  const child = Bun.spawn(command, {
    stdin: "ignore",
    stdout: "pipe",
    stderr: "inherit",
    signal,
    killSignal: "SIGKILL",
  });
  const limitSeconds = seedSecondsMax + (seconds ?? 0);
  let isOverdue = false;
  const startTimeout = () =>
    clock.after(limitSeconds * 1000, () => {
      isOverdue = true;
      child.kill("SIGKILL");
    });
  let cancelTimeout = startTimeout();
  for await (const result of readResults(child.stdout)) {
    cancelTimeout();
    cancelTimeout = startTimeout();
    onResult(result);
  }
  const code = await child.exited;
  cancelTimeout();
  if (isOverdue) return `the run has not ended after ${limitSeconds} s; a component may be in an endless loop`;
  return `the simulation process terminated with ${child.signalCode ?? `the code ${code}`}`;
}

/** Reads the output of a worker. */
export async function* readResults(output: AsyncIterable<Uint8Array>): AsyncGenerator<SeedResult> {
  for await (const line of linesOf(output, resultLengthMax)) yield JSON.parse(line) as SeedResult;
}

const flagsOfLength = (seconds: number | undefined): string[] =>
  seconds === undefined ? [] : ["--seconds", `${seconds}`];

function note(totals: Totals, result: SeedResult): void {
  if ("error" in result) {
    totals.failed.push(result);
    return;
  }
  totals.good++;
  totals.simulatedMs += result.report.simulatedMs;
  for (const [name, count] of Object.entries(result.report.counts)) {
    totals.counts.set(name, (totals.counts.get(name) ?? 0) + count);
  }
}

function tableOf(counts: ReadonlyMap<string, number>): string {
  return [...counts].map(([name, count]) => `  ${name.padEnd(40)} ${count}\n`).join("");
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause === undefined ? "" : `: ${describeError(error.cause)}`;
  return `${error.message}${cause}`;
}

function stackOf(error: unknown): string {
  const innermost = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  return innermost instanceof Error ? (innermost.stack ?? "") : "";
}
