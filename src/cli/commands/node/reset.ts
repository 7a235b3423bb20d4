/** `agent reset`: stops the node's containers and removes its mounts, devices, rules and state. */
import { existsSync } from "node:fs";
import { relative, resolve } from "node:path";
import { defaultDataDirectory, type NodeComposition, resetNode } from "#app/index.ts";
import { UsageError } from "../../errors.ts";
import { type CommandDefinition, dataDirFlag, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import { isConfirmed } from "../../terminal/confirm.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { printDeletionWarning, reportPreservedData, reportPreservedPaths } from "./user-data.ts";

const syntax = defineCommand(
  "reset",
  "remove everything that a node created on this machine",
  "Stop all containers of a stopped node and remove everything that it created on this machine, including its " +
    "images, keys and state. Volumes and backups are kept and listed. The command asks for confirmation.",
)
  .with(dataDirFlag)
  .option("--keep-data", "keep the whole data directory")
  .option("--delete-volumes", "also delete this node's volumes, volume snapshots and backups")
  .option("-y, --yes", "do not ask for confirmation")
  .examples("sudo agent reset --yes")
  .needsLinux();

type Options = OptionsOf<typeof syntax, keyof RemovalOptions>;

export const resetCommand = (composition: NodeComposition): CommandDefinition =>
  syntax.runs((io, ...input) => reset(io, composition, ...input));

export interface RemovalOptions {
  readonly keepData?: boolean;
  readonly deleteVolumes?: boolean;
  readonly yes?: boolean;
}

/** Returns the exit code. */
async function reset(io: Io, { cleanup }: NodeComposition, options: Options): Promise<number> {
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const { keepData = false, deleteVolumes = false } = options;
  if (existsSync(dataDirectory) && !(await isRemovalConfirmed(io, dataDirectory, options))) return 1;
  const { hadNode, isChanged, left } = await withProgress(io, `removing the node in ${dataDirectory}`, ({ update }) =>
    resetNode({
      dataDirectory,
      keepData,
      deleteVolumes,
      cleanup,
      onStep: (step) => update(`removing its ${step}`),
    }),
  );
  if (!isChanged && left.length > 0) {
    throw new UsageError(
      `${dataDirectory} is not the data directory of a node (it holds ${relative(dataDirectory, left[0]!.path)}); nothing was removed`,
    );
  }
  const state = keepData ? "" : ", and so is its state";
  if (hadNode) io.out(`${dataDirectory}: containers, mounts, devices and rules of this node are gone${state}\n`);
  else if (isChanged) io.out(`${dataDirectory} held no node; the leftovers of a former node were removed\n`);
  else
    io.out(`${dataDirectory} ${existsSync(dataDirectory) ? "holds no node" : "does not exist"}: nothing to remove\n`);
  if (!keepData) await reportPreservedData(io, dataDirectory);
  reportPreservedPaths(io, left);
  return 0;
}

/** Describes what `reset` or `uninstall` will delete, and asks for confirmation. */
export async function isRemovalConfirmed(
  io: Io,
  dataDirectory: string,
  { keepData, deleteVolumes, yes }: RemovalOptions,
): Promise<boolean> {
  if (keepData && deleteVolumes)
    throw new UsageError("--keep-data and --delete-volumes contradict each other; use only one");
  if (deleteVolumes) await printDeletionWarning(io, dataDirectory);
  const state = ", and deletes its images, its keys and its copy of the cluster's state";
  const volumes = deleteVolumes || keepData ? "" : " Volumes and backups are kept.";
  return (
    yes === true ||
    isConfirmed(
      io,
      `This stops all containers of the node in ${dataDirectory}${keepData ? "" : state}.${volumes} Continue?`,
    )
  );
}
