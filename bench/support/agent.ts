/** Helpers for benchmarks of the compiled binary: network isolation, an API client, and CPU and memory measurement. */
import { readFileSync } from "node:fs";
import { bringLoopbackUp } from "#scripts/loopback.ts";
import { type Client, createClientFromKubeconfig } from "#api/client/index.ts";
import type { Cluster } from "#test/support/cluster.ts";
import { isJsonOutput } from "./flags.ts";

/** Re-executes this script in new network and mount namespaces, where all ports are free. Returns only in the child. */
export async function reexecInNetworkNamespace(): Promise<void> {
  if (process.env.KUBUN_BENCH_NETNS === "1") return bringLoopbackUp();
  const child = Bun.spawn(["unshare", "--net", "--mount", "--", process.execPath, ...process.argv.slice(1)], {
    stdio: ["inherit", "inherit", "inherit"],
    env: { ...process.env, KUBUN_BENCH_NETNS: "1" },
  });
  process.exit(await child.exited);
}

export const adminClientOf = ({ kubeconfig }: Cluster): Promise<Client> =>
  createClientFromKubeconfig(kubeconfig, { userAgent: "bench" });

/** Returns the PSS of the agent and its subprocesses, which counts shared pages once. */
export function memoryMegabytes(pid: number): number {
  return sum(processTreeOf(pid).map(pssKilobytes)) / 1024;
}

/** Returns only the anonymous part of that memory, which the kernel cannot reclaim. */
export function anonymousMegabytes(pid: number): number {
  return sum(processTreeOf(pid).map((each) => kilobytesOf(each, "Pss_Anon"))) / 1024;
}

export const pssKilobytes = (pid: number): number => kilobytesOf(pid, "Pss");

function kilobytesOf(pid: number, field: string): number {
  return Number(
    new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"))?.[1] ?? 0,
  );
}

/** Returns the user and system CPU time of the agent and its subprocesses. Assumes Linux's 100 ticks per second. */
export function cpuSeconds(pid: number): number {
  return sum(processTreeOf(pid).map(cpuTicks)) / 100;
}

export function cpuTicks(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return Number(fields[11]) + Number(fields[12]);
}

export function processTreeOf(pid: number): readonly number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
  return [pid, ...children.split(" ").filter(Boolean).map(Number)];
}

const sum = (values: readonly number[]): number => values.reduce((total, each) => total + each, 0);

/** Prints the figures with one decimal: as a line of JSON with `-o json`, else one per line. */
export function printResults(results: Readonly<Record<string, number>>): void {
  const rounded = Object.fromEntries(Object.entries(results).map(([key, value]) => [key, Math.round(value * 10) / 10]));
  if (isJsonOutput) console.log(JSON.stringify(rounded));
  else for (const [key, value] of Object.entries(rounded)) console.log(`${key.padEnd(32)} ${value}`);
}
