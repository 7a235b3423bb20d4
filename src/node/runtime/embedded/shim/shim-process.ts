/** The shim's children: start, stdio, reaping. */
import { closeSync, fchownSync, openSync } from "node:fs";
import { cloneMountTree, duplicateFd, openTerminal, pipe, reapChild, SystemCallError } from "#lib/linux/io.ts";
import { errnos, errnoText, MOUNT_ATTR, MS } from "#lib/linux/index.ts";
import { spawnProgram, type SpawnOptions, type StepFailure } from "./spawn.ts";
import { RuntimeError } from "../../types.ts";
import { decodeExitStatus, type ExitStatus } from "../exit-status.ts";
import { describeFailure } from "../execve-plan.ts";

/** The shim's ends of the standard streams of a process. */
export interface StdioFds {
  readonly stdin: number | undefined;
  readonly stdout: number;
  readonly stderr: number | undefined;
  readonly terminal: boolean;
}

export interface Stdio extends StdioFds {
  /** The child's descriptors 0, 1 and 2. The shim closes its copies after the start. */
  readonly child: readonly [number, number, number];
}

export function openPipes(options: { readonly stdin: boolean; readonly uid: number }): Stdio {
  const opened: number[] = [];
  const open = () => {
    const [read, write] = pipe();
    opened.push(read, write);
    // Let the process reopen /dev/stdout by name, even if it is not root.
    fchownSync(write, options.uid, -1);
    return { read, write };
  };
  try {
    const output = open();
    const error = open();
    if (!options.stdin) {
      const nothing = openNullDevice();
      const { read: stdout, write } = output;
      return { child: [nothing, write, error.write], stdin: undefined, stdout, stderr: error.read, terminal: false };
    }
    const input = open();
    fchownSync(input.read, options.uid, -1);
    const child = [input.read, output.write, error.write] as const;
    return { child, stdin: input.write, stdout: output.read, stderr: error.read, terminal: false };
  } catch (cause) {
    for (const fd of opened) closeSync(fd);
    throw cause;
  }
}

let readOnlyNull: number | undefined;

/**
 * Opens /dev/null through a read-only mount. Otherwise, root in a container could change the owner and mode of the
 * host's /dev/null.
 */
function openNullDevice(): number {
  readOnlyNull ??= cloneMountTree("/dev/null", { set: MOUNT_ATTR.RDONLY, propagation: MS.PRIVATE });
  return openSync(`/proc/self/fd/${readOnlyNull}`, "r");
}

/** `directory` is the root of the container's devpts instance. */
export function openTerminalStdio(directory: number, uid: number): Stdio {
  const { controller, peer } = openTerminal(directory);
  fchownSync(peer, uid, -1);
  const stdin = duplicateFd(controller);
  return { child: [peer, peer, peer], stdin, stdout: controller, stderr: undefined, terminal: true };
}

export function closeStdio(stdio: Stdio, side: "child" | "all"): void {
  const own = side === "all" ? [stdio.stdin, stdio.stdout, stdio.stderr] : [];
  closeFds([...stdio.child, ...own]);
}

export function closeFds(fds: readonly (number | undefined)[]): void {
  for (const fd of new Set(fds)) if (fd !== undefined) closeSync(fd);
}

export function startFailure({ step, errno }: StepFailure, command: string): RuntimeError {
  // No step means that the command was not found in $PATH.
  const cause = new SystemCallError("execve", step ? errno : errnos.ENOENT);
  return new RuntimeError("StartFailed", describeFailure(step, errnoText(errno), command), cause);
}

/** The SIGCHLD handler is installed once per process. */
export class ChildProcessTable {
  readonly #waiting = new Map<number, (status: ExitStatus) => void>();
  /** Exits of unknown children, one of which may turn out to be a process that is still starting. */
  readonly #unknown = new Map<number, ExitStatus>();
  #starting = 0;

  constructor() {
    process.on("SIGCHLD", () => this.#reap());
  }

  /**
   * Runs the plan and waits for the child's execve. Throws `StartFailed` with the message of the failed step. `exited`
   * never rejects. After a `forkSiblingAndExit`, `pid` and `exited` refer to the successor.
   */
  async start(
    options: SpawnOptions,
    command: string,
  ): Promise<{ readonly pid: number; readonly exited: Promise<ExitStatus> }> {
    const { pid: first, reportedPid, started } = spawnProgram(options);
    this.#starting++;
    const pid = (await reportedPid) ?? first;
    this.#starting--;
    const exited = this.#exitOf(pid);
    const failure = await started;
    if (failure) throw startFailure(failure, command);
    return { pid, exited };
  }

  #exitOf(pid: number): Promise<ExitStatus> {
    const { promise, resolve } = Promise.withResolvers<ExitStatus>();
    this.#waiting.set(pid, resolve);
    // The child may have exited before its PID was added to the map.
    this.#reap();
    const early = this.#unknown.get(pid);
    if (early) this.#settle(pid, early);
    if (this.#starting === 0) this.#unknown.clear();
    return promise;
  }

  #reap(): void {
    for (let child = reapChild(); child; child = reapChild()) {
      const status = decodeExitStatus(child.status);
      if (!status) continue;
      this.#settle(child.pid, status);
    }
  }

  #settle(pid: number, status: ExitStatus): void {
    const waiting = this.#waiting.get(pid);
    this.#waiting.delete(pid);
    if (waiting) waiting(status);
    else if (this.#starting > 0) this.#unknown.set(pid, status);
  }
}
