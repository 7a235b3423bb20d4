import type { NodeComposition } from "#app/index.ts";
import { missingNodeFlags } from "#cli/commands/index.ts";
import { nodeFlags, nodeSettingsOf } from "#cli/commands/node/index.ts";
import {
  type CommandDefinition,
  defineCommand,
  type Io,
  kubeconfigFlags,
  type OptionsOf,
  type Plan,
  UsageError,
} from "#cli/index.ts";
import { planClaimRestore } from "./restore/claim.ts";
import { type ClusterRestoreOptions, planClusterRestore } from "./restore/cluster.ts";
import { planNamespaceRestore } from "./restore/namespace.ts";
import { credentialFlags } from "./target.ts";

const syntax = defineCommand(
  "restore [backup]",
  "restore the whole cluster, a namespace or a PVC",
  "Restore the named backup, or the newest one. With --from, this empty machine becomes the first server of the " +
    "restored cluster, and the command accepts the flags of agent up. With -n or --claim, a namespace or a " +
    "PersistentVolumeClaim is restored into the running cluster. Existing objects are not changed, and no files " +
    "are deleted.",
)
  .option("--from <target>", "directory or URL that contains the backups")
  .with(missingNodeFlags)
  .option("--install", "install the node as a service (default: run it in the foreground)")
  .option("--no-start", "only write the data directory")
  .option("--claim <name>", "restore this PersistentVolumeClaim")
  .option("--as <name>", "restore the namespace or claim under another name ([NAMESPACE/]NAME)")
  .option("--node <node>", "node to restore the claim to (default: its current node, or one where the pods fit)")
  .option("--partial", "restore what is readable from a damaged backup, and list the rest")
  .option("--force", "also delete pods that have no controller to recreate them")
  .with(credentialFlags)
  .with(kubeconfigFlags)
  .with(
    nodeFlags(["node", "addresses", "resources", "pods", "store", "access", "audit"], ({ flag }) =>
      /^--(data-dir|node-name) /.test(flag),
    ),
  )
  .examples(
    "sudo agent backup restore --from /mnt/disk/kubun --password-file key --install",
    "agent backup restore -n shop",
    "agent backup restore default-20261226-030000 -n shop --as shop-yesterday",
    "agent backup restore --claim data-db-0 --as old-data",
  );

type Options = OptionsOf<typeof syntax, keyof ClusterRestoreOptions | "node" | "force">;

export const backupRestoreCommand = (composition: NodeComposition): CommandDefinition =>
  syntax.plans((io, ...input) => planRestore(io, composition, ...input));

/** Restores a whole cluster, a claim or a namespace, depending on the flags. */
async function planRestore(
  io: Io,
  composition: NodeComposition,
  name: string | undefined,
  options: Options,
): Promise<Plan> {
  const { from, claim, namespace } = options;
  if (from !== undefined) {
    if ((claim ?? namespace ?? options.as) !== undefined) {
      throw new UsageError(
        "--from restores a whole cluster; omit it to restore a namespace or a claim into the running cluster",
      );
    }
    return planClusterRestore(io, composition, name, { ...options, from }, nodeSettingsOf(options));
  }
  if (claim !== undefined) return planClaimRestore(io, claim, name, options);
  if (options.partial)
    throw new UsageError("--partial needs --claim or --from; restore the namespace first, and then each damaged claim");
  if (namespace !== undefined) return planNamespaceRestore(io, name, { ...options, namespace });
  throw new UsageError(
    "specify what to restore: -n NAMESPACE, --claim NAME, or --from TARGET for the whole cluster on an empty machine",
  );
}
