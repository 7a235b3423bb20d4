/** `npm run dev` in a copy of the sources, without privileges and without a build. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { appendFileSync, cpSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { type Browser, launchBrowser, type Page } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { skipReason } from "./harness.ts";
import { processes } from "./node-inspection.ts";

const waitMs = 300_000;

describe.skipIf(cannotRun(skipReason, noTool("chromium")))("npm run dev", () => {
  const cwd = testDirectory();
  const log = join(cwd, "dev.log");
  let dev: Bun.Subprocess;
  let browser: Browser;
  let page: Page;

  const prints = (pattern: RegExp) =>
    eventually(
      `the output matches ${pattern}`,
      async () => {
        const output = await Bun.file(log).text();
        expect(output).toMatch(pattern);
        return pattern.exec(output)![0];
      },
      waitMs,
    );

  beforeAll(async () => {
    const filter = (path: string) => !/\.(generated\.txt|test\.ts)$/.test(path);
    for (const path of ["src", "cmd", "scripts", "package.json", "tsconfig.json"])
      cpSync(path, join(cwd, path), { recursive: true, filter });
    symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
    const command = `exec setpriv --bounding-set=-all --inh-caps=-all bun scripts/dev.ts >${log} 2>&1`;
    dev = Bun.spawn(["sh", "-c", command], { cwd });
    browser = await launchBrowser(cachedTool("chromium")!);
    page = await browser.newPage();
    page.setDefaultTimeout(waitMs);
  });

  afterAll(async () => {
    await browser?.close();
    dev.kill();
    await dev.exited;
  });

  test("prints a link to the dashboard, and a command that works", async () => {
    const link = await prints(/http:\S+#code=\S+/);
    const command = await prints(/KUBECONFIG=\S+ npx bun \S+/);
    await mustRun(["sh", "-c", `${command.replace("npx ", "")} create namespace kept`], { cwd });
    await page.goto(link.replace("#", "objects/namespaces#"));
    await page.getByRole("link", { name: "kept" }).waitFor();
  });

  test("reloads the dashboard after a change, and leaves the node running", async () => {
    appendFileSync(join(cwd, "cmd/dashboard/main.tsx"), 'document.body.append("edited");');
    await page.getByText("edited").waitFor();
    expect(await Bun.file(log).text()).not.toContain("Restarting");
  });

  test("survives a syntax error, and then restarts the node and shows its objects again", async () => {
    const main = "cmd/agent/main.ts";
    writeFileSync(join(cwd, main), "(");
    await prints(/The node exited with code 1/);
    await page.getByRole("link", { name: "kept" }).waitFor({ state: "detached" });
    cpSync(main, join(cwd, main));
    await prints(/The node exited[^]*is ready/);
    await page.getByRole("link", { name: "kept" }).waitFor();
  });

  test("leaves no process behind after Ctrl-C", async () => {
    dev.kill("SIGINT");
    expect(await dev.exited).toBe(0);
    await eventually("no agent", async () => !processes().some(({ command }) => command.includes("cmd/agent/main.ts")));
  });
});
