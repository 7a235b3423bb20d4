/**
 * Kills orphaned DNS and HTTP proxy processes, which can outlive their agent. If the next agent has a different data
 * directory, as after a restore, that agent has no record of those processes. They would keep holding the ports that it
 * needs.
 */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { signals } from "#lib/linux/index.ts";
import { identifyProcess, isProcessAlive, type ProcessIdentity, signalProcess } from "#lib/linux/io.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import { findDetachedProcesses, detachedSubprocesses } from "../config/data-directory/sockets-file.ts";

/** Kills the orphaned processes that do not belong to `paths`. The caller must hold the dataplane claim. */
export function killOrphanedProcesses(paths: DataPaths): Promise<void> {
  const own = new Set(findDetachedProcesses(paths).map(({ pid }) => pid));
  const pids = readdirSync("/proc").map(Number);
  return killProcesses(pids.flatMap((pid) => (pid > 0 && !own.has(pid) && isStray(pid) && identifyProcess(pid)) || []));
}

/** Kills the processes and waits up to 2 s for them to exit, which frees their ports. */
export async function killProcesses(processes: readonly ProcessIdentity[]): Promise<void> {
  for (const each of processes) signalProcess(each);
  await untilExited(processes, 2_000);
}

/** Sends SIGTERM, and kills the processes that are still running after `graceMs`. */
export async function terminateProcesses(processes: readonly ProcessIdentity[], graceMs: number): Promise<void> {
  for (const each of processes) signalProcess(each, signals.SIGTERM);
  await untilExited(processes, graceMs);
  await killProcesses(processes);
}

async function untilExited(processes: readonly ProcessIdentity[], timeoutMs: number): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  while (processes.some(isProcessAlive) && performance.now() < endMs) await Bun.sleep(10);
}

function isStray(pid: number): boolean {
  const isShared = (link: string, other: number | string) =>
    readlinkSync(`/proc/${pid}/${link}`) === readlinkSync(`/proc/${other}/${link}`);
  try {
    const [command, name] = readFileSync(`/proc/${pid}/cmdline`, "latin1").split("\0").slice(-3);
    if (command !== "part" || !detachedSubprocesses.some((each) => each === name)) return false;
    const parent = /^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))![1]!;
    return isShared("ns/net", "self") && isShared("ns/pid", "self") && !isShared("exe", parent);
  } catch {
    // The process has exited in the meantime.
    return false;
  }
}
