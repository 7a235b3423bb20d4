/** Finds the processes of a machine: those in its network namespace, and their descendants, such as containers. */
import { dirname } from "node:path";
import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { sleep, type World } from "#lib/base/index.ts";
import { identifyProcess, isProcessAlive, signalProcess } from "#lib/linux/io.ts";
import { signals } from "#lib/linux/index.ts";
import type { SegmentMachine } from "./segment.ts";

interface ProcessHost {
  readonly machine: SegmentMachine;
  readonly dataDirectory: string;
}

/** Sends SIGSTOP to all of them. */
export function stopProcessesOf(host: ProcessHost): void {
  for (const pid of processesOf(host)) signalProcess(identifyProcess(pid), signals.SIGSTOP);
}

/** Resolves when all of them have ended. */
export async function killProcessesOf({ clock }: Pick<World, "clock">, host: ProcessHost): Promise<void> {
  // A process can fork between the search and its death.
  for (let pids = processesOf(host); pids.length > 0; pids = processesOf(host)) {
    const processes = pids.map(identifyProcess);
    const freezers = new Set(pids.flatMap(freezersOf));
    for (const each of processes) signalProcess(each);
    do {
      for (const path of freezers) thaw(path);
      await sleep(clock, 20);
    } while (processes.some(isProcessAlive));
  }
}

/** Returns the processes that have this argument. */
export const findProcessesOf = (host: ProcessHost, argument: string) =>
  processesOf(host)
    .filter((pid) => argumentsOf(pid).includes(argument))
    .map(identifyProcess);

const argumentsOf = (pid: number): readonly string[] => readOrEmpty(`/proc/${pid}/cmdline`).split("\0");

const namespaceOf = (machine: SegmentMachine): string => machine.run(() => readlinkSync("/proc/thread-self/ns/net"));

/** Returns the freezer files of the process's cgroup and of its parent, which is the pod of a container. */
function freezersOf(pid: number): readonly string[] {
  const text = readOrEmpty(`/proc/${pid}/cgroup`);
  const [, version1] = /^\d+:freezer:(.*)$/m.exec(text) ?? [];
  const [, version2 = "/"] = /^0::(.*)$/m.exec(text) ?? [];
  return version1 === undefined
    ? [version2, dirname(version2)].map((group) => `/sys/fs/cgroup${group}/cgroup.freeze`)
    : [version1, dirname(version1)].map((group) => `/sys/fs/cgroup/freezer${group}/freezer.state`);
}

/**
 * Unfreezes a cgroup, because a backup may have frozen a pod. The frozen cgroup would outlive the simulated power cut,
 * and with cgroup v1 it even delays SIGKILL.
 */
function thaw(path: string): void {
  const state = readOrEmpty(path).trim();
  if (state === "1") writeFileSync(path, "0");
  if (state === "FROZEN" || state === "FREEZING") writeFileSync(path, "THAWED");
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return ""; // The process has ended, or the cgroup has no freezer.
  }
}

function processesOf({ machine, dataDirectory }: ProcessHost): readonly number[] {
  const namespace = namespaceOf(machine);
  // Pause processes and container monitors are orphans after an upgrade has replaced their shim.
  const isOfRuntime = (pid: number) => argumentsOf(pid)[1]?.startsWith(`${dataDirectory}/runtime/`);
  const all = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap(describeProcess);
  const found = new Set(
    all.filter((each) => each.namespace === namespace || isOfRuntime(each.pid)).map(({ pid }) => pid),
  );
  // The loop also visits the processes that it adds.
  for (const parent of found) for (const each of all) if (each.parent === parent) found.add(each.pid);
  return [...found];
}

function describeProcess(pid: string): readonly { pid: number; parent: number; namespace: string }[] {
  try {
    const parent = Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))![1]);
    return [{ pid: Number(pid), parent, namespace: readlinkSync(`/proc/${pid}/ns/net`) }];
  } catch {
    return []; // the process has ended
  }
}
