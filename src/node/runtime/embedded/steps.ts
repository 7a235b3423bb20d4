/** Building blocks for programs: single steps and short sequences. */
import {
  AT_FDCWD,
  CLONE,
  CLOSE_RANGE_CLOEXEC,
  type ErrnoName,
  O,
  SIG_SETMASK,
  SIGCHLD,
  signals,
  type SystemCall,
} from "#lib/linux/index.ts";

export type SyscallArgument =
  | number
  | bigint
  /** Passed as a pointer to the NUL-terminated string. */
  | string
  /** Passed as a pointer to the bytes. */
  | Uint8Array
  /** Passed as a pointer to 8-byte words, such as a struct or a null-terminated argv. */
  | { readonly words: readonly SyscallArgument[] }
  /** The result of an earlier step, such as a file descriptor. */
  | { readonly resultOf: SyscallStep };

export interface SyscallStep {
  readonly call: SystemCall;
  readonly args: readonly SyscallArgument[];
  /** Describes the step in error messages, such as `mount proc on /proc`. */
  readonly what: string;
  /** Errors that do not abort the program. */
  readonly tolerate?: readonly ErrnoName[];
  /** The number of steps to skip after a tolerated error. For `clone`, the number that the child skips. */
  readonly skip?: number;
}

export function step(
  call: SystemCall,
  what: string,
  args: readonly SyscallArgument[],
  tolerate?: readonly ErrnoName[],
  skip?: number,
): SyscallStep {
  return { call, what, args, ...(tolerate ? { tolerate } : {}), ...(skip ? { skip } : {}) };
}

export function stringList(texts: readonly string[]): SyscallArgument {
  return { words: [...texts, 0] };
}

/** Runs `first`, and then the steps of `then` unless `first` failed with one of `errors`. */
export function continueUnlessErrno(
  first: SyscallStep,
  errors: readonly ErrnoName[],
  then: (result: SyscallArgument) => readonly SyscallStep[],
): SyscallStep[] {
  const test = { ...first, tolerate: errors, skip: 0 };
  const rest = then({ resultOf: test });
  test.skip = rest.length;
  return [test, ...rest];
}

/** Skips the next `count` steps, using a call that always fails. */
export const skipSteps = (count: number): SyscallStep =>
  step("faccessat", "jump", [AT_FDCWD, "", 0], ["ENOENT"], count);

/**
 * Opens a path as a reference (`O_PATH`). With a trailing slash, the path must be a directory.
 *
 * @param resolve a combination of `RESOLVE` flags
 */
export function openPath(parent: SyscallArgument, path: string, resolve: number, what: string): SyscallStep {
  return step("openat2", what, [parent, path, { words: [O.PATH | O.CLOEXEC, 0, resolve] }, 24]);
}

export const close = (fd: SyscallArgument): SyscallStep => step("close", "close", [fd]);

/** Writes a value to a kernel file, such as a sysctl. */
export function writeKernelFile(
  path: string,
  value: string,
  what: string,
  tolerate?: readonly ErrnoName[],
): SyscallStep[] {
  const open = step("openat", what, [AT_FDCWD, path, O.WRONLY | O.CLOEXEC, 0]);
  const fd = { resultOf: open };
  return [open, step("write", what, [fd, value, Buffer.byteLength(value)], tolerate), close(fd)];
}

/** Replaces the step's address in a report to the shim, and indicates that the second word is a PID. */
export const pidReportTag = -1;
/** Indicates that the process has reached its gate. */
export const barrierReportTag = -2;

export interface ForkOptions {
  readonly flags: number;
  /** Where to write the child's PID: as a report to `statusFd`, and into the first four bytes of `pidFile`. */
  readonly tell?: { readonly statusFd: number; readonly pidFile: number | undefined } | undefined;
  /** Returns the parent's remaining steps, which must end with an exit or an execve. */
  readonly parent: (pid: SyscallArgument) => readonly SyscallStep[];
}

/** Returns steps that fork. Subsequent steps run in the child. */
export function fork({ flags, tell, parent }: ForkOptions): SyscallStep[] {
  const report = new Uint8Array(BigInt64Array.of(BigInt(pidReportTag), 0n).buffer);
  const pid = report.subarray(8);
  const clone = {
    call: "clone",
    what: "fork",
    args: [flags | CLONE.PARENT_SETTID | SIGCHLD, 0, pid],
    skip: 0,
  } satisfies SyscallStep;
  const steps = [
    ...(tell?.pidFile === undefined ? [] : [step("pwrite64", "record the pid", [tell.pidFile, pid, 4, 0])]),
    // EPIPE means that the shim has exited.
    ...(tell ? [step("write", "report the pid", [tell.statusFd, report, report.byteLength], ["EPIPE"])] : []),
    ...parent({ resultOf: clone }),
  ];
  clone.skip = steps.length;
  return [clone, ...steps];
}

/** Returns steps that fork a sibling and exit. Subsequent steps run in the sibling. */
export function forkSiblingAndExit(flags: number, statusFd: number, pidFile?: number): SyscallStep[] {
  return fork({
    flags: flags | CLONE.PARENT,
    tell: { statusFd, pidFile },
    parent: () => [step("exit_group", "exit", [0])],
  });
}

/** Takes effect for the children of the process. */
export function enterPidNamespace(namespace: number | undefined): SyscallStep[] {
  return namespace === undefined ? [] : [step("setns", "enter pid namespace", [namespace, CLONE.NEWPID])];
}

/** What the shim writes to the pipe of `waitAtBarrier`. The value must be a path that exists. */
export const barrierReleaseMessage = "/";

/** Waits for `barrierReleaseMessage` on a pipe. Fails if the shim exits without writing it. */
export function waitAtBarrier(gate: number, what: string): SyscallStep[] {
  const answer = new Uint8Array(2);
  return [step("read", what, [gate, answer, 1]), step("faccessat", what, [AT_FDCWD, answer, 0])];
}

/** Reports to the shim that the process has reached `gate`, and waits there. */
export function reportAndWaitAtBarrier(gate: number, statusFd: number, what: string): SyscallStep[] {
  const report = new Uint8Array(BigInt64Array.of(BigInt(barrierReportTag), 0n).buffer);
  return [step("write", what, [statusFd, report, report.byteLength]), ...waitAtBarrier(gate, what)];
}

/** Leaves the standard streams and `kept` open. */
export function closeFdsExcept(kept: readonly number[]): SyscallStep[] {
  const limits = [2, ...kept.filter((fd) => fd > 2).toSorted((a, b) => a - b), 2 ** 32];
  const gaps = limits.slice(1).map((next, index) => [limits[index]! + 1, next - 1] as const);
  return gaps.filter(([from, to]) => from <= to).map((gap) => step("close_range", "close files", [...gap, 0]));
}

/** Marks all descriptors except the standard streams close-on-exec. */
export const markFdsCloseOnExec = step("close_range", "close files", [3, 0xffffffff, CLOSE_RANGE_CLOEXEC]);

export function resetSignals(): SyscallStep[] {
  const empty = new Uint8Array(32);
  const { SIGKILL, SIGSTOP } = signals as { SIGKILL: number; SIGSTOP: number };
  const all = Array.from({ length: 64 }, (_, index) => index + 1).filter((n) => n !== SIGKILL && n !== SIGSTOP);
  return [
    ...all.map((signal) => step("rt_sigaction", `reset signal ${signal}`, [signal, empty, 0, 8])),
    step("rt_sigprocmask", "unblock signals", [SIG_SETMASK, empty, 0, 8]),
  ];
}
