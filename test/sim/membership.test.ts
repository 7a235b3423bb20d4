import { expect, test } from "bun:test";
import { simulateMembership } from "#lab/sim/index.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";

test("random membership changes preserve their guarantees, the quorum and all writes", () => {
  const events = new Set<string>();
  for (let seed = firstSeed + 1; seed <= firstSeed + (isLongRun ? 500 : 35); seed++) {
    try {
      for (const event of Object.keys(simulateMembership({ seed }).counts)) events.add(event);
    } catch (cause) {
      throw new Error(`replay with "npm run sim -- --membership --seed ${seed}"`, { cause });
    }
  }
  expect(events).toContain("replacement");
  expect(events).toContain("damage without a quorum");
  for (const verb of ["promote", "demote", "remove"])
    for (const outcome of ["succeeded", "refused", "unfinished"]) expect(events).toContain(`${verb} ${outcome}`);
});
