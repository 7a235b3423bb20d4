/** Measures the system under test without its workload. Use it only in the PID namespace of an isolated run. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { quantile } from "#lab/bench/statistics.ts";
import { pssKilobytes } from "../support/agent.ts";
import { busyboxPath } from "./images.ts";
import { cgroupRootOf } from "./isolation.ts";

export interface Usage {
  /** Median PSS. */
  readonly memoryMegabytes: number;
  /** Share of one core. */
  readonly cpuPercent: number;
}

const memorySamples = 15;
/** Matches perf, and the shell that in-use/traced-disk.ts runs under it. */
const isTracer = (command: string): boolean => /^perf | perf$/.test(command);
const isWorkload = (command = ""): boolean => command.startsWith(busyboxPath);

export interface SystemCgroup {
  readonly cpuMs: () => number;
  readonly pids: () => readonly number[];
  /** Cheap enough to sample during a transfer, unlike PSS. */
  readonly anonymousMegabytes: () => number;
}

/**
 * Moves the system's processes into one cgroup. The cgroup also counts short-lived children, such as the runc of an
 * exec probe, but no containers, because runtimes move those to their own cgroups.
 */
export function adoptSystemProcesses(directory: string): SystemCgroup {
  const isV2 = existsSync("/sys/fs/cgroup/cgroup.controllers");
  const cgroup = join("/sys/fs/cgroup", isV2 ? "" : "cpuacct", cgroupRootOf(directory), "system");
  const read = (file: string) => readFileSync(join(cgroup, file), "utf8");
  mkdirSync(cgroup, { recursive: true });
  for (const pid of systemPids()) {
    unlessExited(() => {
      const isInContainer = /\/(kubepods|containers)\//.test(readFileSync(`/proc/${pid}/cgroup`, "utf8"));
      if (!isInContainer) writeFileSync(join(cgroup, "cgroup.procs"), String(pid));
    });
  }
  const pids = () => (read("cgroup.procs").match(/\d+/g) ?? []).map(Number);
  const kilobytesOf = (pid: number) =>
    Number(unlessExited(() => /RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) ?? 0);
  return {
    cpuMs: () =>
      isV2 ? Number(/usage_usec (\d+)/.exec(read("cpu.stat"))![1]) / 1e3 : Number(read("cpuacct.usage")) / 1e6,
    pids,
    anonymousMegabytes: () => pids().reduce((sum, pid) => sum + kilobytesOf(pid), 0) / 1024,
  };
}

export async function measureUsage(directory: string, seconds: number): Promise<Usage> {
  const { cpuMs, pids } = adoptSystemProcesses(directory);
  const start = { cpuMs: cpuMs(), ms: performance.now() };
  const megabytes: number[] = [];
  while (megabytes.length < memorySamples) {
    await Bun.sleep((seconds * 1000) / memorySamples);
    megabytes.push(memoryMegabytes());
  }
  const cpuPercent = (100 * (cpuMs() - start.cpuMs)) / (performance.now() - start.ms);
  const commands = commandsByPid();
  const members = pids();
  if (members.length === 0 || members.some((pid) => isWorkload(commands.get(pid))))
    throw new Error("cannot separate the system's CPU time from the workload's");
  return { memoryMegabytes: quantile(megabytes, 0.5), cpuPercent };
}

/** Uses PSS, which counts shared pages once. */
export const memoryMegabytes = (): number => sumOverProcesses(pssKilobytes) / 1024;

export function sumOverProcesses(measure: (pid: number) => number): number {
  return systemPids().reduce((sum, pid) => sum + (unlessExited(() => measure(pid)) ?? 0), 0);
}

/** Returns the CPU ticks of Bun's threads: the event loops, and the helpers for garbage collection and file I/O. */
export function ticksByThreadKind(): Readonly<Record<"main" | "workers" | "helpers", number>> {
  const ticks = { main: 0, workers: 0, helpers: 0 };
  for (const pid of systemPids()) {
    for (const thread of unlessExited(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      const [name, fields] =
        unlessExited(() => readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8"))?.split(") ") ?? [];
      const [user = 0, system = 0] = fields?.split(" ").slice(11, 13).map(Number) ?? [];
      ticks[Number(thread) === pid ? "main" : name?.endsWith("(Worker") ? "workers" : "helpers"] += user + system;
    }
  }
  return ticks;
}

/** Returns all processes except the client, its shell, its tracer and the containers. */
function systemPids(): readonly number[] {
  return [...commandsByPid()]
    .filter(([pid, command]) => pid !== 1 && pid !== process.pid && !isWorkload(command) && !isTracer(command))
    .map(([pid]) => pid);
}

export function commandsByPid(): ReadonlyMap<number, string> {
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  const commandOf = (pid: number) => readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ").trim();
  return new Map(pids.map((pid) => [pid, unlessExited(() => commandOf(pid)) ?? ""]));
}

function unlessExited<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
