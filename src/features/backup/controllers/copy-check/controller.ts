/**
 * Checks that the copies of all backups still exist, and starts a new backup when a copy is lost
 * (docs/internals/backups.md#checking-that-copies-exist). The work queue is keyed by location. The check writes a
 * status only when its result changes.
 */
import { resourceReferences } from "#api/client/index.ts";
import { isNodeReady } from "#api/index.ts";
import {
  type ControllerDescriptor,
  createIfAbsent,
  watch,
  watchChanges,
  LongRunningReconciles,
} from "#control/controllers/public.ts";
import { exactBackoffMs } from "#lib/base/index.ts";
import { finishedBackups, isBackupFinished, backupSequenceOf } from "../../api/backups.ts";
import { passwordGenerationOf } from "../../api/generations.ts";
import { type Backup, backups, backupSchedules } from "../../api/kinds/backup.ts";
import { restores } from "../../api/kinds/restore.ts";
import { backupControllerIdentity, backupPermissions, restorePendingMs } from "../descriptor.ts";
import type { BackupOptions } from "../engine.ts";
import { requestVerification } from "../status.ts";
import type { BackupCopyCheck } from "./copy-check.ts";
import { planReplacementBackup } from "./plan.ts";

const periodMs = 30_000;
/** Exponential backoff between replacement backups, in case a host keeps losing every new copy. */
const replacementBackoff = { initialMs: 60_000, maxMs: 6 * 3_600_000 };

interface Replacements {
  /** The number of recent replacement backups, not counting the latest. */
  readonly count: number;
  /** The time of the last replacement, on the monotonic clock. */
  readonly atMs: number;
}

export const backupCopyCheckController: ControllerDescriptor<BackupOptions> = {
  name: "backup-copy-check-controller",
  identity: backupControllerIdentity,
  permissions: backupPermissions,
  concurrency: 4,
  setUp({ world, client, informers, recorder, options: { backups: engine } }) {
    if (engine === undefined) return { watches: [], reconcile: async () => undefined };
    const runs = new LongRunningReconciles();
    const context = { world, client, engine, signal: runs.stopped };
    const allBackups = informers.informer(backups);
    const schedules = informers.informer(backupSchedules);
    const allRestores = informers.informer(restores);
    const nodes = informers.informer(resourceReferences.nodes);
    /** Both maps are keyed by location. Each password generation has its own repositories, and so its own check. */
    const checks = new Map<string, Map<string, BackupCopyCheck>>();
    const replacements = new Map<string, Replacements>();
    const locationOf = ({ spec }: Backup) => spec.target.location;

    async function replaceLost(location: string): Promise<void> {
      const nowMs = world.clock.monotonicMs();
      const { count, atMs } = replacements.get(location) ?? { count: 0, atMs: -Infinity };
      if (nowMs - atMs < exactBackoffMs(replacementBackoff, count)) return;
      const replacement = planReplacementBackup({
        location,
        backups: [...allBackups.list()],
        schedules: [...schedules.list()],
        restores: [...allRestores.list()],
        nodes: [...nodes.list()],
        nowMs: world.clock.now(),
      });
      if (replacement === undefined) return;
      await createIfAbsent(client, backups, replacement.backup);
      const wasRecent = nowMs - atMs < 2 * replacementBackoff.maxMs;
      replacements.set(location, { atMs: nowMs, count: wasRecent ? count + 1 : 0 });
      const message = `A copy is lost, so the backup ${replacement.backup.metadata.name} was started to replace it`;
      recorder.event(replacement.lost, { type: "Warning", reason: "BackupCopyLost", message });
    }

    return {
      watches: [
        watch(allBackups, (backup) => (isBackupFinished(backup) ? [locationOf(backup)] : [])),
        watchChanges(nodes, (change, enqueue) => {
          if (change.type === "updated" && isNodeReady(change.old) === isNodeReady(change.object)) return;
          for (const location of checks.keys()) enqueue(location);
        }),
        ...[schedules, allRestores].map(({ synced }) => ({ synced, start: () => () => undefined })),
      ],
      stop: () => runs.stop(),
      async reconcile(location) {
        if (engine.isRestorePending()) return { requeueAfterMs: restorePendingMs };
        const all = [...allBackups.list()];
        const ended = finishedBackups(all).filter((each) => locationOf(each) === location);
        if (ended.length === 0) {
          checks.delete(location);
          replacements.delete(location);
          return undefined;
        }
        const { BackupCopyCheck } = await import("./copy-check.ts");
        const byGeneration = checks.getOrInsert(location, new Map());
        let hasChanged = false;
        for (const [generation, group] of Map.groupBy(ended, passwordGenerationOf)) {
          const check = byGeneration.getOrInsertComputed(
            generation,
            () => new BackupCopyCheck(context, (name) => nodes.get(name)),
          );
          const outcome = await check.run(group, all, backupSequenceOf(ended[0]!));
          hasChanged ||= outcome.hasChanged;
          if (outcome.suspect !== undefined) await requestVerification(context, outcome.suspect.metadata.name);
        }
        // If the check changed a status, the informer requeues this location.
        if (!hasChanged) await replaceLost(location);
        return { requeueAfterMs: periodMs };
      },
    };
  },
};
