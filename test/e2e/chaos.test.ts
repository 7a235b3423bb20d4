/** A short chaos run on the binary; longer ones: `npm run chaos -- --for 10m`. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { agentPath, obstacle, run } from "./harness.ts";
import { testFolder } from "../support/test-folder.ts";
import { cannotRun } from "../support/skip.ts";
import { firstSeed } from "../support/seed.ts";

const seconds = Number(process.env["CHAOS_SECONDS"] ?? 25);
const seed = Number(process.env["CHAOS_SEED"] ?? firstSeed + 1);
/** This seed is fixed. With some others, one stop of 40 s fills the short run, which then proves nothing about that part. */
const partsSeed = process.env["CHAOS_SEED"] ?? "2";

describe.skipIf(cannotRun(obstacle))("chaos", () => {
  const folder = testFolder();
  const history = join(folder, "run.history");

  test(`three agents for ${seconds} s, seed ${seed}: no rule is broken`, async () => {
    const command = [agentPath, "chaos", "run", "--for", `${seconds}s`, "--seed", `${seed}`, "--history", history];
    const { code, stdout, stderr } = await run([...command, "-o", "json"], { timeoutMs: 400_000 });
    if (stdout === "") throw new Error(stderr);
    const report = JSON.parse(stdout);
    expect({ code, violations: report.violations }).toEqual({ code: 0, violations: [] });
    expect(report.store.acknowledgedWrites).toBeGreaterThan(100);
    expect(report.api.acknowledged).toBeGreaterThan(20);
    expect(Object.keys(report.faults).length).toBeGreaterThan(1);
  }, 420_000);

  test("the saved history can be checked again", async () => {
    const checked = await run([agentPath, "chaos", "check", history]);
    expect([checked.code, checked.stdout]).toEqual([0, expect.stringContaining("all checks passed")]);
  });

  test("parts of a node fail, and clients of the others notice nothing", async () => {
    const command = [agentPath, "chaos", "parts", "--for", `${seconds}s`, "--every", "5s", "--seed", partsSeed];
    const { code, stdout, stderr } = await run([...command, "-o", "json"], { timeoutMs: 400_000 });
    if (stdout === "") throw new Error(stderr);
    expect({ code, violations: JSON.parse(stdout).violations }).toEqual({ code: 0, violations: [] });
  }, 420_000);
});
