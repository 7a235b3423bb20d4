/**
 * Runs a *program*, a list of system calls that ends with execve, in a forked child.
 *
 * Between fork and execve, a multithreaded process may only make plain system calls, so JavaScript cannot run there.
 * TypeScript therefore plans everything as data before the fork, and the child runs thirty lines of C that execute the
 * list (spawn-code.ts). No helper process is needed, and plans can be tested without starting anything.
 */
import { dlopen, ptr } from "bun:ffi";
import { closeSync } from "node:fs";
import { duplicateFd, pipe, Arena, SystemCallError, systemCallNumber } from "#lib/linux/io.ts";
import { errnos, SIGCHLD } from "#lib/linux/index.ts";
import { type SyscallArgument, closeFdsExcept, barrierReportTag, pidReportTag, type SyscallStep } from "../steps.ts";
import { dynamicFdMin } from "../helper-exec.ts";
import { loadSpawnFunction, type SpawnFunction, spawnStepsMax } from "./spawn-code.ts";

export interface SpawnOptions {
  /**
   * Returns the steps. The child reports failures on `statusFd`, which is close-on-exec and must stay open until
   * execve.
   */
  readonly steps: (statusFd: number) => readonly SyscallStep[];
  /** The namespaces to create for the child (CLONE.NEW…). */
  readonly cloneFlags: number;
  /**
   * The descriptors that the steps use. The child first closes all other descriptors, because those belong to other
   * pods.
   */
  readonly files: readonly (number | undefined)[];
}

export interface SpawnedProcess {
  readonly pid: number;
  /** The PID that a `fork` step reports, or undefined if there is none. */
  readonly reportedPid: Promise<number | undefined>;
  /** True once a `reportAndWaitAtBarrier` step is reached, or false if the program ends without one. */
  readonly reachedGate: Promise<boolean>;
  /** The failed step, or undefined once all processes of the program have called execve or exited. */
  readonly started: Promise<StepFailure | undefined>;
}

export interface StepFailure {
  /** Undefined if the program ran to its end without an execve. */
  readonly step: SyscallStep | undefined;
  readonly errno: number;
}

/** The layout of `struct step` in spawn-code.ts, in words. */
const offsets = { args: 1, references: 7, tolerate: 8, skip: 9 } as const;
const wordsPerStep = 10;
const argumentsMax = 6;

let compiled: SpawnFunction | undefined;
let libcFunctions: readonly bigint[] | undefined;

/** Returns the address of a function of the C library in this process. */
function addressOf(name: string): bigint {
  const { symbols } = dlopen("libdl.so.2", { dlsym: { args: ["ptr", "cstring"], returns: "u64" } });
  return BigInt(symbols.dlsym(null, Buffer.from(`${name}\0`)));
}

/** Starts the program with all signals blocked. Throws only when the fork fails. The caller must reap the child. */
export function spawnProgram(options: SpawnOptions): SpawnedProcess {
  compiled ??= loadSpawnFunction();
  libcFunctions ??= ["syscall", "__errno_location"].map(addressOf);
  const arena = new Arena();
  const [statusRead, low] = pipe();
  let statusWrite = low;
  try {
    statusWrite = duplicateFd(low, dynamicFdMin);
    closeSync(low);
    const kept = [statusWrite, ...options.files.filter((fd) => fd !== undefined)];
    const steps = [...closeFdsExcept(kept), ...options.steps(statusWrite)];
    if (steps.length > spawnStepsMax)
      throw new Error(`a program has at most ${spawnStepsMax} steps, this has ${steps.length}`);
    const request = BigInt64Array.from([
      arena.bytes(encodeSteps(steps, arena)),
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

/** Reads pairs of words until EOF, which occurs at execve or when the process exits. */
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
        if (first === pidReportTag) pid.resolve(second);
        else if (first === barrierReportTag) gate.resolve(true);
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

function encodeSteps(steps: readonly SyscallStep[], arena: Arena): BigInt64Array {
  const indexes = new Map(steps.map((step, index) => [step, index]));
  const words = new BigInt64Array(steps.length * wordsPerStep);
  steps.forEach(({ call, args, tolerate, skip }, index) => {
    if (args.length > argumentsMax) throw new Error(`${call} has more than ${argumentsMax} arguments`);
    const start = index * wordsPerStep;
    words[start] = BigInt(systemCallNumber(call));
    args.forEach((argument, position) => {
      words[start + offsets.args + position] = encodeArgument(argument, arena, indexes);
      if (typeof argument === "object" && "resultOf" in argument)
        words[start + offsets.references]! |= 1n << BigInt(position);
    });
    for (const name of tolerate ?? []) words[start + offsets.tolerate]! |= 1n << BigInt(errnos[name]);
    if (skip) words[start + offsets.skip] = BigInt(skip);
  });
  return words;
}

function encodeArgument(argument: SyscallArgument, arena: Arena, indexes: ReadonlyMap<SyscallStep, number>): bigint {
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
