/** Backup metrics, labeled by location. A cluster without backups exports none. */
import type { Client } from "#api/client/index.ts";
import { parseTime } from "#api/index.ts";
import { raceTimeout, type World } from "#lib/base/index.ts";
import { formatLabels, Registry } from "#lib/metrics/index.ts";
import { isBackupComplete } from "../api/backups.ts";
import { backups, backupSchedules } from "../api/kinds/backup.ts";
import { damagedRepositories } from "../api/kinds/damaged-repository.ts";
import { summarizeBackupTargets } from "../problems/summary.ts";

/** Without a quorum the list requests may hang, and must not block the other metrics. */
const listsMsMax = 1_000;

export async function backupMetrics({ clock, log }: World, { client }: { readonly client: Client }): Promise<string> {
  const cached = { resourceVersion: "0", isShared: true };
  const result = Promise.all([
    client.list(backups, cached),
    client.list(backupSchedules, cached),
    client.list(damagedRepositories, cached),
  ]).catch((error: unknown) => void log.debug("failed to list backups for metrics", { error }));
  const [made, schedules, damaged] = (await raceTimeout(clock, listsMsMax, { result, late: undefined })) ?? [];
  const locations = summarizeBackupTargets(
    { backups: made?.items ?? [], backupSchedules: schedules?.items ?? [] },
    clock.now(),
  );
  if (locations.length === 0) return "";
  const registry = new Registry();
  const seconds = (time: string | undefined) => (parseTime(time) ?? 0) / 1000;
  const success = registry.gauge(
    "kubun_backup_last_success_timestamp_seconds",
    "Start time of the last complete backup, in Unix seconds; 0 if there is none",
  );
  const verified = registry.gauge(
    "kubun_backup_last_verification_timestamp_seconds",
    "Time of the last successful verification, in Unix seconds; 0 if there is none",
  );
  const failed = registry.gauge("kubun_backup_failed", "1 if the last backup or verification failed");
  const incomplete = registry.gauge("kubun_backup_incomplete", "1 if the newest usable backup leaves out data");
  const late = registry.gauge("kubun_backup_overdue", "1 if a scheduled backup is overdue");
  const lost = registry.gauge("kubun_backup_copy_lost", "1 if a copy is lost and no later backup has replaced it");
  for (const each of locations) {
    const labels = formatLabels({ location: each.location });
    success.set(seconds(each.lastCompleteTime), labels);
    verified.set(seconds(each.lastVerificationTime), labels);
    const needsRepair =
      damaged?.items.some(({ spec }) => spec.error && spec.target.location === each.location) === true;
    failed.set(Number(needsRepair || each.failed !== undefined || each.damaged !== undefined), labels);
    incomplete.set(Number(each.newest !== undefined && !isBackupComplete(each.newest)), labels);
    lost.set(Number(each.lost.length > 0), labels);
    late.set(Number(each.late.length > 0), labels);
  }
  return registry.format();
}
