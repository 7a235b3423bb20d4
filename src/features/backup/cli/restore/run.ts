/** Steps shared by all restores into a running cluster: choose the backup, run the Restore and report the result. */
import type { Client } from "#api/client/index.ts";
import { formatAge } from "#api/index.ts";
import { awaitObject, type ConnectionOptions } from "#cli/connection/index.ts";
import { type Io, type PrintReport, UsageError } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { equalJson } from "#lib/base/index.ts";
import {
  finishedBackups,
  isRestoreFinished,
  isBackupDamaged,
  isNotRestoredWarning,
  backupTimeOf,
} from "../../api/backups.ts";
import { type Backup, backups } from "../../api/kinds/backup.ts";
import { type Restore, restores } from "../../api/kinds/restore.ts";
import { findBackup } from "../backups.ts";

export interface PartialRestoreOptions extends ConnectionOptions {
  readonly as?: string;
  readonly node?: string;
  readonly path?: string;
  readonly partial?: boolean;
  readonly force?: boolean;
}

/**
 * Throws if the newest backup is damaged and an older backup is intact, because only the user can choose between the
 * two.
 */
export async function chooseBackup(
  client: Client,
  name: string | undefined,
  fits: (backup: Backup) => boolean,
  what?: string,
): Promise<Backup> {
  const newest = await findBackup(client, name, fits, what);
  if (name !== undefined || !isBackupDamaged(newest)) return newest;
  const other = finishedBackups((await client.list(backups, {})).items).find(
    (each) => fits(each) && !isBackupDamaged(each),
  );
  if (other === undefined) return newest;
  throw new UsageError(
    `the newest backup, ${describeBackup(newest)}, failed verification: ${oneLine(newest.status?.verification?.error ?? "its repository has lost data")}\n` +
      `Pass its name to try it anyway, restore the readable files of a volume with --partial, or use the previous backup: ${describeBackup(other)}.`,
  );
}

export const describeBackup = (backup: Backup): string =>
  `${backup.metadata.name} (${formatAge(backupTimeOf(backup), Date.now())} old)`;

/** Follows the same restore instead of starting another, if an interrupted command has left it running. */
export async function runRestore(io: Io, client: Client, spec: Restore["spec"]): Promise<Restore> {
  const isSame = (each: Restore) => equalJson({ policy: "Always", ...each.spec }, { policy: "Always", ...spec });
  const running = (await client.list(restores, {})).items.find((each) => !isRestoreFinished(each) && isSame(each));
  return followRestore(
    io,
    client,
    running ?? (await client.create(restores, { metadata: { generateName: "restore-" }, spec })),
  );
}

export async function followRestore(io: Io, client: Client, restore: Restore): Promise<Restore> {
  const ended = await awaitObject(io, client, restores, restore, {
    activity: "restoring",
    isDone: isRestoreFinished,
    progressOf: ({ status }) => status?.error ?? status?.message,
    warningOf: ({ metadata, status }) =>
      status?.error &&
      `${oneLine(status.error)}\nThe cluster keeps retrying, even if you exit this command. ` +
        `To cancel: agent delete restore.kubun.dev ${metadata.name}`,
  });
  if (ended === undefined) throw new UsageError("the restore was canceled");
  return ended;
}

/** Returns the exit code. */
export function reportRestores(io: Io, all: readonly Restore[], print: PrintReport, success: string): number {
  const failed = all.filter(({ status }) => status!.phase === "Failed");
  const warnings = all.flatMap(({ status }) => status!.warnings ?? []);
  const isComplete = failed.length === 0 && !warnings.some(isNotRestoredWarning);
  print({ text: isComplete ? success : "", data: all });
  for (const warning of warnings) io.error(`Warning: ${oneLine(warning)}\n`);
  for (const { metadata, status } of failed)
    io.error(`error: restore/${metadata.name} failed: ${oneLine(status!.error!)}\n`);
  if (warnings.some(isNotRestoredWarning))
    io.error("error: some objects were not restored. Fix the causes, and run this command again to add them.\n");
  return isComplete ? 0 : 1;
}
