/** Deletes the files from before a conversion once the node is healthy. See `src/app/conversion`. */
import { existsSync } from "node:fs";
import { resourceReferences } from "#api/client/index.ts";
import { isNodeReady } from "#api/index.ts";
import { repeat } from "#lib/base/index.ts";
import { removeDurablySync } from "#lib/base/io.ts";
import { removeTreeDurablySync } from "#lib/linux/io.ts";
import { completedOneShot, defineHostComponent, startedWithCleanup } from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { hasKubelet } from "../config/features.ts";
import { conversionPathsOf } from "../conversion/state.ts";
import { nodeClient } from "./node.ts";
import { subprocesses } from "./subprocesses.host.ts";

const roundMs = 1_000;
/** As long as an upgrade's probation by default. */
const healthyRoundsMin = 10;

export const conversionCleanup = defineHostComponent({
  name: "conversion-cleanup",
  runsIn: "agent",
  needs: { runner: ownRunner, subprocesses, client: nodeClient },
  start({ world, config, paths, runner, subprocesses, client }) {
    if (!existsSync(paths.conversion)) return completedOneShot;
    const isHealthy = async (): Promise<boolean> =>
      (await subprocesses.componentsWith(runner)).every(({ state }) => state !== "starting" && state !== "backOff") &&
      (!hasKubelet(config) || isNodeReady(await client.get(resourceReferences.nodes, { name: config.nodeName })));
    let healthyRounds = 0;
    const cancel = repeat(world.clock, roundMs, async () => {
      try {
        healthyRounds = (await isHealthy()) ? healthyRounds + 1 : 0;
        if (healthyRounds < healthyRoundsMin) return;
        removeDurablySync(conversionPathsOf(paths.conversion).state);
        removeTreeDurablySync(paths.conversion);
        world.log.info("deleted the files from before the conversion");
        cancel();
      } catch (error) {
        healthyRounds = 0;
        world.log.debug("failed to finish the conversion, retrying", { error });
      }
    });
    return startedWithCleanup(cancel);
  },
});
