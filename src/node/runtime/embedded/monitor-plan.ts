/**
 * The monitor is the parent of one container's process. It is all that a container needs while no shim runs.
 *
 * It keeps the container's streams open and its exit status ready. It kills the container when the fence of the sandbox
 * ends, or its pause process. Later versions adopt running monitors, so `monitorFiles` and `record` must stay.
 */
import {
  type Architecture,
  assemble,
  type Call,
  CLOCK,
  P_PIDFD,
  POLLIN,
  signals,
  WEXITED,
  WNOWAIT,
} from "#lib/linux/index.ts";
import { type ExitStatus, killedBy } from "./exit-status.ts";
import { becomeResident } from "./resident.ts";
import { fork, step, type Step } from "./steps.ts";

export const monitorFiles = {
  /** This file is in memory, and has the layout of `record`. */
  record: 3,
  lifeline: 4,
  /** The descriptor is closed when the exit is in the record. */
  lifelineEnd: 5,
  /** Becomes readable when the shim has stored the exit. */
  release: 6,
  fence: 7,
  /** `sandbox` is the lifeline of the pause process. */
  sandbox: 8,
  stdout: 9,
  stderr: 10,
  stdin: 11,
} as const;

/** The monitor starts without standard streams, so the first file that it opens gets this number. */
const child = 0;

/** `record` has the offsets in the record, and in the monitor's memory. */
export const record = {
  /** `pid` has 32 bits. The process that has forked the container's process writes it. */
  pid: 0,
  /** `startedAtMs` is a double. The shim writes it when the start has succeeded. */
  startedAtMs: 8,
  /**
   * `causes` has a `struct pollfd` for each reason to stop waiting. The monitor writes the rest of the record from here
   * on.
   */
  causes: 16,
  /** The field is a `struct timespec`. */
  finishedAt: 40,
  /** The field is a `siginfo_t`. */
  exit: 56,
  bytes: 184,
} as const;

const pollBytes = 8;
const causes = [child, monitorFiles.fence, monitorFiles.sandbox];
const releases = [monitorFiles.release, monitorFiles.sandbox];

const calls: readonly Call[] = [
  ["pread64", monitorFiles.record, { addressOf: record.pid }, 4, record.pid],
  ["pidfd_open", { valueAt: record.pid }],
  ["ppoll", { addressOf: record.causes }, causes.length],
  // Changes nothing when the process has ended by itself.
  ["pidfd_send_signal", child, signals.SIGKILL],
  // The process is not reaped yet, so that its pid is not reused while the shim may still send signals to it.
  ["waitid", P_PIDFD, child, { addressOf: record.exit }, WEXITED | WNOWAIT],
  ["clock_gettime", CLOCK.REALTIME, { addressOf: record.finishedAt }],
  ["pwrite64", monitorFiles.record, { addressOf: record.causes }, record.bytes - record.causes, record.causes],
  ["close", monitorFiles.lifelineEnd],
  ["ppoll", { addressOf: record.bytes }, releases.length],
  ["waitid", P_PIDFD, child, { addressOf: record.exit }, WEXITED],
];

export function monitorProgram(architecture: Architecture): Uint8Array {
  const data = new Uint8Array(record.bytes + releases.length * pollBytes);
  const polls = (fds: readonly number[]) => new Uint8Array(Int32Array.from(fds.flatMap((fd) => [fd, POLLIN])).buffer);
  data.set(polls(causes), record.causes);
  data.set(polls(releases), record.bytes);
  return assemble(architecture, calls, data);
}

export interface MonitorPlan {
  readonly statusFd: number;
  /** `program` is an open descriptor of `monitorProgram`. */
  readonly program: number;
  /** `directory` is the directory of the container, for the list of processes. */
  readonly directory: string;
  readonly files: Readonly<Record<keyof typeof monitorFiles, number | undefined>>;
  /** `cloneFlags` has the new namespaces of the child (CLONE.NEW…). */
  readonly cloneFlags: number;
  /** The child does not become the container's process: it calls `forkSuccessor`. */
  readonly hasSuccessor: boolean;
}

/** The process forks and becomes the monitor. The steps after these run in its child. */
export function planMonitor({ statusFd, program, directory, files, cloneFlags, hasSuccessor }: MonitorPlan): Step[] {
  return fork({
    flags: cloneFlags,
    tell: hasSuccessor ? undefined : { statusFd, pidFile: files.record },
    parent: (pid) => [
      ...(hasSuccessor ? [step("wait4", "wait for the first process", [pid, 0, 0, 0])] : []),
      ...becomeResident({ program, argv: ["kubun-monitor", directory], files, places: monitorFiles }),
    ],
  });
}

export interface ContainerExit extends ExitStatus {
  readonly finishedAtMs: number;
  readonly isFenced: boolean;
}

export interface MonitorRecord {
  readonly pid: number;
  /** `startedAtMs` is 0 until the start has succeeded. */
  readonly startedAtMs: number;
  /** `exit` is undefined while the container runs, and when the monitor was killed. */
  readonly exit: ContainerExit | undefined;
}

/** `CLD_EXITED` is the `si_code` of a process that was not killed. */
const CLD_EXITED = 1;

export function decodeMonitorRecord(bytes: Buffer): MonitorRecord {
  const start = { pid: bytes.readInt32LE(record.pid), startedAtMs: bytes.readDoubleLE(record.startedAtMs) };
  const code = bytes.readInt32LE(record.exit + 8);
  if (code === 0) return { ...start, exit: undefined };
  const value = bytes.readInt32LE(record.exit + 24);
  const status = code === CLD_EXITED ? { exitCode: value, signal: 0 } : killedBy(value);
  const nanoseconds = bytes.readBigInt64LE(record.finishedAt + 8);
  const finishedAtMs = Number(bytes.readBigInt64LE(record.finishedAt) * 1000n + nanoseconds / 1_000_000n);
  const fenceEvents = bytes.readInt16LE(record.causes + causes.indexOf(monitorFiles.fence) * pollBytes + 6);
  return { ...start, exit: { ...status, finishedAtMs, isFenced: fenceEvents !== 0 && value === signals.SIGKILL } };
}
