/**
 * All code except the files with I/O must run unchanged on Bun, Deno and Node. `cluster.ts` starts a Deployment on
 * each.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { ensureDeno } from "#scripts/tools.ts";
import { testDirectory } from "../support/test-directory.ts";

const cluster = join(import.meta.dir, "cluster.ts");
const pod = { node: "node-1", phase: "Running" };
const directory = testDirectory();

async function run(command: readonly string[]): Promise<unknown> {
  const child = Bun.spawn([...command], { stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  return stdout === "" ? stderr : JSON.parse(stdout);
}

test("the portable code runs on Bun", async () => {
  expect(await run([process.execPath, cluster])).toEqual([pod, pod, pod]);
});

test("the portable code runs on Deno from source", async () => {
  const deno = await ensureDeno();
  const options = ["--allow-all", "--no-check", "--unstable-raw-imports"];
  expect(await run([deno, "run", ...options, cluster])).toEqual([pod, pod, pod]);
});

test("the portable code runs on Node.js as a bundle, because Node.js cannot import text files", async () => {
  const built = await Bun.build({
    entrypoints: [cluster],
    target: "node",
    format: "esm",
    outdir: directory,
    naming: "cluster.mjs",
  });
  expect(built.success).toBe(true);
  expect(await run(["node", join(directory, "cluster.mjs")])).toEqual([pod, pod, pod]);
});
