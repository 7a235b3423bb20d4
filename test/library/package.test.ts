/** Tests the built package in a project without any other kubun code. Each process must exit on its own. */
import { beforeAll, expect, test } from "bun:test";
import { cpSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { buildLibrary } from "#scripts/library/package.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureDeno, ensureTool } from "#scripts/tools.ts";
import { launchBrowser } from "../support/browser.ts";
import { testDirectory } from "../support/test-directory.ts";

const cwd = testDirectory();
const timeoutMs = 300_000;
const outcome = {
  errors: [],
  phases: ["Running", "Running", "Running"],
  log: "ready\n",
  throughIngress: "APIVersions",
  unknownHost: 404,
  hasChangedBigInt: false,
};

beforeAll(async () => {
  await buildLibrary(join(cwd, "node_modules/@kubun/cluster"));
  symlinkSync(resolve("node_modules/@kubernetes"), join(cwd, "node_modules/@kubernetes"));
  for (const directory of ["test/library/consumer", "examples/operator"]) cpSync(directory, cwd, { recursive: true });
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ type: "module", dependencies: { "@kubun/cluster": "*" } }));
}, timeoutMs);

test.each([
  ["Node.js", async () => ["node"]],
  ["Bun", async () => [process.execPath]],
  ["Deno", async () => [await ensureDeno(), "run", "--allow-all"]],
])(
  "%s runs a cluster, and serves kubectl",
  async (_, runtime) => {
    const output = await mustRun([...(await runtime()), "main.mjs", resolve(await ensureTool("kubectl"))], { cwd });
    expect(JSON.parse(output)).toEqual({
      ...outcome,
      exec: "you said hello",
      outsider: expect.stringContaining("logged in"),
      isFileLeft: false,
    });
  },
  timeoutMs,
);

test(
  "Chromium runs a cluster without network requests",
  async () => {
    const requested: string[] = [];
    await using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      routes: { "/": new Response('<link rel="icon" href="data:,">', { headers: { "content-type": "text/html" } }) },
      fetch: ({ url }) => new Response(Bun.file(join(cwd, new URL(url).pathname))),
    });
    await using browser = await launchBrowser(await ensureTool("chromium"));
    const page = await browser.newPage();
    await page.goto(server.url.href);
    page.on("request", (request) => requested.push(request.url().split("/").at(-1)!));
    const script = `import("/scenario.mjs").then(async ({ run }) => run(await import("/node_modules/@kubun/cluster/browser.js")))`;
    expect(await page.evaluate<object>(script)).toEqual(outcome);
    expect(requested).toEqual(["scenario.mjs", "browser.js", "globals.browser.js"]);
  },
  timeoutMs,
);

test(
  "Node.js garbage-collects stopped clusters",
  async () => {
    const script = [
      resolve("test/library/library-in-node.mjs"),
      join(cwd, "node_modules/@kubun/cluster/node.js"),
      "10",
    ];
    const results = JSON.parse(await mustRun(["node", "--expose-gc", ...script]));
    // Each leaked cluster would retain 6 MB.
    expect(results.heapGrowthMegabytes).toBeLessThan(20);
  },
  timeoutMs,
);

test(
  "the example operator's tests pass",
  async () => {
    expect(await mustRun(["node", "--test", "--test-reporter=tap"], { cwd })).toContain("# pass 1");
  },
  timeoutMs,
);

test(
  "TypeScript resolves the package's types",
  async () => {
    const code = `import { resources, startCluster } from "@kubun/cluster";
    await using cluster = await startCluster({ images: { a: ({ sleep }) => sleep("1s") } });
    (await cluster.client.list(resources.pods)).items[0].spec?.nodeNam;`;
    writeFileSync(join(cwd, "typed.ts"), code);
    const tsc = [
      process.execPath,
      resolve("node_modules/typescript/bin/tsc"),
      "--strict",
      "--noEmit",
      "--module",
      "nodenext",
      "typed.ts",
    ];
    const errors = await Bun.spawn(tsc, { cwd }).stdout.text();
    expect(errors.trim().split("\n")).toEqual([expect.stringContaining("Did you mean 'nodeName'?")]);
  },
  timeoutMs,
);
