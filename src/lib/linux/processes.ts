/** Identifies and signals arbitrary processes. PIDs are reused, so a PID alone is never trusted. */
import { closeSync, readFileSync } from "node:fs";
import { errnos, signals } from "./numbers.ts";
import { systemCall, SystemCallError, trySystemCall } from "./system-call.ts";

/** Identifies one process permanently, and is safe to persist. */
export interface ProcessIdentity {
  readonly pid: number;
  /** The boot ID and the process's start time in clock ticks. */
  readonly startId: string;
}

/**
 * Indexes of fields 3, 20 and 22 in `/proc/<pid>/stat` (proc_pid_stat(5)). Index 0 is the field after the command name.
 */
const fields = { state: 0, threads: 17, startTime: 19 };
let bootId: string | undefined;

/** Returns undefined if the process has exited, even if it has not been reaped. */
export function identifyProcess(pid: number): ProcessIdentity | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
  const values = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  // The state describes only the main thread. Files stay open until the last thread has exited.
  if (["Z", "X"].includes(values[fields.state] ?? "") && Number(values[fields.threads]) <= 1) return undefined;
  bootId ??= readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
  return { pid, startId: `${bootId}/${values[fields.startTime]}` };
}

export function isProcessAlive(identity: ProcessIdentity | undefined): identity is ProcessIdentity {
  return identity !== undefined && identifyProcess(identity.pid)?.startId === identity.startId;
}

/** Returns a close-on-exec pidfd for the process, or undefined if it has exited. */
export function openPidfd(identity: ProcessIdentity | undefined): number | undefined {
  if (!isProcessAlive(identity)) return undefined;
  const handle = trySystemCall("pidfd_open", identity.pid, 0);
  if (handle === -errnos.ESRCH) return undefined;
  if (handle < 0) throw new SystemCallError(`open process ${identity.pid}`, -handle);
  if (isProcessAlive(identity)) return handle;
  closeSync(handle);
  return undefined;
}

/** Reports whether systemd-shutdown(8) has taken over. It sends SIGTERM to all processes, and waits for up to 90 s. */
export function isSystemdShutdownRunning(): boolean {
  try {
    // The kernel truncates the name.
    return readFileSync("/proc/1/comm", "latin1") === "systemd-shutdow\n";
  } catch {
    // PID 1 is hidden from this process.
    return false;
  }
}

/** Does nothing if the process has exited. */
export function signalProcess(identity: ProcessIdentity | undefined, signal: number = signals.SIGKILL): void {
  const handle = openPidfd(identity);
  if (handle === undefined) return;
  trySystemCall("pidfd_send_signal", handle, signal, 0, 0);
  closeSync(handle);
}

/**
 * Duplicates file descriptors from another process, close-on-exec. Copies all of them or none. `handle` comes from
 * `openPidfd`, and `fds` contains the descriptor numbers in that process.
 */
export function duplicateProcessFds<Name extends string>(
  handle: number,
  fds: Readonly<Partial<Record<Name, number>>>,
): Record<Name, number> {
  const copies: Record<string, number> = {};
  try {
    for (const [name, fd] of Object.entries<number | undefined>(fds)) {
      if (fd !== undefined) copies[name] = systemCall("pidfd_getfd", `copy file ${fd} of a process`, handle, fd, 0);
    }
    return copies;
  } catch (error) {
    for (const copy of Object.values(copies)) closeSync(copy);
    throw error;
  }
}
