/**
 * Compares a backup to a local directory with plain restic on the same files, and measures the agent's memory. The
 * first backup saves everything, and the second finds no changes; both read an idle volume. A third backup, to a new
 * directory, runs under write load and must copy the volume.
 *
 *     bun bench/backup.ts [--megabytes 2000] [--files 10000] [-o json]
 *
 * Needs root and restic. Uses the file system of the temporary directory.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { temporaryDirectory } from "#lib/base/io.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureInstalled, ensureTool } from "#scripts/tools.ts";
import { busyboxImage, importBusybox } from "#test/e2e/images.ts";
import { reexecInNetworkNamespace, printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";
import { timeMs } from "./support/timing.ts";
import {
  agentRunnerOf,
  extraMegabytesDuring,
  startNodes,
  statefulSetWith,
  waitForVolumePath,
} from "./support/volumes.ts";

await Promise.all([ensureTool("busybox"), ensureInstalled("restic", "restic")]);
await reexecInNetworkNamespace();

const files = numberFlag("--files", 10_000);
const fileBytes = Math.floor((numberFlag("--megabytes", 2000) * 1e6) / files);
process.env["RESTIC_PASSWORD"] = "benchmark";

using outside = temporaryDirectory("kubun-backup-");
using segment = new NetworkSegment(2);
await using stack = new AsyncDisposableStack();
const nodes = await startNodes(segment, stack);
const agent = agentRunnerOf(nodes[0]!);
await importBusybox(nodes[0]!);
const writer = "until [ -e /data/log ]; do sleep 1; done; while sleep 0.2; do date > /data/log; done";
await agent(["apply", "-f", "-"], statefulSetWith("db", { image: busyboxImage, command: ["sh", "-c", writer] }));
const volume = await waitForVolumePath(nodes, "data-db-0");
const owner = nodes.findIndex(({ dataDirectory }) => volume.startsWith(dataDirectory));

// Initialize the repositories while the volume is empty, so that no measurement includes that time.
const restic = (...words: string[]) =>
  mustRun(["restic", "-r", join(outside.path, "alone"), "--cache-dir", join(outside.path, "cache"), ...words]);
const backUp = (location: string) => agent(["backup", "create", "--to", location]);
const directory = `node:m${owner + 1}:${join(outside.path, "kubun")}`;
await restic("init");
for (const location of [directory, `${directory}-busy`, "nodes"]) await backUp(location);
for (let index = 0; index < files; index++) {
  mkdirSync(join(volume, String(index % 100)), { recursive: true });
  writeFileSync(join(volume, String(index % 100), String(index)), randomBytes(fileBytes));
}
await mustRun(["sync"]);

const resticFirstMs = await timeMs(() => restic("backup", volume));
const firstMs = await timeMs(() => backUp(directory));
const resticSecondMs = await timeMs(() => restic("backup", volume));
const secondMs = await timeMs(() => backUp(directory));
// From now on, the pod writes to this file.
writeFileSync(join(volume, "log"), "");
const busyFirstMs = await timeMs(() => backUp(`${directory}-busy`));
let toOtherNodeMs = 0;
const extraMegabytesOfOneNode = await extraMegabytesDuring(nodes, async () => {
  toOtherNodeMs = await timeMs(() => backUp("nodes"));
});
printResults({
  resticFirstMs,
  firstMs,
  firstRatio: firstMs / resticFirstMs,
  resticSecondMs,
  secondMs,
  busyFirstMs,
  busyFirstRatio: busyFirstMs / resticFirstMs,
  toOtherNodeMs,
  extraMegabytesOfOneNode,
});
