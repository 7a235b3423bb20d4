/** Writes BackupSchedules, for the CLI and the dashboard. */
import { type Client, undefinedIfNotFound } from "#api/client/index.ts";
import { nextScheduleTimeMs, parseSchedule } from "#api/index.ts";
import { suspendedByRestoreAnnotation } from "./backups.ts";
import { type Backup, backups, type BackupSchedule, backupSchedules, type BackupTarget } from "./kinds/backup.ts";

export const findSchedule = (client: Client, name: string): Promise<BackupSchedule | undefined> =>
  undefinedIfNotFound(client.get(backupSchedules, { name }));

/** Keeps the settings of `before` that `spec` omits. The controller backs up at once only for a new schedule. */
export function saveSchedule(
  client: Client,
  name: string,
  spec: BackupSchedule["spec"],
  before: BackupSchedule | undefined,
): Promise<BackupSchedule> {
  if (before === undefined) return client.create(backupSchedules, { metadata: { name }, spec });
  const metadata = { annotations: { [suspendedByRestoreAnnotation]: null } };
  return client.patch(backupSchedules, { name }, { metadata, spec }, { type: "merge" });
}

export const startScheduledBackup = (client: Client, name: string, target: BackupTarget): Promise<Backup> =>
  client.create(backups, { metadata: { generateName: `${name}-` }, spec: { target, scheduleName: name } });

export function isValidSchedule(cron: string, nowMs: number): boolean {
  const parsed = parseSchedule(cron);
  return typeof parsed !== "string" && nextScheduleTimeMs(parsed, undefined, nowMs) !== undefined;
}
