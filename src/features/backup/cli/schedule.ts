import { type Client, resourceReferences } from "#api/client/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, parseIntegerFlag, type Plan, UsageError } from "#cli/index.ts";
import { defaultScheduleName, finishedBackups, nightlySchedule } from "../api/backups.ts";
import { backupRules } from "../api/kinds/backup-rule.ts";
import { backups, type BackupSchedule } from "../api/kinds/backup.ts";
import { restores } from "../api/kinds/restore.ts";
import { expiredBackups, retentionExceptionsOf } from "../api/retention.ts";
import { findSchedule, isValidSchedule, saveSchedule, startScheduledBackup } from "../api/schedules.ts";
import { formatSchedules } from "./backups.ts";
import { prepareBackupTarget, targetFlags } from "./target.ts";

const syntax = defineCommand(
  "schedule [when]",
  "create, verify and prune backups on a schedule",
  `Back up now, and then on a cron schedule in UTC (default: "0 3 * * *"). The cluster verifies one backup each ` +
    "week and deletes old ones. Running the command again changes only the settings that you pass, and resumes " +
    "a suspended schedule.",
)
  .with(targetFlags)
  .connected()
  .optionWithDefault("--name <name>", "schedule name", defaultScheduleName)
  .option("--keep-last <n>", "number of most recent backups to keep (default: 3)")
  .option("--keep-daily <n>", "number of daily backups to keep (default: 7)")
  .option("--keep-weekly <n>", "number of weekly backups to keep (default: 4)")
  .option("--keep-monthly <n>", "number of monthly backups to keep (default: 6)")
  .option("--suspend", "pause creating and deleting backups")
  .examples(
    "agent backup schedule",
    'agent backup schedule "@every 15m" --keep-last 8',
    "agent backup schedule --name outside --to sftp:kubun@nas:/backups --ssh-key id",
  );

type Options = OptionsOf<typeof syntax>;

export const backupScheduleCommand = syntax.plans(planSchedule);

/** Changes only the settings given as flags. Without `--suspend`, a suspended schedule resumes. */
async function planSchedule(io: Io, cron: string | undefined, options: Options): Promise<Plan> {
  if (!isValidSchedule(cron ?? nightlySchedule, Date.now())) {
    throw new UsageError(
      `${JSON.stringify(cron)} is not a valid schedule; use a form such as "${nightlySchedule}", "@hourly" or "@every 15m"`,
    );
  }
  const { name, keepLast: last, keepDaily: daily, keepWeekly: weekly, keepMonthly: monthly, suspend = false } = options;
  const counts = Object.entries({ last, daily, weekly, monthly }).filter(([, text]) => text !== undefined);
  const keep = Object.fromEntries(
    counts.map(([period, text]) => [
      period,
      parseIntegerFlag(`--keep-${period}`, text!, { min: Number(period === "last") }),
    ]),
  );
  const { client } = await openSession(io, options);
  const before = await findSchedule(client, name);
  const { target, saveSecret } = await prepareBackupTarget(io, client, options, before?.spec.target);
  const spec = { schedule: cron ?? before?.spec.schedule ?? nightlySchedule, keep, suspend, target };
  return {
    interaction: "quiet",
    async describe() {
      const effect = suspend ? "It is suspended" : `It backs up to ${target.location} at "${spec.schedule}"`;
      const expired = suspend
        ? []
        : await findExpiredBackups(client, name, { ...spec, keep: { ...before?.spec.keep, ...keep } });
      const deletions = expired.length === 0 ? "" : `These backups expire: ${expired.join(", ")}.\n`;
      const text = `This ${before ? "changes" : "creates"} the schedule ${name}. ${effect}.\n${deletions}`;
      return { text, data: { name, ...spec, expired } };
    },
    async apply(print) {
      await saveSecret();
      const schedule = await saveSchedule(client, name, spec, before);
      const hasMoved = before !== undefined && before.spec.target.location !== target.location;
      if (hasMoved && !suspend) await startScheduledBackup(client, name, target);
      const text = `backupschedule/${name} ${before ? "configured" : "created"}\n${formatSchedules([schedule])}`;
      print({ text, data: schedule });
      if ((!before || hasMoved) && !suspend)
        io.out('The first backup starts now. "agent backup list" shows it, and "agent status" reports any failure.\n');
    },
  };
}

/** Returns the names of the schedule's backups that fall outside its retention policy. */
async function findExpiredBackups(client: Client, name: string, spec: BackupSchedule["spec"]) {
  const [all, volumes, rules, restoring] = await Promise.all([
    client.list(backups, {}),
    client.list(resourceReferences.persistentVolumes, { metadataOnly: true }),
    client.list(backupRules, {}),
    client.list(restores, {}),
  ]);
  const own = finishedBackups(all.items).filter(
    (each) => each.spec.scheduleName === name && each.spec.target.location === spec.target.location,
  );
  const expired = expiredBackups(own, spec.keep, retentionExceptionsOf(volumes.items, rules.items, restoring.items));
  return expired.map((each) => each.metadata.name);
}
