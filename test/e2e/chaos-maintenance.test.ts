import { expect, test } from "bun:test";
import type { MaintenanceReport } from "#lab/chaos/index.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, run, skipReason } from "./harness.ts";

async function runMaintenance(...flags: string[]): Promise<MaintenanceReport> {
  const { stdout, stderr } = await run([agentPath, "chaos", "maintenance", ...flags, "-o", "json"], {
    timeoutMs: 880_000,
  });
  if (stdout === "") throw new Error(stderr);
  const report = JSON.parse(stdout) as MaintenanceReport;
  expect(report.violations, stderr).toEqual([]);
  return report;
}

test.skipIf(cannotRun(skipReason))("random maintenance commands preserve their guarantees", async () => {
  const [steps, nodes] = isLongRun ? [30, 5] : [8, 3];
  const report = await runMaintenance(`--steps=${steps}`, `--nodes=${nodes}`, `--seed=${firstSeed + 1}`);
  expect(report.steps).toHaveLength(steps);
  expect(report.acknowledgedWrites).toBeGreaterThan(steps);
});

test.skipIf(cannotRun(skipReason))(
  "a kubeconfig from before the cluster grew is replaced as status advises",
  async () => {
    // This seed adds a user to a single node, and then joins two more.
    const { remedies } = await runMaintenance("--only=add-user", "--only=join", "--nodes=3", "--steps=4", "--seed=8");
    expect(remedies).toContain("KubeconfigWithoutFailover");
  },
);
