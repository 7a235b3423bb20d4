import { planRestore, resolveConfig, restoreNode, startCommandOf } from "#app/index.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { restoredAccessWarning } from "../exposure-warnings.ts";
import { promptForMissingNodes, describeNodes, missingNodeFlags } from "../other-nodes.ts";
import { readSnapshotFrom, s3Flags } from "./location.ts";

const syntax = defineCommand(
  "restore <snapshot>",
  "create a new cluster from a snapshot",
  "Create the data directory of a new cluster from a snapshot. The directory may contain volumes and backups, but " +
    "no node. Workers reconnect automatically. If the snapshot has other nodes, the command asks which of them will " +
    "not return.",
)
  .outputs("table", "json", "yaml")
  .with(s3Flags)
  .with(dataDirFlag)
  .option("--node-name <name>", "name of this node (default: the hostname)")
  .with(missingNodeFlags)
  .examples(
    "agent snapshot restore kubun-20261201T150000Z.db --data-dir /srv/kubun",
    "agent snapshot restore cluster.db --exclude m2",
  );

type Options = OptionsOf<typeof syntax>;

export const snapshotRestoreCommand = syntax.runs("non-destructive", restoreSnapshot);

/** Returns the exit code. */
async function restoreSnapshot(io: Io, target: string, options: Options): Promise<number> {
  const snapshot = await readSnapshotFrom(io, target, options);
  const { dataDirectory, nodeName } = await resolveConfig({ dataDir: options.dataDir, nodeName: options.nodeName });
  const { missingNodes, exclude } = options;
  const given = { dataDirectory, nodeName, missingNodes, exclude };
  const choice = await promptForMissingNodes(io, await planRestore(snapshot, given));
  const outcome = await withProgress(io, `restoring into ${dataDirectory}`, () =>
    restoreNode(snapshot, { ...given, ...choice }),
  );
  io.error(restoredAccessWarning);
  if (isDataFormat(options.output)) {
    io.out(formatData(outcome, options.output));
    return 0;
  }
  io.out(
    `restored ${outcome.keys} keys, as of ${snapshot.info.time}, into ${dataDirectory}: a new cluster with one server.\n` +
      `Later writes are lost. Next:\n\n  ${startCommandOf(dataDirectory)}\n` +
      `  agent encryption import FILE --data-dir ${shellQuoteIfNeeded(dataDirectory)}   # for its Secrets: the exported keys, or encryption.keys of an old server\n` +
      describeNodes(outcome.nodes),
  );
  return 0;
}
