import { loadStopModule, startCommandOf } from "#app/index.ts";
import { findDataDirectory } from "../../connection/local-node.ts";
import { dataDirFlag, defineCommand } from "../../program/syntax.ts";
import { withProgress } from "../../terminal/progress.ts";

export const stopCommand = defineCommand(
  "stop",
  "stop this node together with its pods",
  "Stop this machine's node as a shutdown does: withdraw it from Services, move the pods that can run elsewhere, and " +
    "stop all pods gracefully. The command succeeds only when no process or mount of the node is left. It also works " +
    "when the agent is not running, and keeps all data.",
)
  .with(dataDirFlag)
  .examples("sudo agent stop")
  .needsLinux()
  .runs("non-destructive", async (io, options) => {
    const { stopNode } = await loadStopModule();
    const dataDirectory = findDataDirectory(options);
    const nodeName = await withProgress(io, "stopping", ({ update }) => stopNode(dataDirectory, update));
    io.out(`Node ${nodeName} and its pods have stopped. To start it again, run "${startCommandOf(dataDirectory)}".\n`);
    return 0;
  });
