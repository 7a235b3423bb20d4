/**
 * Resets the state that a process inherits from the shell or service that started it. See execve(2) and
 * docs/internals/runtime.md#nothing-is-inherited-from-the-shell.
 */
import { readFileSync } from "node:fs";
import { RLIMIT, SIGCHLD, SIG_SETMASK } from "./numbers.ts";
import { Arena, trySystemCall } from "./system-call.ts";

const SCHED_OTHER = 0;
const PRIO_PROCESS = 0;
const IOPRIO_WHO_PROCESS = 1;
const PER_LINUX = 0;

const unlimited = 2n ** 64n - 1n;
const mebibyte = 2n ** 20n;

interface Limit {
  readonly resource: number;
  /** The limit is raised to at least this value. */
  readonly usual: bigint;
  /** Description of the limit, set if any value below `usual` harms pods. */
  readonly harm?: string;
}

/** The default limits of a systemd service, plus those set by the unit that `agent install` writes. */
const limits: readonly Limit[] = [
  { resource: RLIMIT.CPU, usual: unlimited, harm: "CPU time (ulimit -t)" },
  { resource: RLIMIT.FSIZE, usual: unlimited, harm: "file size (ulimit -f)" },
  { resource: RLIMIT.DATA, usual: unlimited, harm: "memory (ulimit -d)" },
  { resource: RLIMIT.AS, usual: unlimited, harm: "virtual memory (ulimit -v)" },
  { resource: RLIMIT.NOFILE, usual: mebibyte },
  { resource: RLIMIT.NPROC, usual: unlimited },
  { resource: RLIMIT.MEMLOCK, usual: 8n * mebibyte },
  { resource: RLIMIT.MSGQUEUE, usual: 819_200n },
  { resource: RLIMIT.RTTIME, usual: unlimited },
];
/** The soft stack limit also sets the size of thread stacks, so a higher value is no better. */
const stackBytes = 8n * mebibyte;

/**
 * Sets the umask, group, limits and signals to a service's defaults. Skips any step that lacks the required privilege.
 */
export function resetProcess(): void {
  process.umask(0o022);
  if (process.getuid?.() === 0) joinGroupOfRoot();
  for (const { resource, usual } of limits) {
    const [soft, hard] = readLimit(resource);
    setLimit(resource, max(soft, usual), max(hard, usual));
  }
  setLimit(RLIMIT.STACK, stackBytes, unlimited);
  const arena = new Arena();
  const empty = arena.bytes(new Uint8Array(32));
  trySystemCall("rt_sigprocmask", SIG_SETMASK, empty, 0, 8);
  // While SIGCHLD is ignored, the kernel discards the exit status of children.
  if ((BigInt(`0x${statusField("SigIgn")}`) >> BigInt(SIGCHLD - 1)) & 1n) {
    trySystemCall("rt_sigaction", SIGCHLD, empty, 0, 8);
  }
  arena.release();
}

/**
 * Resets the calling thread's priorities and personality, and adopts the CPU affinity of PID 1. Its children inherit
 * them.
 */
export function resetScheduling(): void {
  const arena = new Arena();
  trySystemCall("sched_setscheduler", 0, SCHED_OTHER, arena.bytes(new Int32Array(1)));
  trySystemCall("setpriority", PRIO_PROCESS, 0, 0);
  trySystemCall("ioprio_set", IOPRIO_WHO_PROCESS, 0, 0);
  trySystemCall("personality", PER_LINUX);
  // PID 1's affinity excludes the CPUs that the administrator reserved with `isolcpus` or `CPUAffinity`.
  const cpus = arena.bytes(new Uint8Array(1024));
  const bytes = trySystemCall("sched_getaffinity", 1, 1024, cpus);
  if (bytes > 0) trySystemCall("sched_setaffinity", 0, bytes, cpus);
  arena.release();
}

/** Describes the restrictions that `resetProcess` cannot undo and that all child processes will inherit. */
export function irreversibleRestrictions(): readonly string[] {
  const lowered = limits.filter(({ resource, usual, harm }) => harm && readLimit(resource)[1] < usual);
  return [
    ...(statusField("NoNewPrivs") === "1" ? ["no_new_privs, with which sudo and other setuid programs fail"] : []),
    ...lowered.map(({ harm }) => `a limit on ${harm}`),
  ];
}

/** Switches to group 0. Otherwise, files in volumes would belong to the inherited group. */
function joinGroupOfRoot(): void {
  try {
    if (process.getegid!() !== 0) process.setgid!(0);
  } catch {
    // A user namespace may lack the group.
  }
}

/** Without CAP_SYS_RESOURCE, the hard limit is left unchanged. */
function setLimit(resource: number, soft: bigint, hard: bigint): void {
  const arena = new Arena();
  const set = (...values: bigint[]) => trySystemCall("prlimit64", 0, resource, arena.words(values), 0);
  const [, present] = readLimit(resource);
  if (set(soft, hard) < 0) set(soft < present ? soft : present, present);
  arena.release();
}

function readLimit(resource: number): readonly [soft: bigint, hard: bigint] {
  const arena = new Arena();
  const values = new BigInt64Array(2);
  trySystemCall("prlimit64", 0, resource, 0, arena.bytes(values));
  arena.release();
  return [BigInt.asUintN(64, values[0]!), BigInt.asUintN(64, values[1]!)];
}

const max = (a: bigint, b: bigint): bigint => (a > b ? a : b);

const statusField = (name: string): string =>
  new RegExp(`^${name}:\\s+(\\S+)`, "m").exec(readFileSync("/proc/self/status", "latin1"))?.[1] ?? "0";
