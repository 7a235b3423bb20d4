import { existsSync, rmSync, statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { callAdminSocket, dataPaths } from "#app/index.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { UsageError } from "#cli/errors.ts";
import type { Plan } from "#cli/program/plan.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { formatBytes, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { unusedSnapshotName, isS3 } from "#store/cluster-snapshot/index.ts";
import { snapshotLocationOf, s3Flags } from "./location.ts";

const syntax = defineCommand(
  "save [target]",
  "save a snapshot of the cluster state",
  "Save a consistent snapshot of the whole cluster state to a file, a directory or s3://bucket/prefix. Protect the " +
    "file, because it contains the cluster's CA keys. It does not contain the keys that encrypt Secrets, so keep " +
    'those too, with "agent encryption export".',
)
  .with(s3Flags)
  .with(dataDirFlag)
  .option("--force", "replace the file if it exists")
  .examples("agent snapshot save", "agent snapshot save s3://backups/home");

type Options = OptionsOf<typeof syntax>;

export const snapshotSaveCommand = syntax.plans(planSave);

/** `target` is a file, a directory or `s3://bucket/prefix`. The default is `backups` in the data directory. */
function planSave(io: Io, target: string | undefined, options: Options): Plan {
  const dataDirectory = findDataDirectory(options);
  const path = target === undefined || isS3(target) ? undefined : fileOf(target);
  const bucket = target !== undefined && isS3(target) ? snapshotLocationOf(target, options) : undefined;
  const { force: mayReplace = false } = options;
  return {
    interaction: "quiet",
    describe() {
      const replaces = path !== undefined && existsSync(path);
      if (replaces && !mayReplace) throw new UsageError(`${path} exists; to replace it, pass --force`);
      const where = path ?? target ?? dataPaths(dataDirectory).backups;
      const text = replaces
        ? `This replaces ${where} with a new snapshot.\n`
        : `This saves a new snapshot to ${where}.\n`;
      return { text, data: { path: where, replaces } };
    },
    async apply(print) {
      const snapshot = await withProgress(io, "saving the store", () =>
        callAdminSocket({ dataDirectory }, "saveSnapshot", { path, mayReplace }),
      );
      let where = snapshot.path;
      if (bucket !== undefined) {
        const name = basename(snapshot.path);
        await withProgress(io, `copying to ${target}`, () => bucket.put(name, snapshot.path)).finally(() =>
          rmSync(snapshot.path),
        );
        where = `${bucket.description.replace(/\/+$/, "")}/${name}`;
      }
      const flag = options.dataDir === undefined ? "" : ` --data-dir ${shellQuoteIfNeeded(dataDirectory)}`;
      const keyExportCommand = `agent encryption export FILE${flag}`;
      const saved = { path: where, sizeBytes: snapshot.sizeBytes, ...snapshot.info, keyExportCommand };
      const text =
        `saved ${saved.keys} keys at revision ${saved.revision} to ${where} (${formatBytes(saved.sizeBytes)})\n` +
        `Its Secrets need encryption.keys, which it lacks. Keep a copy off the servers, and apart from the snapshot:\n\n  ${keyExportCommand}\n`;
      print({ text, data: saved });
    },
  };
}

/** If the target is a directory, returns a timestamped file name inside it. */
function fileOf(target: string): string {
  const path = resolve(target);
  const isDirectory = target.endsWith("/") || (statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false);
  if (!isDirectory) return path;
  const isTaken = (name: string) => existsSync(join(path, name));
  return join(path, unusedSnapshotName(Date.now(), isTaken));
}
