import { expect, test } from "bun:test";
import type { MaintenanceReport } from "#lab/chaos/index.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, run, skipReason } from "./harness.ts";

test.skipIf(cannotRun(skipReason))("random maintenance commands preserve their guarantees", async () => {
  const [steps, nodes] = isLongRun ? [30, 5] : [8, 3];
  const flags = [`--steps=${steps}`, `--nodes=${nodes}`, `--seed=${firstSeed + 1}`];
  const { stdout, stderr } = await run([agentPath, "chaos", "maintenance", ...flags, "-o", "json"], {
    timeoutMs: 880_000,
  });
  if (stdout === "") throw new Error(stderr);
  const report = JSON.parse(stdout) as MaintenanceReport;
  expect(report.violations, stderr).toEqual([]);
  expect(report.steps).toHaveLength(steps);
  expect(report.acknowledgedWrites).toBeGreaterThan(steps);
});
