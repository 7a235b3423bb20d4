/** `agent reset`: stops the node's containers and removes its mounts, devices, rules and state. */
import { existsSync } from "node:fs";
import { relative, resolve } from "node:path";
import { checkReset, defaultDataDirectory, type NodeComposition, resetNode } from "#app/index.ts";
import { UsageError } from "../../errors.ts";
import type { Plan, Report } from "../../program/plan.ts";
import { type CommandDefinition, dataDirFlag, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { describeDeletedData, describeKeptData, describeUntouchedPaths, measureUserData } from "./user-data.ts";

const syntax = defineCommand(
  "reset",
  "remove everything that a node created on this machine",
  "Stop all containers of a stopped node and remove everything that it created on this machine, including its " +
    "images, keys and state. Volumes and backups are kept and listed. The command asks for confirmation.",
)
  .with(dataDirFlag)
  .option("--keep-data", "keep the whole data directory")
  .option("--delete-volumes", "also delete this node's volumes, volume snapshots and backups")
  .examples("sudo agent reset --yes")
  .needsLinux();

type Options = OptionsOf<typeof syntax, keyof RemovalOptions>;

export const resetCommand = (composition: NodeComposition): CommandDefinition =>
  syntax.plans((io, ...input) => planReset(io, composition, ...input));

export interface RemovalOptions {
  readonly keepData?: boolean;
  readonly deleteVolumes?: boolean;
}

async function planReset(io: Io, composition: NodeComposition, options: Options): Promise<Plan> {
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const { hasNode } = await checkReset(dataDirectory);
  return {
    interaction: existsSync(dataDirectory) ? "confirm" : "quiet",
    describe: () => describeReset(io, { dataDirectory, hasNode }, options),
    apply: async (print) => print(await reset(io, composition, dataDirectory, options)),
  };
}

/** Describes what `reset` or `uninstall` will delete. */
export async function describeReset(
  io: Io,
  { dataDirectory, hasNode }: { readonly dataDirectory: string; readonly hasNode: boolean },
  options: RemovalOptions,
): Promise<Report> {
  const { keepData = false, deleteVolumes } = options;
  if (keepData && deleteVolumes)
    throw new UsageError("--keep-data and --delete-volumes contradict each other; use only one");
  const deleted = deleteVolumes ? await measureUserData(io, dataDirectory) : [];
  const state = keepData ? "" : ", and deletes its images, its keys and its copy of the cluster's state";
  const volumes = deleteVolumes || keepData ? "" : " Volumes and backups are kept.";
  const summary = hasNode
    ? `This stops all containers of the node in ${dataDirectory}${state}.${volumes}\n`
    : `${dataDirectory} holds no node. This removes only what a former node has left there.${volumes}\n`;
  return { text: describeDeletedData(deleted) + summary, data: { dataDirectory, keepData, deleted } };
}

async function reset(io: Io, { cleanup }: NodeComposition, dataDirectory: string, options: Options): Promise<Report> {
  const { keepData = false, deleteVolumes = false } = options;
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
  const kept = keepData ? [] : await measureUserData(io, dataDirectory);
  return {
    text: describeKeptData(kept, dataDirectory) + describeUntouchedPaths(left),
    data: { dataDirectory, hadNode, kept, untouched: left },
  };
}
