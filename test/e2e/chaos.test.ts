/** A short chaos run on the binary. For a longer one, use `npm run chaos -- --for 10m`. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import type { ChaosReport } from "#lab/chaos/index.ts";
import { noLongRun } from "../support/long-run.ts";
import { agentPath, skipReason, run } from "./harness.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";
import { firstSeed } from "../support/seed.ts";

const seconds = Number(process.env["CHAOS_SECONDS"] ?? 25);
const seed = Number(process.env["CHAOS_SEED"] ?? firstSeed + 1);
/** The seed is fixed. With some seeds, a single 40 s stop fills the whole run, so that it tests nothing. */
const partsSeed = process.env["CHAOS_SEED"] ?? "2";

const shortFaults = [
  "kill",
  "pause",
  "damage a log",
  "isolate",
  "deafen",
  "silence",
  "rolling restart",
  "lose a disk",
  "fill a disk",
];

async function chaosRun(faults: readonly string[], flags: readonly string[]): Promise<ChaosReport> {
  const command = [agentPath, "chaos", "run", ...faults.flatMap((name) => ["--only", name]), ...flags, "-o", "json"];
  const { code, stdout, stderr } = await run(command, { timeoutMs: 400_000 });
  if (stdout === "") throw new Error(stderr);
  const report = JSON.parse(stdout) as ChaosReport;
  expect({ code, violations: report.violations }).toEqual({ code: 0, violations: [] });

  const byFault = report.faults.reduce((sum, { failedRequests }) => sum + failedRequests, report.failedBeforeFaults);
  expect(Object.values(report.requests).reduce((sum, { failed }) => sum + failed, 0)).toBe(byFault);
  return report;
}

describe.skipIf(cannotRun(skipReason))("chaos", () => {
  const soakTest = test.skipIf(cannotRun(noLongRun));
  const directory = testDirectory();
  const history = join(directory, "run.history");

  test(`three agents for ${seconds} s, seed ${seed}: no invariant is violated`, async () => {
    const report = await chaosRun(shortFaults, ["--for", `${seconds}s`, "--seed", `${seed}`, "--history", history]);
    expect(report.store.acknowledgedWrites).toBeGreaterThan(100);
    expect(report.api.acknowledged).toBeGreaterThan(20);
    expect(report.faults.length).toBeGreaterThan(1);
  });

  soakTest("host faults break the application, and agent status reports them", async () => {
    const { faults, requests } = await chaosRun(["refuse pods", "power loss"], ["--for", "1s", "--seed", `${seed}`]);
    const seen = {
      node: expect.stringMatching(/^m\d$/),
      reported: expect.objectContaining({ problem: expect.any(String) }),
    };
    expect(faults.toSorted((a, b) => a.name.localeCompare(b.name))).toMatchObject([
      { name: "power loss", ...seen },
      { name: "refuse pods", ...seen },
    ]);
    expect(faults.find(({ name }) => name === "refuse pods")!.brokenMs).toBeGreaterThan(30_000);
    expect(Object.keys(requests)).toEqual(["DNS", "Service", "volume", "Ingress", "node port"]);
    for (const { sent, failed } of Object.values(requests)) expect(sent).toBeGreaterThan(failed);
  });

  test("the Ingress recovers when another process releases its port", async () => {
    const { faults, requests } = await chaosRun(["take port 80"], ["--for", "1s", "--seed", `${seed}`]);
    expect(faults[0]).toMatchObject({ name: "take port 80" });
    expect(requests["Ingress"]!.failed).toBeGreaterThan(0);
  });

  test("the saved history can be checked again", async () => {
    const checked = await run([agentPath, "chaos", "check", history]);
    expect([checked.code, checked.stdout]).toEqual([0, expect.stringContaining("all checks passed")]);
  });

  soakTest("a failing component does not affect the clients of other components", async () => {
    const command = [agentPath, "chaos", "components", "--for", `${seconds}s`, "--every", "5s", "--seed", partsSeed];
    const { code, stdout, stderr } = await run([...command, "-o", "json"], { timeoutMs: 400_000 });
    if (stdout === "") throw new Error(stderr);
    expect({ code, violations: JSON.parse(stdout).violations }).toEqual({ code: 0, violations: [] });
  });
});
