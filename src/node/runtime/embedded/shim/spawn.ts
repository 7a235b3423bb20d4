/**
 * Runs a *program*, a list of system calls that ends with execve, in a new process.
 *
 * A multithreaded process cannot enter most namespaces, and JavaScript cannot run between fork and execve. TypeScript
 * therefore plans everything as data, which the launcher executes. Plans can be tested without starting anything.
 */
import { closeSync, writeFileSync } from "node:fs";
import {
  architecture,
  createFileSystem,
  createMemfd,
  duplicateFd,
  pipe,
  posixSpawn,
  setMountAttributes,
} from "#lib/linux/io.ts";
import { MOUNT_ATTR, PR } from "#lib/linux/index.ts";
import { dynamicFdMin } from "../helper-exec.ts";
import { encodeImage, launcherProgram, stepIndexOf } from "../launcher.ts";
import {
  barrierReportTag,
  closeFdsExcept,
  markFdsCloseOnExec,
  pidReportTag,
  step,
  type SyscallStep,
} from "../steps.ts";

export interface SpawnOptions {
  /**
   * Returns the steps. The child reports failures on `statusFd`, which is close-on-exec and must stay open until
   * execve.
   */
  readonly steps: (statusFd: number) => readonly SyscallStep[];
  /** The descriptors that the steps use. The child gets no others. */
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

const stepsMax = 16_384;

let launcherPath: string | undefined;

/** Puts the launcher in memory, because exec probes must work on a full disk. No container can write to that mount. */
function installLauncher(): string {
  const mount = createFileSystem("tmpfs", { mode: "700" }, 0);
  const path = `/proc/self/fd/${mount}/launcher`;
  writeFileSync(path, launcherProgram(architecture()), { mode: 0o100 });
  setMountAttributes(mount, "protect the launcher", { set: MOUNT_ATTR.RDONLY, propagation: 0 }, 0);
  return path;
}

/** Starts the program with all signals blocked. Throws only if no process was created. The caller must reap it. */
export function spawnProgram(options: SpawnOptions): SpawnedProcess {
  launcherPath ??= installLauncher();
  using stack = new DisposableStack();
  const [statusRead, low] = pipe();
  stack.adopt(low, closeSync);
  try {
    const statusWrite = stack.adopt(duplicateFd(low, dynamicFdMin), closeSync);
    const kept = [statusWrite, ...options.files.filter((fd) => fd !== undefined)];
    const steps = [
      step("prctl", "forbid tracing", [PR.SET_DUMPABLE, 0, 0, 0, 0]),
      ...closeFdsExcept(kept),
      markFdsCloseOnExec,
      ...options.steps(statusWrite),
    ];
    if (steps.length > stepsMax) throw new Error(`a program has at most ${stepsMax} steps, this has ${steps.length}`);
    const image = stack.adopt(createMemfd("steps"), closeSync);
    writeFileSync(image, encodeImage(architecture(), steps, statusWrite));
    const pid = posixSpawn(launcherPath, new Map([[0, image], ...kept.map((fd) => [fd, fd] as const)]));
    const reports = readReports(statusRead);
    const started = reports.failure.then((failure) => failure && { ...failure, step: steps[failure.index] });
    return { pid, started, reportedPid: reports.pid, reachedGate: reports.gate };
  } catch (error) {
    closeSync(statusRead);
    throw error;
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
        else failure ??= { index: stepIndexOf(first), errno: second };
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
