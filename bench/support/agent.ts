/** Clusters with the compiled binary: their network, client, processor time and memory. */
import { readFileSync } from "node:fs";
import { bringLoopbackUp } from "#scripts/loopback.ts";
import { type Client, createClientFromKubeconfig } from "#api/client/index.ts";
import type { Cluster } from "#test/support/cluster.ts";
import { isJson } from "./flags.ts";

/** Runs this program again in a network namespace of its own, where all ports are free. Returns only there. */
export async function enterOwnNetwork(): Promise<void> {
  if (process.env.KUBUN_BENCH_NETNS === "1") return bringLoopbackUp();
  const child = Bun.spawn(["unshare", "--net", "--", process.execPath, ...process.argv.slice(1)], {
    stdio: ["inherit", "inherit", "inherit"],
    env: { ...process.env, KUBUN_BENCH_NETNS: "1" },
  });
  process.exit(await child.exited);
}

export const clientOf = ({ kubeconfig }: Cluster): Promise<Client> =>
  createClientFromKubeconfig(kubeconfig, { userAgent: "bench" });

/** Memory of the agent and the processes of its parts. Pages that they share count once (PSS). */
export function memoryMegabytes(pid: number): number {
  return sum(processesOf(pid).map(pssKilobytes)) / 1024;
}

/** The part of that memory which no file backs, so that the kernel cannot take it back. */
export function anonymousMegabytes(pid: number): number {
  return sum(processesOf(pid).map((each) => kilobytesOf(each, "Pss_Anon"))) / 1024;
}

export const pssKilobytes = (pid: number): number => kilobytesOf(pid, "Pss");

function kilobytesOf(pid: number, field: string): number {
  return Number(
    new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"))?.[1] ?? 0,
  );
}

/** User and system time of the agent and the processes of its parts so far. Clock ticks are 100 a second on Linux. */
export function cpuSeconds(pid: number): number {
  return sum(processesOf(pid).map(processorTicks)) / 100;
}

export function processorTicks(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return Number(fields[11]) + Number(fields[12]);
}

export function processesOf(pid: number): readonly number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
  return [pid, ...children.split(" ").filter(Boolean).map(Number)];
}

const sum = (values: readonly number[]): number => values.reduce((total, each) => total + each, 0);

/** Prints the figures with one decimal: as a line of JSON with `-o json`, else one per line. */
export function printFigures(figures: Readonly<Record<string, number>>): void {
  const rounded = Object.fromEntries(Object.entries(figures).map(([key, value]) => [key, Math.round(value * 10) / 10]));
  if (isJson) console.log(JSON.stringify(rounded));
  else for (const [key, value] of Object.entries(rounded)) console.log(`${key.padEnd(32)} ${value}`);
}
