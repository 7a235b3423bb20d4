import { type Client, ignoreAlreadyExists } from "#api/client/index.ts";
import { awaitObject, openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { formatData, isDataFormat, oneLine } from "#cli/output/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { backupNameAt, backupStateOf, isBackupComplete, isBackupFinished } from "../api/backups.ts";
import { describeEmptiedVolume, emptiedVolumesOf } from "../api/emptied-volumes.ts";
import { type Backup, backups } from "../api/kinds/backup.ts";
import { describeSkippedSources } from "./backups.ts";
import { prepareBackupTarget, targetFlags } from "./target.ts";

const syntax = defineCommand(
  "create",
  "create a backup now",
  "Back up the store, the Secret encryption keys, the loaded images, all local volumes, and any other included " +
    "volumes. restic must be installed on every node. The first backup generates and prints a password unless you " +
    "provide one. Credentials are read from restic's environment variables, such as AWS_ACCESS_KEY_ID. The backup " +
    "runs in the cluster, so Ctrl-C does not cancel it.",
)
  .with(targetFlags)
  .outputs("table", "json", "yaml")
  .connected()
  .option("--recreate", "start over if earlier backups are missing from the directory or server")
  .examples(
    "agent backup create",
    "sudo agent backup create --to /mnt/disk/kubun",
    "agent backup create --to s3:https://s3.example.com/kubun --password-file key",
  );

type Options = OptionsOf<typeof syntax>;

export const backupCreateCommand = syntax.runs("non-destructive", createBackup);

/** Returns the exit code. */
async function createBackup(io: Io, options: Options): Promise<number> {
  const { client } = await openSession(io, options);
  const { target, saveSecret } = await prepareBackupTarget(io, client, options);
  await saveSecret();
  const spec = { target, ...(options.recreate && { recreate: true }) };
  const name = backupNameAt("backup", Date.now());
  const created =
    (await ignoreAlreadyExists(client.create(backups, { metadata: { name }, spec }))) ??
    (await client.create(backups, { metadata: { generateName: `${name}-` }, spec }));
  const backup = await awaitObject(io, client, backups, created, {
    activity: "backing up",
    isDone: isBackupFinished,
    progressOf: ({ status }) => status?.message,
  });
  if (backup === undefined) throw new UsageError("the backup was canceled");
  const { phase, errors = [], volumes = [], images = [], sizeBytes = 0, addedBytes = 0 } = backup.status!;
  if (isDataFormat(options.output)) io.out(formatData(backup, options.output));
  else if (phase !== "Failed") {
    const parts = `the store, its keys, ${images.length > 0 ? "the loaded images, " : ""}and ${volumes.length} volume${volumes.length === 1 ? "" : "s"}`;
    io.out(
      `backup/${backup.metadata.name} in ${spec.target.location} ${isBackupComplete(backup) ? "has" : "is incomplete. It has"} ${parts}: ${formatBytes(sizeBytes)}, of which ${formatBytes(addedBytes)} are new\n`,
    );
  }
  io.error(describeSkippedSources(backup));
  await warnOfEmptiedVolumes(io, client, backup);
  for (const repair of backup.status?.repairs ?? []) io.error(`Warning: ${oneLine(repair)}\n`);
  for (const error of errors) io.error(`error: ${oneLine(error)}\n`);
  if (backupStateOf(backup) === "Incomplete")
    io.error("error: the backup is usable, but incomplete until you include or exclude the data above\n");
  return isBackupComplete(backup) ? 0 : 1;
}

async function warnOfEmptiedVolumes(io: Io, client: Client, { status }: Backup): Promise<void> {
  const names = new Set(status?.volumes?.filter(({ emptiedTime }) => emptiedTime).map(({ name }) => name));
  if (names.size === 0) return;

  const { items } = await client.list(backups, {});
  for (const emptied of emptiedVolumesOf(items).filter(({ saved }) => names.has(saved.name))) {
    const { source, backup, command } = describeEmptiedVolume(emptied);
    const warning =
      `${source} is empty, but had data in ${backup}. To get the data back, run "${command}". ` +
      `If the volume may be empty, run "agent volume include ${source} --allow-empty".`;
    io.error(`Warning: ${oneLine(warning)}\n`);
  }
}
