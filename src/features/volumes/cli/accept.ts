import { parseHostPathId } from "#api/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import { checkNodeName, openSession } from "#cli/connection/index.ts";
import { defineCommand, UsageError } from "#cli/index.ts";
import { backupSourceIdOf } from "#features/backup/cli/volume/rules.ts";
import { escapeControls } from "#lib/base/index.ts";

export const volumeAcceptCommand = defineCommand(
  "accept <path>",
  "accept that a path leads to another disk or directory",
  "Accept that [NODE:]/PATH, and the paths below it, now lead to another file system or directory. Waiting pods " +
    "start with the files that are there, even if there are none, and backups save those files. " +
    "If PATH is a symbolic link, trust its current target.",
)
  .connected()
  .examples("agent volume accept m1:/mnt/usb")
  .runs("non-destructive", async (io, argument, options) => {
    const { client, namespace } = await openSession(io, options);
    const target = parseHostPathId(backupSourceIdOf(argument, namespace, options));
    if (target === undefined) throw new UsageError(`${argument} is not a path; specify NODE:/PATH`);
    const { nodeName, path } = target;
    await checkNodeName(client, nodeName);
    const lines = await callKubelet({ world: io, client }, nodeName, kubeletRoutes.acceptPath, { path });
    if (lines.length === 0)
      throw new UsageError(`node ${nodeName} has no record of ${path}; "agent status" names the path to accept`);
    for (const line of lines) io.out(`${escapeControls(line)}\n`);
  });
