import { awaitObject, openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { formatData, isDataFormat, oneLine } from "#cli/output/index.ts";
import { isBackupComplete, isVerificationPending } from "../api/backups.ts";
import { backups } from "../api/kinds/backup.ts";
import { describeOmissions, describeSkippedSources, findBackup } from "./backups.ts";

const syntax = defineCommand(
  "verify [backup]",
  "check that a backup can be restored",
  "Read and check all data in the named backup, or in the newest one. The cluster opens the saved store as a " +
    "restore does, checks its keys, decrypts its Secrets, and repairs a damaged repository where that loses no data.",
)
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent backup verify");

type Options = OptionsOf<typeof syntax>;

export const backupVerifyCommand = syntax.runs("non-destructive", verifyBackup);

const merge = { type: "merge" } as const;

/** Returns the exit code. */
async function verifyBackup(io: Io, given: string | undefined, options: Options): Promise<number> {
  const { client } = await openSession(io, options);
  const name = (await findBackup(client, given, ({ status }) => status!.phase !== "Failed")).metadata.name;
  const asked = await client.patch(
    backups,
    { name },
    { spec: { verificationRequest: new Date().toISOString() } },
    merge,
  );
  const backup = await awaitObject(io, client, backups, asked, {
    activity: `verifying ${name}`,
    isDone: (each) => !isVerificationPending(each),
  });
  if (backup === undefined) throw new UsageError(`the backup ${name} was deleted during verification`);
  const { errors = [], repairs = [], verification } = backup.status ?? {};
  const { error, omissions = [], uncheckedRepositories: unchecked = [] } = verification ?? {};
  // Omissions alone are no failure, because a volume may have been created while the backup ran.
  const isIncomplete = !isBackupComplete(backup);
  const hasPassed = !error && !isIncomplete && unchecked.length === 0;
  if (isDataFormat(options.output)) io.out(formatData(backup, options.output));
  else if (hasPassed)
    io.out(`backup/${name} is intact: all data was read, and the saved store and its keys are usable\n`);

  for (const warning of [...repairs, ...errors]) io.error(`Warning: ${oneLine(warning)}\n`);
  io.error(describeSkippedSources(backup) + describeOmissions(omissions));
  const state = error || unchecked.length > 0 ? "incomplete" : "intact, but incomplete";
  if (isIncomplete) io.error(`error: ${name} is ${state}; follow the warnings, and run "agent backup create"\n`);
  if (error) io.error(`error: verification of ${name} failed: ${oneLine(error)}\n`);
  for (const reason of new Set(unchecked.map((each) => each.error)))
    io.error(`error: verification of ${name} could not finish, and will be retried: ${oneLine(reason)}\n`);
  return hasPassed ? 0 : 1;
}
