/** Disaster recovery under varied circumstances, because it tends to work only in the form that its author had in mind. */
import { describe, expect, test } from "bun:test";
import { isLongRun } from "../../support/long-run.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { skipReason } from "../harness.ts";
import { destroyAndRestore, readmeScenario, type DisasterScenario } from "./disaster.ts";

/**
 * libfaketime does not affect restic, which would reject the certificates of a node whose clock is a year off. So no run
 * combines `behind` or `ahead` with a repository that another node serves.
 */
const eachCircumstance: readonly DisasterScenario[] = [
  { name: "same", address: "same", servers: 3, target: "directory", clock: "was ahead" },
  { name: "new", address: "same", servers: 1, target: "nodes", clock: "behind" },
  { name: "new", address: "same", servers: 1, target: "s3", clock: "ahead" },
];
const eachPair: readonly DisasterScenario[] = [
  ...eachCircumstance,
  { name: "same", address: "new", servers: 1, target: "directory", clock: "ahead" },
  { name: "same", address: "new", servers: 3, target: "nodes", clock: "right" },
  { name: "same", address: "same", servers: 1, target: "s3", clock: "right" },
  { name: "new", address: "new", servers: 3, target: "s3", clock: "behind" },
];
const runs = isLongRun ? eachPair : eachCircumstance;

test("the long run covers every pair of parameter values", () => {
  const rows = [readmeScenario, ...eachPair].map((run) => Object.values({ ...run, clock: run.clock === "right" }));
  const count = (...columns: number[]) => new Set(rows.map((row) => columns.map((each) => row[each]).join())).size;
  for (let first = 0; first < rows[0]!.length; first++) {
    for (let second = 0; second < first; second++) expect(count(first, second)).toBe(count(first) * count(second));
  }
});

describe.skipIf(cannotRun(skipReason, noTool("faketime")))("after the loss of all machines", () => {
  test.each(runs.map((run) => [Object.entries(run).flat().join(" "), run] as const))(
    "the cluster is restored: %s",
    (_title, run) => destroyAndRestore(run),
  );
});
