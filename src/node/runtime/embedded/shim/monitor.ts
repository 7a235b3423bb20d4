/** The shim's handle to a container's monitor. See `monitor-plan.ts` for what the monitor does. */
import { closeSync, ftruncateSync, readSync, writeSync } from "node:fs";
import {
  duplicateProcessFds,
  createEventFd,
  createMemfd,
  identifyProcess,
  openPidfd,
  pipe,
  type ProcessIdentity,
  SystemCallError,
} from "#lib/linux/io.ts";
import { readJsonFile } from "#lib/base/io.ts";
import {
  type ContainerExit,
  decodeMonitorRecord,
  monitorFds,
  type MonitorRecord,
  planMonitor,
  monitorRecordOffsets as layout,
} from "../monitor-plan.ts";
import { containerPath, type ContainerRecord, monitorRecordPath, type RuntimePaths } from "../records.ts";
import { enterPidNamespace, barrierReleaseMessage, type SyscallStep } from "../steps.ts";
import { writeJson } from "../files.ts";
import type { PauseProcess } from "./pause.ts";
import { waitForPipeEof } from "./pump.ts";
import { closeFds, startFailure, type StdioFds } from "./shim-process.ts";
import { spawnProgram } from "./spawn.ts";

export interface MonitorStartOptions {
  readonly paths: RuntimePaths;
  readonly container: ContainerRecord;
  readonly pause: PauseProcess;
  /** An open descriptor of `monitorProgram`. */
  readonly program: number;
  readonly streams: StdioFds;
  /** The namespaces to create for the monitor's child, which may also join `pidNamespace`. */
  readonly cloneFlags: number;
  readonly pidNamespace: number | undefined;
  /** Returns the child's steps. `files` lists the descriptors that they need. */
  readonly steps: (files: Readonly<Record<"statusFd" | "pidFile" | "gate", number>>) => readonly SyscallStep[];
  readonly files: readonly (number | undefined)[];
  /**
   * Runs while the container's process waits at its gate. If this callback throws, the start fails and the process
   * exits.
   */
  readonly atGate: (pid: number) => Promise<void>;
}

type OwnFiles = Readonly<Record<"record" | "lifeline" | "release", number>>;

export class ContainerMonitor {
  /** The PID of the container's process. It is not reused until `release` is called. */
  readonly pid: number;
  readonly startedAtMs: number;
  /** The caller must close these. */
  readonly streams: StdioFds;
  /** The exit, or undefined if the monitor was killed, in which case the container may still be running. */
  readonly exited: Promise<ContainerExit | undefined>;
  readonly #files: OwnFiles;

  /** Starts a container and waits for its execve. Throws an error that names the failed step. */
  static async start(start: MonitorStartOptions): Promise<ContainerMonitor> {
    const opened: number[] = [];
    const keep = (fd: number) => {
      opened.push(fd);
      return fd;
    };
    let release: number | undefined;
    try {
      const record = keep(createMemfd("monitor"));
      ftruncateSync(record, layout.bytes);
      release = keep(createEventFd());
      const [lifeline, lifelineEnd] = pipe();
      const files = { record, release, lifeline: keep(lifeline) };
      await run(start, files, lifelineEnd);
      return new ContainerMonitor(files, start.streams);
    } catch (error) {
      if (release !== undefined) raise(release);
      closeFds(opened);
      throw error;
    }
  }

  /** Returns undefined if the monitor has exited, or if the previous shim exited before the start completed. */
  static adopt(paths: RuntimePaths, container: ContainerRecord): ContainerMonitor | undefined {
    const handle = openPidfd(readJsonFile<ProcessIdentity>(monitorRecordPath(paths, container.id)));
    if (handle === undefined) return undefined;
    try {
      const { record, lifeline, release } = monitorFds;
      const all = duplicateProcessFds(handle, { record, lifeline, release, ...keptStreams(container, monitorFds) });
      if (isStarted(all.record)) return new ContainerMonitor(all, { ...all, terminal: container.config.tty });
      closeFds(Object.values(all));
      return undefined;
    } catch (error) {
      // The process has not moved its descriptors into place yet, or is exiting.
      if (error instanceof SystemCallError && ["EBADF", "ESRCH"].includes(error.code)) return undefined;
      throw error;
    } finally {
      closeSync(handle);
    }
  }

