/** Holds a converted worker back until its servers are converted too. See `src/app/conversion/workers.ts`. */
import { isReason } from "#api/index.ts";
import { sleep } from "#lib/base/index.ts";
import { nodeClient } from "../common/node.ts";
import { completedOneShot, defineHostComponent } from "../components/component.ts";
import { readConversionState } from "../conversion/state.ts";
import { hasConvertedServers } from "../conversion/workers.ts";

const retryMs = 500;
const requestMsMax = 5_000;

export const convertedServers = defineHostComponent({
  name: "converted-servers",
  runsIn: "agent",
  needs: { client: nodeClient },
  async start({ world, paths, client }, { signal, waitsFor }) {
    if (readConversionState(paths) === undefined) return completedOneShot;
    waitsFor("the servers to run the new binary", "Upgrade a majority of the servers, and stop the others.");
    // The components that follow report a node that was removed.
    const ask = () =>
      hasConvertedServers(client, AbortSignal.timeout(requestMsMax)).catch((error: unknown) =>
        isReason(error, "Unauthorized"),
      );
    while (!signal.aborted && !(await ask())) await sleep(world.clock, retryMs);
    return completedOneShot;
  },
});
