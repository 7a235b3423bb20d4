/** Leader task that advances an upgrade according to plan.ts. */
import { sleep, type World } from "#lib/base/index.ts";
import { type LeaderKey, txnAsLeader } from "#store/mvcc/index.ts";
import { type UpgradeNodeSources, observeNodes } from "./nodes.ts";
import { UpgradePlanner, withRestart } from "./plan.ts";
import { isUpgradeInProgress, readUpgrade, replaceUpgrade } from "./records.ts";

export interface RolloutOptions extends UpgradeNodeSources {
  readonly world: Pick<World, "clock" | "log">;
  readonly leaderKey: LeaderKey;
}

const pauseMsMin = 200;

/** Runs until no upgrade is in progress or `signal` aborts. */
export async function rollOutUpgrade(options: RolloutOptions, signal: AbortSignal): Promise<void> {
  const { world, storage, leaderKey } = options;
  const planner = new UpgradePlanner();
  let pauseMs = pauseMsMin;
  for (; !signal.aborted; await sleep(world.clock, pauseMs)) {
    try {
      const stored = await readUpgrade(storage);
      const { upgrade } = stored;
      if (!isUpgradeInProgress(upgrade)) return;
      const nodes = await observeNodes(options, upgrade);
      // Each round lists all Nodes.
      pauseMs = Math.max(pauseMsMin, nodes.length);
      const next = withRestart(upgrade, planner.next(upgrade, nodes, world.clock.monotonicMs()), world.clock.now());
      if (signal.aborted || JSON.stringify(next) === JSON.stringify(upgrade)) continue;
      await txnAsLeader(storage, replaceUpgrade(stored, next), leaderKey);
      world.log.info(`upgrade: ${next.message}`, { phase: next.phase });
    } catch (error) {
      if (!signal.aborted) world.log.warn("failed to advance the upgrade, retrying", { error });
    }
  }
}
