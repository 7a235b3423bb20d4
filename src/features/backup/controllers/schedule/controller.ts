/** Reconciles BackupSchedules by applying the decisions of `plan.ts`. */
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { formatTime, parseTime } from "#api/index.ts";
import {
  createIfAbsent,
  defineController,
  ignoreConflictOrNotFound,
  watch,
  writeStatus,
} from "#control/controllers/public.ts";
import { newBackupName } from "../../api/backups.ts";
import type { BackupSchedule } from "../../api/index.ts";
import { backupRules } from "../../api/kinds/backup-rule.ts";
import { type Backup, backups, backupSchedules } from "../../api/kinds/backup.ts";
import { restores } from "../../api/kinds/restore.ts";
import { retentionExceptionsOf } from "../../api/retention.ts";
import { backupControllerIdentity, backupPermissions, restorePendingMs } from "../descriptor.ts";
import type { BackupOptions } from "../engine.ts";
import { planBackupSchedule } from "./plan.ts";

/** Also the interval at which an overdue backup is reported. */
const requeueMsMax = 30 * 60_000;

export const backupScheduleController = defineController<BackupSchedule, BackupOptions>({
  name: "backup-schedule-controller",
  identity: backupControllerIdentity,
  permissions: backupPermissions,
  for: backupSchedules,
  concurrency: 1,
  setUp({ world, client, informers, recorder, options }, schedules) {
    const written = createWriteTracker(schedules);
    const change = ({ metadata: { name = "", resourceVersion } }: Backup, spec: Partial<Backup["spec"]>) =>
      ignoreConflictOrNotFound(
        client.patch(backups, { name }, { metadata: { resourceVersion }, spec }, { type: "merge" }),
      );
    return {
      watches: [watch(informers.informer(backups), ({ spec }) => (spec.scheduleName ? [spec.scheduleName] : []))],
      memories: [written],
      async reconcile(schedule, name) {
        if (options.backups?.isRestorePending()) return { requeueAfterMs: restorePendingMs };
        const { target } = schedule.spec;
        // These lists decide which data is deleted, so read them from the API instead of the informer cache.
        const [all, volumes, rules, restoring] = await Promise.all([
          client.list(backups, {}),
          client.list(resourceReferences.persistentVolumes, { metadataOnly: true }),
          client.list(backupRules, {}),
          client.list(restores, {}),
        ]);
        const nowMs = world.clock.now();
        const plan = planBackupSchedule({
          schedule,
          // Backups in a location that the schedule no longer uses are left to the user.
          backups: all.items.filter(
            ({ spec }) => spec.scheduleName === name && spec.target.location === target.location,
          ),
          ...retentionExceptionsOf(volumes.items, rules.items, restoring.items),
          nowMs,
        });
        if (plan.isDue) {
          await createIfAbsent(client, backups, {
            metadata: { name: newBackupName(name, nowMs, all.items) },
            spec: { target, scheduleName: name },
          });
        }
        if (plan.verify) await change(plan.verify, { verificationRequest: formatTime(nowMs) });
        for (const backup of plan.discard) await change(backup, { discard: true });
        written.wrote(
          name,
          (await writeStatus(client, backupSchedules, schedule, plan.status))?.metadata.resourceVersion,
        );

        const { nextScheduleTime, overdueTime, lastSuccessfulTime = "never" } = plan.status;
        if ((parseTime(overdueTime) ?? Infinity) <= nowMs) {
          const message = `A backup is overdue. Last successful backup: ${lastSuccessfulTime}`;
          recorder.event(schedule, { type: "Warning", reason: "BackupOverdue", message });
        }
        const waits = [nextScheduleTime, overdueTime]
          .map((time) => (parseTime(time) ?? 0) - nowMs)
          .filter((ms) => ms > 0);
        return { requeueAfterMs: Math.min(requeueMsMax, ...waits) };
      },
    };
  },
});
