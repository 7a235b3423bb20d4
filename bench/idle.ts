/**
 * Measures an idle cluster's syncs, block device writes, CPU time and memory, for one node, three servers, and a server
 * with a worker, all at the same time. Needs root and strace.
 *
 *     bun bench/idle.ts [--minutes 20] [--settle-seconds 90] [--only alone|cluster|worker] [-o json]
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { formatTable } from "#cli/output/table.ts";
import { run } from "#scripts/run.ts";
import { ensureInstalled } from "#scripts/tools.ts";
import { anonymousMegabytes, cpuSeconds, reexecInNetworkNamespace, processTreeOf } from "./support/agent.ts";
import { isJsonOutput, numberFlag, selectedNames } from "./support/flags.ts";
import {
  type RoutedClusterOptions,
  type RoutedNode,
  startRoutedNodes,
  writtenBytes,
} from "./support/routed-cluster.ts";

await ensureInstalled("strace", "strace");
await reexecInNetworkNamespace();
/** Compaction begins after five minutes, and the metrics history is written every ten. */
const minutes = numberFlag("--minutes", 20);

const layouts: Readonly<Record<string, RoutedClusterOptions & { readonly names: readonly string[] }>> = {
  alone: { servers: 1, names: ["alone"] },
  cluster: { servers: 3, names: ["leader", "follower", "second follower"] },
  worker: { servers: 1, workers: 1, names: ["server of a worker", "worker"] },
};

const selected = selectedNames(Object.keys(layouts));
const rows = (await Promise.all(selected.map(selected.length > 1 ? measureInChild : measureLayout))).flat();
const columns = Object.keys(rows[0]!);
console.log(
  isJsonOutput
    ? JSON.stringify(rows)
    : formatTable(
        columns,
        rows.map((row) => Object.values(row).map(String)),
      ),
);

/** The layouts use the same addresses, so each needs its own network namespace. */
async function measureInChild(layout: string): Promise<readonly object[]> {
  const flags = ["--only", layout, "-o", "json", ...process.argv.slice(2)];
  const child = Bun.spawn(["unshare", "--net", process.execPath, import.meta.path, ...flags], { stderr: "inherit" });
  if ((await child.exited) !== 0) throw new Error(`failed to measure the layout "${layout}"`);
  return (await child.stdout.json()) as object[];
}

async function measureLayout(layout: string): Promise<readonly object[]> {
  const { names, ...options } = layouts[layout]!;
  console.error(`${layout}: ${minutes} minutes, and one more for the syncs`);
  await using cluster = await startRoutedNodes({ ...options, hasOwnDisks: true });
  await Bun.sleep(numberFlag("--settle-seconds", 90) * 1000);
  return await Promise.all(
    cluster.nodes.map(async (each, index) => ({ node: names[index]!, ...(await measure(each)) })),
  );
}

async function measure({ agent, device }: RoutedNode) {
  const { pid } = agent.agent!;
  await run(["sync", "--file-system", agent.dataDirectory]);
  const countedBytes = () => writtenBytes(device!) - unusedLogBytes(agent.dataDirectory);
  const before = { bytes: countedBytes(), seconds: cpuSeconds(pid) };
  await Bun.sleep(minutes * 60_000);
  // Count unsynced writes too, which the kernel may keep in memory for minutes.
  await run(["sync", "--file-system", agent.dataDirectory]);
  const round = (value: number) => Number(value.toPrecision(3));
  return {
    megabytesADay: round(((countedBytes() - before.bytes) * 24 * 60) / minutes / 1e6),
    percentOfACore: round((100 * (cpuSeconds(pid) - before.seconds)) / (minutes * 60)),
    anonymousMegabytes: round(anonymousMegabytes(pid)),
    // strace slows the processes down, so it runs last.
    syncsAMinute: await countSyncs(pid),
  };
}

/**
 * Returns the zeros at the end of the Raft log. One preallocation step lasts for hours, so its bytes count when the log
 * uses them. Otherwise the figure would depend on whether a step falls into the measurement.
 */
function unusedLogBytes(dataDirectory: string): number {
  const directory = join(dataDirectory, "member");
  const segments = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith(".log")) : [];
  if (segments.length === 0) return 0;
  const bytes = readFileSync(join(directory, segments.sort().at(-1)!));
  return bytes.length - 1 - bytes.findLastIndex((byte) => byte !== 0);
}

async function countSyncs(pid: number): Promise<number> {
  const pids = processTreeOf(pid).flatMap((each) => ["-p", String(each)]);
  const calls = "fsync,fdatasync,sync_file_range,syncfs,sync,msync";
  const { stderr } = await run(["timeout", "60", "strace", "-f", "-qq", "-e", `trace=${calls}`, ...pids]);
  return stderr.match(/sync\w*\(/g)?.length ?? 0;
}
