/**
 * Measures how long a pod is interrupted by a snapshot and by a move of its local volume, and how much extra memory a
 * node uses during a move. The volume has many small files and one large file, which the pod keeps writing to.
 *
 * ```
 * bun bench/volumes.ts [--megabytes 2000] [--files 10000] [--rounds 3] [-o json]
 * ```
 *
 * Needs root. Uses the file system of the temporary directory.
 */
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { randomFillSync } from "node:crypto";
import { join } from "node:path";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { ensureTool } from "#scripts/tools.ts";
import { busyboxImage, importBusybox } from "#test/e2e/images.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace, printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";
import { timeMs } from "./support/timing.ts";
import {
  agentRunnerOf,
  extraMegabytesDuring,
  readFreezeDurationsMs,
  startNodes,
  statefulSetWith,
  takeSnapshot,
  waitForVolumePath,
} from "./support/volumes.ts";

await ensureTool("busybox");
await reexecInNetworkNamespace();

const megabytes = numberFlag("--megabytes", 2000);
const files = numberFlag("--files", 10_000);
const rounds = numberFlag("--rounds", 3);
const smallBytes = 100_000;
const tableBlocks = Math.floor((megabytes * 1e6 - files * smallBytes) / 8192);

/** About twenty times per second, the pod modifies a table block and a small file, and logs a timestamp. */
const writing = `trap "exit 0" TERM
until [ -e /data/ready ]; do sleep 0.1; done
while :; do
  dd if=/dev/urandom of=/data/table bs=8k count=1 seek=$(((RANDOM * 32768 + RANDOM) % ${tableBlocks})) conv=notrunc 2>/dev/null
  echo changed >> /data/small/$((RANDOM % 100))/$((RANDOM % ${Math.ceil(files / 100)}))
  read -r seconds rest < /proc/uptime; echo $seconds >> /data/times
  sleep 0.05
done`;

using segment = new NetworkSegment(2);
await using stack = new AsyncDisposableStack();
const nodes = await startNodes(segment, stack);
const server = nodes[0]!;
const agent = agentRunnerOf(server);
await importBusybox(server);
await agent(["apply", "-f", "-"], statefulSetWith("db", { image: busyboxImage, command: ["sh", "-c", writing] }));
const currentPath = () => waitForVolumePath(nodes, "data-db-0");
fill(await currentPath());

const snapshotMs: number[] = [];
for (let round = 0; round < rounds; round++) {
  await writesGoOn();
  snapshotMs.push(await timeMs(() => takeSnapshot(server, "data-db-0", `round-${round}`)));
  await agent(["delete", "volumesnapshot", `round-${round}`]);
}
const freezeMs = await readFreezeDurationsMs(server);

const moveMs: number[] = [];
const interruptionMs: number[] = [];
const moveExtraMegabytesOfOneNode = await extraMegabytesDuring(nodes, async () => {
  for (let round = 0; round < rounds; round++) {
    const before = (await writesGoOn()).length;
    moveMs.push(await timeMs(() => agent(["volume", "move", "data-db-0"])));
    const times = (await writesGoOn()).slice(before - 1);
    interruptionMs.push(1000 * Math.max(...times.slice(1).map((time, index) => time - times[index]!)));
  }
});

printResults({
  snapshotMaxMs: Math.max(...snapshotMs),
  freezeMaxMs: Math.max(...freezeMs),
  moveMaxMs: Math.max(...moveMs),
  moveInterruptionMaxMs: Math.max(...interruptionMs),
  moveExtraMegabytesOfOneNode,
});

function fill(path: string): void {
  const bytes = randomFillSync(Buffer.alloc(8 * 1024 * 1024));
  for (let index = 0; index < files; index++) {
    const directory = join(path, "small", String(index % 100));
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, String(Math.floor(index / 100))), bytes.subarray(index, index + smallBytes));
  }
  const table = openSync(join(path, "table"), "w");
  for (let left = tableBlocks * 8192; left > 0;) left -= writeSync(table, bytes, 0, Math.min(left, bytes.length));
  closeSync(table);
  for (const name of ["times", "ready"]) writeFileSync(join(path, name), "");
}

/** Waits until the pod logs a new timestamp, and returns all timestamps in seconds. */
async function writesGoOn(): Promise<readonly number[]> {
  const path = join(await currentPath(), "times");
  const read = () => readFileSync(path, "utf8").split("\n").filter(Boolean).map(Number);
  const { length } = read();
  await eventually("the pod writes", async () => read().length > length, 120_000);
  return read();
}
