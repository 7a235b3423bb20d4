/** Runs the load on three servers, and tracks each server's anonymous memory and disk usage. */
import { Database } from "bun:sqlite";
import { copyFileSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dataPaths } from "#app/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { mustRun, run } from "#scripts/run.ts";
import { agentPath, type Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { anonymousMegabytes } from "../support/agent.ts";
import { startRoutedNodes } from "../support/routed-cluster.ts";
import { writeWorkloadImage } from "../upstream/images.ts";
import { evaluateGrowth, type GrowthBudget } from "./growth.ts";
import { type LoadSize, startLoad } from "./load.ts";

const level = { megabytesPerHour: 5 };
/** The sizes and retention times are the defaults of `agent up`. */
const budgets = {
  memory: level,
  store: level,
  history: { megabytes: 1024, retentionDays: 7 },
  logArchive: { megabytes: 1024, retentionDays: 7 },
  metrics: { megabytes: 64, retentionDays: 7 },
  auditLog: { megabytes: 1100, retentionDays: 30 },
  otherFiles: { megabytesPerHour: 1 },
} satisfies Record<string, GrowthBudget>;

type Series = keyof typeof budgets;

/** Rows per node in the table of usage over time. */
const intervals = 12;

export async function measureThreeServers(size: LoadSize, minutes: number) {
  console.error("starting three servers");
  await using cluster = await startRoutedNodes({ servers: 3 });
  const { agent: leader, machine } = cluster.nodes[0]!;
  const image = join(leader.dataDirectory, "image.tar");
  await writeWorkloadImage(image);
  for (const { agent } of cluster.nodes)
    await mustRun([agentPath, "image", "load", image, "--data-dir", agent.dataDirectory]);
  const kubeconfig = `${leader.kubeconfig}.outside`;
  writeFileSync(kubeconfig, readFileSync(leader.kubeconfig, "utf8").replace("127.0.0.1", machine.address));
  using load = await startLoad({ kubeconfig, ingressAddress: machine.address }, size);

  const samplesPerInterval = Math.ceil((2 * minutes) / intervals);
  const count = intervals * samplesPerInterval;
  const samples = [];
  const overTime = [];
  const startMs = performance.now();
  for (let index = 1; index <= count; index++) {
    await Bun.sleep(Math.max(0, startMs + (index / count) * minutes * 60_000 - performance.now()));
    const minute = (performance.now() - startMs) / 60_000;
    for (const {
      agent,
      machine: { name },
    } of cluster.nodes) {
      const sample = { node: name, minute, ...(await megabytesOf(agent)) };
      samples.push(sample);
      if (index % samplesPerInterval !== 0) continue;
      overTime.push(sample);
      console.error(
        `minute ${minute.toFixed(1)} of ${minutes}: ${name} uses ${Math.round(sample.memory)} MB of memory`,
      );
    }
  }
  // The samples may explain a failure, so print them anyway.
  await load.verify().catch((error: unknown) => {
    console.error(error);
    process.exitCode = 1;
  });

  const growth = [...Map.groupBy(samples, ({ node }) => node)].flatMap(([node, own]) =>
    Object.entries(budgets).map(([series, budget]) => {
      const points = own.map((each) => ({ hours: each.minute / 60, megabytes: each[series as Series] }));
      return { node, series, ...evaluateGrowth(points, budget) };
    }),
  );
  return { overTime: overTime.toSorted((left, right) => left.node.localeCompare(right.node)), growth };
}

/** Excludes the logs of running containers. */
async function megabytesOf({ agent, dataDirectory, output }: Cluster): Promise<Record<Series, number>> {
  const exit = agent!.exitCode ?? agent!.signalCode;
  if (exit !== null) throw new Error(`an agent exited with ${exit}:\n${output}`);
  const paths = dataPaths(dataDirectory);
  // Ignore the exit code, because du fails if a file is deleted while it runs.
  const { stdout, stderr } = await run(["du", "-xk", "--max-depth=1", `--exclude=${paths.kubelet}/logs`, paths.root]);
  const sizes = new Map(stdout.split("\n").map((line) => [line.split("\t")[1], Number.parseInt(line) / 1024]));
  if (!sizes.has(paths.root)) throw new Error(`failed to measure ${paths.root}: ${stderr}`);
  const sizeOf = (path: string) => sizes.get(path) ?? 0;
  const directories = {
    store: sizeOf(paths.member),
    history: sizeOf(paths.history),
    logArchive: sizeOf(paths.logArchive),
    metrics: sizeOf(paths.metrics),
    auditLog: sizeOf(join(paths.auditLog, "..")),
  };
  const otherFiles = Object.values(directories).reduce((rest, each) => rest - each, sizeOf(paths.root));
  // A child process may exit between the listing and the measurement.
  const memory = await eventually("the agent's memory is readable", async () => anonymousMegabytes(agent!.pid));
  // A checkpoint may tear the copy.
  const history = await eventually("the history is readable", async () =>
    checkpointedMegabytes(join(paths.history, "history.db")),
  );
  return { memory, ...directories, history, otherFiles };
}

/**
 * Returns the size that a SQLite database will have after its next checkpoint. The history's write-ahead log takes
 * about two hours to reach its fixed size of 16 MB, which would count as growth. Reads a copy, because the agent holds an exclusive lock.
 */
function checkpointedMegabytes(path: string): number {
  using directory = temporaryDirectory("kubun-bench-");
  const copy = join(directory.path, "copy.db");
  for (const suffix of ["-wal", ""]) copyFileSync(path + suffix, copy + suffix);
  using database = new Database(copy);
  database.run("PRAGMA wal_checkpoint");
  return statSync(copy).size / 2 ** 20;
}
