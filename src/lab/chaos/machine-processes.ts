/** Finds the processes of a machine: those in its network namespace, and their descendants, such as containers. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { sleep, type World } from "#lib/base/index.ts";
import { identifyProcess, isAlive, signalProcess } from "#lib/linux/io.ts";
import type { SegmentMachine } from "./segment.ts";

/** Resolves when all of them have ended. */
export async function killProcessesOf({ clock }: Pick<World, "clock">, machine: SegmentMachine): Promise<void> {
  const namespace = machine.run(() => readlinkSync("/proc/thread-self/ns/net"));
  // A process can start another one between the search and its end.
  for (let pids = processesIn(namespace); pids.length > 0; pids = processesIn(namespace)) {
    const processes = pids.map(identifyProcess);
    for (const each of processes) signalProcess(each);
    do await sleep(clock, 20);
    while (processes.some(isAlive));
  }
}

function processesIn(namespace: string): readonly number[] {
  const all = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap(describeProcess);
  const found = new Set(all.filter((each) => each.namespace === namespace).map(({ pid }) => pid));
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
