/**
 * Measures the memory, CPU time and disk writes of a node that runs applications and operators (in-use/load.ts). kubun
 * and upstream Kubernetes run at the same time. Needs root, perf, mkfs.ext4, and what upstream.ts needs.
 *
 *     bun bench/in-use.ts [--minutes 20] [--only kubun|upstream] [--quick] [-o json]
 *     bun bench/in-use.ts --three-servers [--minutes 120] [--quick] [-o json]
 *
 * `--three-servers` runs only kubun, and compares the growth of its memory and disk usage with their budgets. `--quick`
 * uses a tiny load, to test the benchmark itself.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensureInstalled, ensureTool } from "#scripts/tools.ts";
import { fullLoad, quickLoad } from "./in-use/load.ts";
import { measureThreeServers } from "./in-use/three-servers.ts";
import type { InUseResults, InUseRun } from "./in-use/turn-main.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { numberFlag, selectedNames } from "./support/flags.ts";
import { printTables } from "./support/tables.ts";
import { ensureUpstream } from "./upstream/binaries.ts";
import { runIsolated } from "./upstream/isolation.ts";

const isQuick = process.argv.includes("--quick");
const size = isQuick ? quickLoad : fullLoad;
const hasThreeServers = process.argv.includes("--three-servers");
const minutes = numberFlag("--minutes", isQuick ? 0.5 : hasThreeServers ? 120 : 20);
if (!(minutes > 0)) throw new Error("--minutes must be a positive number");

await ensureTool("busybox");
if (hasThreeServers) await reexecInNetworkNamespace();
printTables(await (hasThreeServers ? measureThreeServers(size, minutes) : compareWithUpstream()));

async function compareWithUpstream() {
  const systems = selectedNames(["kubun", "upstream"]);
  await ensureInstalled("perf", "linux-perf");
  if (systems.includes("upstream")) await ensureUpstream();
  const directory = mkdtempSync(join(tmpdir(), "kubun-bench-in-use-"));
  const allReadyFiles = systems.map((system) => join(directory, system));
  const turns = systems.map(async (system) => {
    const run: InUseRun = { system, size, minutes, readyFile: join(directory, system), allReadyFiles };
    try {
      return { system, ...(await runIsolated<InUseResults>(join(import.meta.dir, "in-use/turn-main.ts"), run)) };
    } finally {
      // Do not leave the other system waiting after a failure.
      writeFileSync(run.readyFile, "");
    }
  });
  await Promise.allSettled(turns);
  rmSync(directory, { recursive: true });
  const results = await Promise.all(turns);
  return {
    systems: results.map(({ system, totals }) => ({ system, ...totals })),
    files: results.flatMap(({ system, files }) => files.map((file) => ({ system, ...file }))),
  };
}
