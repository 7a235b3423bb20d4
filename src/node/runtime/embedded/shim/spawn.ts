/**
 * Runs a *program* — a list of system calls that ends with execve — in a forked child.
 *
 * Between fork and execve a process with several threads may only make plain system calls; JavaScript cannot run there.
 * So TypeScript decides everything before the fork, as data. The child runs thirty lines of C that walk the list
 * (spawn-code.ts). A container needs no helper process, and plans can be
 * tested without starting anything.
 */
import { dlopen, ptr } from "bun:ffi";
import { closeSync } from "node:fs";
import { duplicate, pipe, Arena, SystemCallError, systemCallNumber } from "#lib/linux/io.ts";
import { errnos, SIGCHLD } from "#lib/linux/index.ts";
import { type Argument, closeAllBut, gateMark, pidMark, type Step } from "../steps.ts";
import { unplacedFdMin } from "../resident.ts";
import { loadSpawnFunction, type SpawnFunction, stepsMax } from "./spawn-code.ts";

export interface SpawnOptions {
  /** Gets the descriptor on which the child reports a failure: close-on-exec, and not to be closed before that. */
  readonly steps: (statusFd: number) => readonly Step[];
  /** `cloneFlags` has the new namespaces for the child (CLONE.NEW…). */
  readonly cloneFlags: number;
  /**
   * `files` has the descriptors that the steps use. The child closes all others first, because they belong to other
   * pods.
   */
  readonly files: readonly (number | undefined)[];
}

export interface Spawned {
  readonly pid: number;
  /** `reportedPid` resolves with the pid that a `fork` among the steps reports, or with undefined if none does. */
  readonly reportedPid: Promise<number | undefined>;
  /** Resolves with true at a `reportAndWaitAt` among the steps, or with false if the program ends without one. */
  readonly reachedGate: Promise<boolean>;
  /** Resolves with undefined when all processes of the program have reached execve or their exit, else with the step that failed. */
  readonly started: Promise<StepFailure | undefined>;
}

export interface StepFailure {
  /** `step` is undefined if the end was reached without an execve. */
  readonly step: Step | undefined;
  readonly errno: number;
}

const wordsPerStep = 10;

let compiled: SpawnFunction | undefined;
let libcFunctions: readonly bigint[] | undefined;

/** Returns the address of a function of the C library in this process. */
function addressOf(name: string): bigint {
  const { symbols } = dlopen("libdl.so.2", { dlsym: { args: ["ptr", "cstring"], returns: "u64" } });
  return BigInt(symbols.dlsym(null, Buffer.from(`${name}\0`)));
}

/** Starts the program with all signals blocked. Throws only when the fork fails. The caller must reap the child. */
export function spawnProgram(options: SpawnOptions): Spawned {
  compiled ??= loadSpawnFunction();
  libcFunctions ??= ["syscall", "__errno_location"].map(addressOf);
  const arena = new Arena();
  const [statusRead, low] = pipe();
  let statusWrite = low;
  try {
    statusWrite = duplicate(low, unplacedFdMin);
    closeSync(low);
    const kept = [statusWrite, ...options.files.filter((fd) => fd !== undefined)];
    const steps = [...closeAllBut(kept), ...options.steps(statusWrite)];
    if (steps.length > stepsMax) throw new Error(`a program has at most ${stepsMax} steps, this has ${steps.length}`);
    const request = BigInt64Array.from([
      arena.words(encodeSteps(steps, arena)),
      BigInt(steps.length),
      BigInt(options.cloneFlags | SIGCHLD),
      BigInt(statusWrite),
      ...(["write", "exit_group", "clone", "rt_sigprocmask"] as const).map((call) => BigInt(systemCallNumber(call))),
      ...libcFunctions,
    ]);
    const pid = Number(compiled(ptr(request)));
    if (pid < 0) throw new SystemCallError("clone", -pid);
    const reports = readReports(statusRead);
    const started = reports.failure.then((failure) => failure && { ...failure, step: steps[failure.index] });
    return { pid, started, reportedPid: reports.pid, reachedGate: reports.gate };
  } catch (error) {
    closeSync(statusRead);
    throw error;
  } finally {
    closeSync(statusWrite);
    arena.release();
  }
}

interface Reports {
  readonly pid: Promise<number | undefined>;
  readonly gate: Promise<boolean>;
  readonly failure: Promise<{ readonly index: number; readonly errno: number } | undefined>;
}

/** Reads pairs of words up to the end, which comes with execve or with the end of the process. */
function readReports(fd: number): Reports {
  const pid = Promise.withResolvers<number | undefined>();
  const gate = Promise.withResolvers<boolean>();
  async function read() {
    let rest = new Uint8Array(0);
    let failure: { readonly index: number; readonly errno: number } | undefined;
    for await (const chunk of Bun.file(fd).stream()) {
      rest = Uint8Array.from([...rest, ...chunk]);
      for (; rest.byteLength >= 16; rest = rest.slice(16)) {
        const [first, second] = [...new BigInt64Array(rest.buffer, 0, 2)].map(Number) as [number, number];
        if (first === pidMark) pid.resolve(second);
        else if (first === gateMark) gate.resolve(true);
        else failure ??= { index: first, errno: second };
      }
    }
    return failure;
  }
  const failure = read().finally(() => {
    pid.resolve(undefined);
    gate.resolve(false);
    closeSync(fd);
  });
  return { pid: pid.promise, gate: gate.promise, failure };
}

function encodeSteps(steps: readonly Step[], arena: Arena): bigint[] {
  const indexes = new Map(steps.map((step, index) => [step, index]));
  return steps.flatMap((step) => {
    let references = 0n;
    const args = Array.from({ length: 6 }, (_, position) => {
      const argument = step.args[position] ?? 0;
      if (typeof argument === "object" && "resultOf" in argument) references |= 1n << BigInt(position);
      return encodeArgument(argument, arena, indexes);
    });
    const tolerate = (step.tolerate ?? []).reduce((mask, name) => mask | (1n << BigInt(errnos[name])), 0n);
    const words = [BigInt(systemCallNumber(step.call)), ...args, references, tolerate, BigInt(step.skip ?? 0)];
    if (words.length !== wordsPerStep) throw new Error("a step has a fixed size");
    return words;
  });
}

function encodeArgument(argument: Argument, arena: Arena, indexes: ReadonlyMap<Step, number>): bigint {
  if (typeof argument === "bigint") return argument;
  if (typeof argument === "number") return BigInt(argument);
  if (typeof argument === "string") return arena.string(argument);
  if (argument instanceof Uint8Array) return arena.bytes(argument);
  if ("words" in argument) {
    return arena.words(argument.words.map((word) => encodeArgument(word, arena, indexes)));
  }
  const index = indexes.get(argument.resultOf);
  if (index === undefined) throw new Error(`step refers to one that is not in the program: ${argument.resultOf.what}`);
  return BigInt(index);
}
