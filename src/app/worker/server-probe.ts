/** The probe that decides whether a worker enters offline mode. */
import { objectPath, resourceReferences } from "#api/client/index.ts";
import { ApiError } from "#api/index.ts";
import { nodeClient } from "../common/node.ts";
import { offlineMode } from "../common/offline-mode.host.ts";
import { defineComponent, completedOneShot } from "../components/component.ts";
import { convertedHeaders } from "../conversion/workers.ts";

const answerWithinMs = 15_000;

/** Reads the worker's own Node, which requires a server with a quorum. */
export const serverProbe = defineComponent({
  name: "server-probe",
  runsIn: "agent",
  needs: { offlineMode, client: nodeClient },
  start({ config, offlineMode, client }) {
    const path = objectPath(resourceReferences.nodes, { name: config.nodeName });
    offlineMode.use(async () => {
      try {
        await (
          await client.raw(path, { headers: convertedHeaders, signal: AbortSignal.timeout(answerWithinMs) })
        ).bytes();
        return "connected";
      } catch (error) {
        if (!(error instanceof ApiError) || error.code >= 500) return undefined;
        return error.code === 401 ? "refused" : "connected";
      }
    });
    return completedOneShot;
  },
});
