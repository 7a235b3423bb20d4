import { awaitObject, openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, isConfirmed, type OptionsOf } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { backups } from "../api/kinds/backup.ts";

const syntax = defineCommand("delete <backup>", "delete a backup and its data")
  .option("-y, --yes", "skip the confirmation prompt")
  .connected()
  .examples("agent backup delete backup-20261226-150000");

type Options = OptionsOf<typeof syntax>;

export const backupDeleteCommand = syntax.runs(deleteBackup);

const merge = { type: "merge" } as const;
const retryMsMax = 90_000;

/** Returns the exit code. */
async function deleteBackup(io: Io, name: string, options: Options): Promise<number> {
  const { client } = await openSession(io, options);
  const { metadata, spec } = await client.get(backups, { name });
  if (
    !options.yes &&
    !(await isConfirmed(io, `This permanently deletes the backup ${name} in ${spec.target.location}. Continue?`))
  )
    return 1;
  const asked = await client.patch(
    backups,
    { name },
    { metadata: { uid: metadata.uid }, spec: { discard: true } },
    merge,
  );
  // The error of an earlier attempt stays in the status, so wait for the next attempt.
  const retriedMs = io.clock.monotonicMs() + (asked.status?.discardError === undefined ? 0 : retryMsMax);
  const left = await awaitObject(io, client, backups, asked, {
    activity: `deleting ${name}`,
    isDone: ({ status }) => status?.discardError !== undefined && io.clock.monotonicMs() >= retriedMs,
  });
  if (left === undefined) io.out(`backup/${name} deleted\n`);
  else io.error(`error: ${oneLine(left.status!.discardError!)}. The cluster retries every minute.\n`);
  return left === undefined ? 0 : 1;
}
