/** `agent backup restore -n`: restores one namespace into the running cluster. */
import { openSession } from "#cli/connection/index.ts";
import { type Io, UsageError } from "#cli/index.ts";
import { isBackupCopyLost } from "../../api/backups.ts";
import { type Restore, restores } from "../../api/kinds/restore.ts";
import {
  chooseBackup,
  describeBackup,
  followRestore,
  type PartialRestoreOptions,
  reportRestores,
  runRestore,
} from "./run.ts";

/** Returns the exit code. */
export async function restoreNamespace(
  io: Io,
  backupName: string | undefined,
  options: PartialRestoreOptions & { readonly namespace: string },
): Promise<number> {
  const { namespace: source, as: name = source } = options;
  if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) throw new UsageError(`${name} is not a valid namespace name`);
  const { client } = await openSession(io, options);
  const backup = await chooseBackup(client, backupName, (each) =>
    (each.status!.objects ?? []).some((copy) => !isBackupCopyLost(each, copy)),
  );
  const restore = await runRestore(io, client, { backupName: backup.metadata.name!, namespace: { source, name } });
  const isOwned = ({ metadata }: Restore) => metadata.ownerReferences?.some(({ uid }) => uid === restore.metadata.uid);
  const all = [restore];
  for (const each of (await client.list(restores, {})).items.filter(isOwned))
    all.push(await followRestore(io, client, each));
  return reportRestores(
    io,
    all,
    options,
    `namespace/${name} was restored from ${describeBackup(backup)}: ${restore.status!.message}\n`,
  );
}
