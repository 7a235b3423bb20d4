/** Random histories of Raft (history.ts). `SEED=n` repeats one history, `SEEDS=n` runs more of them, from `FROM` on. */
import { expect, test } from "bun:test";
import { zeroEventCounts, RandomHistory } from "./history.ts";
import type { RaftEventCounts } from "./history.ts";
import { firstSeed } from "../support/seed.ts";

const { SEED, SEEDS, FROM } = process.env;
const first = Number(SEED ?? FROM ?? firstSeed);
const count = SEED === undefined ? Number(SEEDS ?? 150) : 1;
const leastPerHistory: Partial<RaftEventCounts> = {
  commits: 15,
  leaders: 2,
  crashes: 5,
  forgotten: 0.5,
  snapshots: 0.1,
  brokenSnapshots: 0.05,
  reads: 1,
  changes: 1,
  jointChanges: 0.2,
  transfers: 0.1,
  copies: 0.5,
};

test(`${count} random histories satisfy Raft safety, and all members converge`, () => {
  const total = zeroEventCounts();
  for (let seed = first; seed < first + count; seed++) {
    try {
      const history = new RandomHistory(seed);
      for (let step = 0; step < 8_000; step++) history.step();
      history.heal();
      for (const name of Object.keys(total) as (keyof RaftEventCounts)[]) total[name] += history.counts[name];
    } catch (cause) {
      throw new Error(`seed ${seed}: ${String(cause)}`, { cause });
    }
  }
  if (SEED !== undefined) return;
  // Check that the histories were eventful enough to be meaningful.
  const each = Object.fromEntries(Object.entries(total).map(([name, sum]) => [name, sum / count]));
  if (SEEDS !== undefined) console.log(each);
  // The default seeds reach these counts. Other seeds vary.
  const share = first === 1 ? 1 : 1 / 4;
  const tooRare = Object.entries(leastPerHistory).filter(([name, least]) => !(each[name]! > least * share));
  expect(tooRare.map(([name]) => `${name}: ${each[name]}`)).toEqual([]);
}, 3_600_000);