  private constructor(files: OwnFiles, streams: StdioFds) {
    ({ pid: this.pid, startedAtMs: this.startedAtMs } = read(files.record));
    this.streams = streams;
    this.#files = files;
    this.exited = waitForPipeEof(files.lifeline).then(() => read(files.record).exit);
  }

  /** Lets the monitor reap the process and exit. Call it after `exited`, once the exit has been stored. */
  release(): void {
    const { record, lifeline, release } = this.#files;
    raise(release);
    closeFds([record, lifeline, release]);
  }

  /** Discards a monitor whose exit a previous shim has already stored. */
  discard(): void {
    const { stdin, stdout, stderr } = this.streams;
    closeFds([stdin, stdout, stderr]);
    void this.exited.then(() => this.release());
  }
}

/** Closes `lifelineEnd`. */
async function run(start: MonitorStartOptions, own: OwnFiles, lifelineEnd: number): Promise<void> {
  const { paths, container, pause, program, cloneFlags, pidNamespace } = start;
  const streams = keptStreams(container, start.streams);
  const files = { ...own, ...streams, lifelineEnd, fence: pause.fence, sandbox: pause.lifeline };
  const hasSuccessor = pause.users !== undefined;
  const plan = { program, directory: containerPath(paths, container.id), files, cloneFlags, hasSuccessor };
  using stack = new DisposableStack();
  let spawned;
  let opener;
  try {
    const ends = stack.adopt(pipe(), closeFds);
    const [gate] = ends;
    opener = ends[1];
    const steps = (statusFd: number) => [
      // A successor joins the PID namespace itself, after entering the user namespace.
      ...enterPidNamespace(hasSuccessor ? undefined : pidNamespace),
      ...planMonitor({ ...plan, statusFd }),
      ...start.steps({ statusFd, pidFile: own.record, gate }),
    ];
    const used = [program, pidNamespace, gate, ...Object.values(files), ...start.files];
    spawned = spawnProgram(pause.inside({ files: used, steps }));
  } finally {
    closeSync(lifelineEnd);
  }
  writeJson(monitorRecordPath(paths, container.id), identifyProcess(spawned.pid) ?? {});
  const pid = await spawned.reportedPid;
  if (pid !== undefined && (await spawned.reachedGate)) {
    await start.atGate(pid);
    writeSync(opener, barrierReleaseMessage);
  }
  const failure = await spawned.started;
  if (failure) throw startFailure(failure, container.process.argv[0] ?? "");
  if (pid === undefined) throw new Error("the process was killed before it started");
  // The monitor may have recorded the exit already, and the start must not be later than that.
  const startedAtMs = Math.min(Date.now(), read(own.record).exit?.finishedAtMs ?? Infinity);
  writeSync(own.record, Float64Array.of(startedAtMs), 0, 8, layout.startedAtMs);
}

/** Returns the streams that the monitor keeps open. With `stdinOnce`, stdin must reach EOF when the shim closes it. */
function keptStreams({ config }: ContainerRecord, { stdin, stdout, stderr }: Omit<StdioFds, "terminal">) {
  const keepsInput = config.tty || (config.stdin && !config.stdinOnce);
  return { stdout, stderr: config.tty ? undefined : stderr, stdin: keepsInput ? stdin : undefined };
}

function read(record: number): MonitorRecord {
  const bytes = Buffer.alloc(layout.bytes);
  readSync(record, bytes, 0, bytes.byteLength, 0);
  return decodeMonitorRecord(bytes);
}

const isStarted = (record: number): boolean => read(record).startedAtMs !== 0;

function raise(event: number): void {
  writeSync(event, BigUint64Array.of(1n));
}
