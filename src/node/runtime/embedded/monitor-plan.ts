/**
 * The monitor is the parent of a container's process. While no shim is running, the monitor is all that a container
 * needs.
 *
 * The monitor keeps the container's streams open and preserves the container's exit status. It kills the container when
 * the sandbox's fence expires or the sandbox's pause process exits. Later versions of kubun adopt running monitors, so
 * `monitorFds` and `record` must not change.
 */
import {
  type Architecture,
  assembleExecutable,
  type SyscallInstruction,
  CLOCK,
  P_PIDFD,
  POLLIN,
  signals,
  WEXITED,
  WNOWAIT,
} from "#lib/linux/index.ts";
import { type ExitStatus, exitStatusForSignal } from "./exit-status.ts";
import { planHelperExec } from "./helper-exec.ts";
import { fork, step, type SyscallStep } from "./steps.ts";

export const monitorFds = {
  /** An in-memory file with the layout of `record`. */
  record: 3,
  lifeline: 4,
  /** Closed once the exit has been written to the record. */
  lifelineEnd: 5,
  /** Becomes readable when the shim has stored the exit. */
  release: 6,
  fence: 7,
  /** The lifeline of the pause process (see `helper-exec.ts`). */
  sandbox: 8,
  stdout: 9,
  stderr: 10,
  stdin: 11,
} as const;

/** The monitor starts without standard streams, so the first file that it opens gets this number. */
const child = 0;

/** Field offsets, both in the record and in the monitor's memory. */
export const monitorRecordOffsets = {
  /** A 32-bit PID, written by the process that forked the container's process. */
  pid: 0,
  /** A double, written by the shim after a successful start. */
  startedAtMs: 8,
  /** One `struct pollfd` for each reason to stop waiting. The monitor writes this field and all later ones. */
  causes: 16,
  /** A `struct timespec`. */
  finishedAt: 40,
  /** A `siginfo_t`. */
  exit: 56,
  bytes: 184,
} as const;

const pollBytes = 8;
const causes = [child, monitorFds.fence, monitorFds.sandbox];
const releases = [monitorFds.release, monitorFds.sandbox];

const calls: readonly SyscallInstruction[] = [
  ["pread64", monitorFds.record, { addressOf: monitorRecordOffsets.pid }, 4, monitorRecordOffsets.pid],
  ["pidfd_open", { valueAt: monitorRecordOffsets.pid }],
  ["ppoll", { addressOf: monitorRecordOffsets.causes }, causes.length],
  // A no-op if the process has already exited.
  ["pidfd_send_signal", child, signals.SIGKILL],
  // Do not reap the process yet, so that its PID is not reused while the shim may still signal it.
  ["waitid", P_PIDFD, child, { addressOf: monitorRecordOffsets.exit }, WEXITED | WNOWAIT],
  ["clock_gettime", CLOCK.REALTIME, { addressOf: monitorRecordOffsets.finishedAt }],
  [
    "pwrite64",
    monitorFds.record,
    { addressOf: monitorRecordOffsets.causes },
    monitorRecordOffsets.bytes - monitorRecordOffsets.causes,
    monitorRecordOffsets.causes,
  ],
  ["close", monitorFds.lifelineEnd],
  ["ppoll", { addressOf: monitorRecordOffsets.bytes }, releases.length],
  ["waitid", P_PIDFD, child, { addressOf: monitorRecordOffsets.exit }, WEXITED],
];

export function monitorProgram(architecture: Architecture): Uint8Array {
  const data = new Uint8Array(monitorRecordOffsets.bytes + releases.length * pollBytes);
  const polls = (fds: readonly number[]) => new Uint8Array(Int32Array.from(fds.flatMap((fd) => [fd, POLLIN])).buffer);
  data.set(polls(causes), monitorRecordOffsets.causes);
  data.set(polls(releases), monitorRecordOffsets.bytes);
  return assembleExecutable(architecture, calls, data);
}

export interface MonitorPlan {
  readonly statusFd: number;
  /** An open descriptor of `monitorProgram`. */
  readonly program: number;
  /** The container's directory, which is shown in the process list. */
  readonly directory: string;
  readonly files: Readonly<Record<keyof typeof monitorFds, number | undefined>>;
  /** The namespaces to create for the child (CLONE.NEW…). */
  readonly cloneFlags: number;
  /** Whether the child calls `forkSiblingAndExit` instead of becoming the container's process itself. */
  readonly hasSuccessor: boolean;
}

/** Returns steps that fork and turn the parent into the monitor. Subsequent steps run in the child. */
export function planMonitor({
  statusFd,
  program,
  directory,
  files,
  cloneFlags,
  hasSuccessor,
}: MonitorPlan): SyscallStep[] {
  return fork({
    flags: cloneFlags,
    tell: hasSuccessor ? undefined : { statusFd, pidFile: files.record },
    parent: (pid) => [
      ...(hasSuccessor ? [step("wait4", "wait for the first process", [pid, 0, 0, 0])] : []),
      ...planHelperExec({ program, argv: ["kubun-monitor", directory], files, descriptors: monitorFds }),
    ],
  });
}

export interface ContainerExit extends ExitStatus {
  readonly finishedAtMs: number;
  readonly isFenced: boolean;
}

export interface MonitorRecord {
  readonly pid: number;
  /** Zero until the start has succeeded. */
  readonly startedAtMs: number;
  /** Undefined while the container is running, or if the monitor was killed. */
  readonly exit: ContainerExit | undefined;
}

/** The `si_code` of a process that exited normally. */
const CLD_EXITED = 1;

export function decodeMonitorRecord(bytes: Buffer): MonitorRecord {
  const start = {
    pid: bytes.readInt32LE(monitorRecordOffsets.pid),
    startedAtMs: bytes.readDoubleLE(monitorRecordOffsets.startedAtMs),
  };
  const code = bytes.readInt32LE(monitorRecordOffsets.exit + 8);
  if (code === 0) return { ...start, exit: undefined };
  const value = bytes.readInt32LE(monitorRecordOffsets.exit + 24);
  const status = code === CLD_EXITED ? { exitCode: value, signal: 0 } : exitStatusForSignal(value);
  const nanoseconds = bytes.readBigInt64LE(monitorRecordOffsets.finishedAt + 8);
  const finishedAtMs = Number(bytes.readBigInt64LE(monitorRecordOffsets.finishedAt) * 1000n + nanoseconds / 1_000_000n);
  const fenceEvents = bytes.readInt16LE(monitorRecordOffsets.causes + causes.indexOf(monitorFds.fence) * pollBytes + 6);
  return { ...start, exit: { ...status, finishedAtMs, isFenced: fenceEvents !== 0 && value === signals.SIGKILL } };
}
