/** Random simulations. `SEEDS=n` runs more, from `FROM` on. `npm run sim` runs them from the command line. */
import { expect, test } from "bun:test";
import { runSimulations, simulate } from "#lab/sim/index.ts";
import { systemClock } from "#lib/base/io.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";

const { SEEDS, FROM } = process.env;
const seeds = Number(SEEDS ?? (isLongRun ? 500 : 30));

test("a simulation is deterministic for a given seed", () => {
  const runs = [1, 2].map(() => {
    const lines: string[] = [];
    const trace = (atMs: number, text: string): void => void lines.push(`${atMs} ${text}`);
    const report = simulate({ seed: 1, seconds: 10, trace, traceMessages: true });
    return { report, lines };
  });
  expect(runs[0]!.lines.length).toBeGreaterThan(500);
  expect(runs[1]).toEqual(runs[0]);
});

test(`${seeds} random runs with faults violate no invariant`, async () => {
  let output = "";
  const isGood = await runSimulations(
    { from: Number(FROM ?? firstSeed), seeds, seconds: 6 },
    {
      simulate,
      self: [process.execPath, "scripts/sim.ts"],
      command: "npm run sim --",
      clock: systemClock,
      commit: "this commit",
      out: (text) => (output += text),
      signal: new AbortController().signal,
    },
  );
  expect(output).not.toContain("FAILS");
  expect(isGood).toBe(true);
  // Check that the runs were eventful enough to be meaningful.
  const count = (name: string): number => Number(new RegExp(`^ +${name} +(\\d+)$`, "m").exec(output)?.[1] ?? 0);
  const leastPerSeed = {
    writes: 50,
    reads: 20,
    revisions: 50,
    told: 50,
    terms: 1.5,
    sent: 500,
    lost: 10,
    doubled: 10,
    blocked: 1,
    unknown: 0.5,
    leases: 0.5,
    streams: 0.05,
    crash: 0.3,
    pause: 0.05,
    partition: 0.05,
    damage: 0.02,
    membership: 0.05,
    transfer: 0.05,
    "full disk": 0.05,
    "clock jump": 0.1,
    "ends: fatal": 0.02,
    "at snapshotReceived": 0.05,
    "at afterInstall": 0.05,
  };
  // The default seeds reach these counts. Other seeds vary, and can miss a rare event by chance.
  const leastOf = (perSeed: number): number => {
    if (firstSeed === 1) return Math.floor(perSeed * seeds);
    return perSeed < 0.3 ? 0 : (perSeed * seeds) / 4;
  };
  const tooFew = Object.entries(leastPerSeed).filter(([name, least]) => count(name) < leastOf(least));
  expect(tooFew.map(([name, least]) => `${name}: ${count(name)} of ${leastOf(least)}`)).toEqual([]);
});

test("a simulation continues while its clients are blocked on a hung disk", () => {
  expect(simulate({ seed: 109_815_446, seconds: 6 }).counts["writes"]).toBeGreaterThanOrEqual(3);
});

test("a simulation without client responses fails as vacuous", () => {
  const run = (): unknown =>
    simulate({ seed: 1, seconds: 1, adjust: (profile) => ({ ...profile, clients: 0, leaseholders: 0 }) });
  expect(run).toThrow("vacuous");
});
