/** Backup lookup and output formatting shared by the `agent backup` commands. */
import type { Client } from "#api/client/index.ts";
import { UsageError } from "#cli/index.ts";
import { formatTable, oneLine } from "#cli/output/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { finishedBackups } from "../api/backups.ts";
import { type Backup, backups, type BackupSchedule, type SkippedSource } from "../api/kinds/backup.ts";

/** Returns one line for each volume or host path that the backup skipped on purpose. */
export function describeSkippedSources({ status }: Backup): string {
  const lineOf = ({ source, reason }: SkippedSource): string => {
    const word = oneLine(shellQuoteIfNeeded(source));
    if (reason === "Special") return "";
    if (reason === "Undecided")
      return `Warning: ${word} is not in the backup. Run "agent volume include ${word}" or "agent volume exclude ${word}".\n`;
    return `${word} is not in the backup, because it ${reason === "Excluded" ? "is excluded" : "does not exist"}.\n`;
  };
  return (status?.skipped ?? []).map(lineOf).join("");
}

export const describeOmissions = (omissions: readonly string[]): string =>
  omissions.map((omission) => `Warning: the backup does not contain ${oneLine(omission)}.\n`).join("");

export function formatSchedules(schedules: readonly BackupSchedule[]): string {
  const rows = schedules.map(({ metadata, spec: { schedule, suspend, keep = {}, target } }) => [
    metadata.name,
    suspend ? "suspended" : `${schedule}${/^(@every|(CRON_)?TZ=)/.test(schedule) ? "" : " (UTC)"}`,
    `last ${keep.last}, ${keep.daily} daily, ${keep.weekly} weekly, ${keep.monthly} monthly`,
    target.location,
  ]);
  return formatTable(["SCHEDULE", "WHEN", "KEEPS", "LOCATION"], rows);
}

/**
 * Returns the newest finished backup that satisfies `fits` and, if given, has this name.
 *
 * @param what the required content, for the error message
 */
export async function findBackup(
  client: Client,
  name: string | undefined,
  fits: (backup: Backup) => boolean,
  what = "",
): Promise<Backup> {
  const ended = finishedBackups((await client.list(backups, {})).items);
  const found = ended.find((each) => (name === undefined || each.metadata.name === name) && fits(each));
  if (found !== undefined) return found;
  throw new UsageError(
    `there is no usable backup${name ? ` ${name}` : ""}${what && ` of ${what}`}; see "agent backup list"`,
  );
}
