/** Single steps of programs, and small groups of them. */
import {
  AT_FDCWD,
  CLONE,
  CLOSE_RANGE_CLOEXEC,
  type ErrnoName,
  FSCONFIG_CMD_CREATE,
  FSMOUNT_CLOEXEC,
  FSOPEN_CLOEXEC,
  MOVE_MOUNT_F_EMPTY_PATH,
  MOVE_MOUNT_T_SYMLINKS,
  SIG_SETMASK,
  SIGCHLD,
  signals,
  type SystemCall,
} from "#lib/linux/index.ts";

export type Argument =
  | number
  | bigint
  /** A string is passed as a pointer to the NUL-terminated text. */
  | string
  /** An array is passed as a pointer to the bytes. */
  | Uint8Array
  /** Words are passed as a pointer to 8-byte words, e.g. a structure, or an argv that ends with 0. */
  | { readonly words: readonly Argument[] }
  /** This argument is the result of an earlier step, e.g. a file descriptor. */
  | { readonly resultOf: Step };

export interface Step {
  readonly call: SystemCall;
  readonly args: readonly Argument[];
  /** The error message names the step with this text, e.g. `mount proc on /proc`. */
  readonly what: string;
  /** After these errors, the program goes on. */
  readonly tolerate?: readonly ErrnoName[];
  /** After a tolerated error, this many steps are left out. After `clone`, the child leaves them out. */
  readonly skip?: number;
}

export function step(
  call: SystemCall,
  what: string,
  args: readonly Argument[],
  tolerate?: readonly ErrnoName[],
  skip?: number,
): Step {
  return { call, what, args, ...(tolerate ? { tolerate } : {}), ...(skip ? { skip } : {}) };
}

export function stringList(texts: readonly string[]): Argument {
  return { words: [...texts, 0] };
}

export function mountAt(target: string, type: string, flags: number, data?: string): Step[] {
  return [...directory(target), step("mount", `mount ${type} on ${target}`, [type, target, type, flags, data ?? 0])];
}

/** Makes a detached file system. `mount` is the step whose result is its descriptor. */
export function newFileSystem(
  type: string,
  attributes: number,
): { readonly steps: readonly Step[]; readonly mount: Step } {
  const context = step("fsopen", `fsopen ${type}`, [type, FSOPEN_CLOEXEC]);
  const create = step("fsconfig", `create ${type}`, [{ resultOf: context }, FSCONFIG_CMD_CREATE, 0, 0, 0]);
  const mount = step("fsmount", `mount ${type}`, [{ resultOf: context }, FSMOUNT_CLOEXEC, attributes]);
  return { steps: [context, create, mount], mount };
}

export function moveMount(fd: Argument, target: string, what: string): Step {
  return step("move_mount", what, [fd, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS]);
}

export function directory(path: string): Step[] {
  return path === "/" ? [] : [...parents(path), makeDirectory(path)];
}

/** The directory may exist on a read-only mount. A missing one makes its use fail later. */
export function tryDirectory(path: string): Step[] {
  const tolerate = ["EEXIST", "EROFS", "ENOTDIR", "EACCES", "EPERM", "ENOENT"] as const;
  return directory(path).map((made) => ({ ...made, tolerate }));
}

export function parents(path: string): Step[] {
  const parts = path.split("/").filter(Boolean).slice(0, -1);
  return parts.map((_, index) => makeDirectory(`/${parts.slice(0, index + 1).join("/")}`));
}

export function makeDirectory(path: string): Step {
  return step("mkdirat", `mkdir ${path}`, [AT_FDCWD, path, 0o755], ["EEXIST", "EROFS"]);
}

export function depth(path: string): number {
  return path.split("/").filter(Boolean).length;
}

/** In a report to the shim, this mark in place of a step's index says that the second word is a pid. */
export const pidMark = -1;

export interface ForkOptions {
  readonly flags: number;
  /** These descriptors get the pid of the child: `statusFd` as a report, `pidFile` in its first four bytes. */
  readonly tell?: { readonly statusFd: number; readonly pidFile: number | undefined } | undefined;
  /** Returns what the parent does then. It must end with an exit or an execve. */
  readonly parent: (pid: Argument) => readonly Step[];
}

/** The steps after these run in a child. */
export function fork({ flags, tell, parent }: ForkOptions): Step[] {
  const report = new Uint8Array(BigInt64Array.of(BigInt(pidMark), 0n).buffer);
  const pid = report.subarray(8);
  const clone = {
    call: "clone",
    what: "fork",
    args: [flags | CLONE.PARENT_SETTID | SIGCHLD, 0, pid],
    skip: 0,
  } satisfies Step;
  const steps = [
    ...(tell?.pidFile === undefined ? [] : [step("pwrite64", "record the pid", [tell.pidFile, pid, 4, 0])]),
    // EPIPE means that the shim has ended.
    ...(tell ? [step("write", "report the pid", [tell.statusFd, report, report.byteLength], ["EPIPE"])] : []),
    ...parent({ resultOf: clone }),
  ];
  clone.skip = steps.length;
  return [clone, ...steps];
}

/** The steps after these run in a new process, which has the same parent. The present one ends. */
export function forkSuccessor(flags: number, statusFd: number, pidFile?: number): Step[] {
  return fork({
    flags: flags | CLONE.PARENT,
    tell: { statusFd, pidFile },
    parent: () => [step("exit_group", "exit", [0])],
  });
}

/** Takes effect for the children of the process. */
export function enterPidNamespace(namespace: number | undefined): Step[] {
  return namespace === undefined ? [] : [step("setns", "enter pid namespace", [namespace, CLONE.NEWPID])];
}

/** `goAhead` is what the shim writes to the pipe of `waitAt`: a path that exists. */
export const goAhead = "/";

/** Waits for `goAhead` on a pipe. Fails when the shim ends before it has written. */
export function waitAt(gate: number, what: string): Step[] {
  const answer = new Uint8Array(2);
  return [step("read", what, [gate, answer, 1]), step("faccessat", what, [AT_FDCWD, answer, 0])];
}

/** Leaves the standard streams and `kept` open. */
export function closeAllBut(kept: readonly number[]): Step[] {
  const limits = [2, ...kept.filter((fd) => fd > 2).toSorted((a, b) => a - b), 2 ** 32];
  const gaps = limits.slice(1).map((next, index) => [limits[index]! + 1, next - 1] as const);
  return gaps.filter(([from, to]) => from <= to).map((gap) => step("close_range", "close files", [...gap, 0]));
}

/** All descriptors but the standard streams close at execve. */
export const keepNoFiles = step("close_range", "close files", [3, 0xffffffff, CLOSE_RANGE_CLOEXEC]);

export function resetSignals(): Step[] {
  const empty = new Uint8Array(32);
  const { SIGKILL, SIGSTOP } = signals as { SIGKILL: number; SIGSTOP: number };
  const all = Array.from({ length: 64 }, (_, index) => index + 1).filter((n) => n !== SIGKILL && n !== SIGSTOP);
  return [
    ...all.map((signal) => step("rt_sigaction", `reset signal ${signal}`, [signal, empty, 0, 8])),
    step("rt_sigprocmask", "unblock signals", [SIG_SETMASK, empty, 0, 8]),
  ];
}
