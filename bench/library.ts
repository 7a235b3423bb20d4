/**
 * Benchmarks `@kubun/cluster` on Node.js: startup time, the time to advance its clock, and leaks after 100 clusters
 * have stopped.
 *
 * ```
 * bun bench/library.ts [--clusters 100] [-o json]
 * ```
 */
import { resolve } from "node:path";
import { buildLibrary } from "#scripts/library/package.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureRuntime } from "#scripts/tools.ts";
import { printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

await buildLibrary("dist/library");
const node = [await ensureRuntime("node"), "--expose-gc", "bench/support/library-in-node.mjs"];
printResults(
  JSON.parse(await mustRun([...node, resolve("dist/library/node.js"), String(numberFlag("--clusters", 100))])),
);
