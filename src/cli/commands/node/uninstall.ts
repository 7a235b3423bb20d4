import { loadUninstallModule, type NodeComposition } from "#app/index.ts";
import { UsageError } from "../../errors.ts";
import type { Plan } from "../../program/plan.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { describeReset } from "./reset.ts";
import { describeKeptData, describeUntouchedPaths, measureUserData } from "./user-data.ts";

const syntax = defineCommand(
  "uninstall",
  "remove the service, the node and this binary",
  "Stop the service and all containers, and remove the node, the settings, the service, the binary and its kubun " +
    "symlink. Volumes and backups are kept and listed. The command asks for confirmation.",
)
  .option("--keep-data", "keep the whole data directory and the settings")
  .option("--delete-volumes", "also delete this node's volumes, volume snapshots and backups")
  .option("--force", "uninstall even if the node has not left its cluster")
  .examples("sudo agent uninstall", "sudo agent leave --yes && sudo agent uninstall --yes")
  .needsLinux();

type Options = OptionsOf<typeof syntax>;

export const uninstallCommand = (composition: NodeComposition): CommandDefinition =>
  syntax.plans((io, ...input) => planUninstall(io, composition, ...input));

async function planUninstall(io: Io, { cleanup }: NodeComposition, options: Options): Promise<Plan> {
  const { keepData = false, deleteVolumes = false, force } = options;
  const installer = await loadUninstallModule();
  const installed = await installer.findInstalledNode();
  const { binary, dataDirectory, membership } = installed;
  if (membership && !force) {
    throw new UsageError(
      `this node is in a cluster with ${membership.others.join(", ")}; run "agent leave" first, which moves its pods ` +
        "and its vote (on the workers, if this is the only server), or pass --force",
    );
  }
  return {
    interaction: "confirm",
    async describe() {
      const { text, data } = await describeReset(io, { dataDirectory, hasNode: true }, options);
      return { text: `${text}The service and ${binary} will be removed.\n`, data: { ...data, binary } };
    },
    async apply(print) {
      const { hadNode, left } = await withProgress(io, "uninstalling", ({ update }) =>
        installer.uninstall(installed, {
          keepData,
          deleteVolumes,
          cleanup,
          onStep: (step) => update(`removing the ${step}`),
        }),
      );
      io.out(`The service, its containers and ${binary} are gone. `);
      if (keepData) io.out(`Settings and ${dataDirectory} were kept.\n`);
      else if (hadNode) io.out("The node's state was removed too.\n");
      else io.out(`${dataDirectory} held no node. If its disk is not mounted, the state of the node is still there.\n`);

      const kept = keepData ? [] : await measureUserData(io, dataDirectory);
      const remedy = 'To delete one of them, pass its path to "rm -r".';
      print({
        text: describeKeptData(kept, dataDirectory, remedy) + describeUntouchedPaths(left),
        data: { dataDirectory, binary, hadNode, kept, untouched: left },
      });
      if (membership)
        io.out(
          `If the cluster still exists, run this on one of its servers: agent member remove ${membership.nodeName}\n`,
        );
    },
  };
}
