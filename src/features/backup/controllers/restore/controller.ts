/** Runs Restores, retries them after errors, and decides when to give up. */
import { undefinedIfNotFound } from "#api/client/index.ts";
import { formatTime, parseTime } from "#api/index.ts";
import { defineController, deleteObject, writeStatus } from "#control/controllers/public.ts";
import { errorMessage, pollDelayMs } from "#lib/base/index.ts";
import { hasUnacknowledgedWarnings, isBackupFinished, isRestoreFinished } from "../../api/backups.ts";
import { backups } from "../../api/kinds/backup.ts";
import { type Restore, restores, type RestoreStatus } from "../../api/kinds/restore.ts";
import { backupControllerIdentity, LongRunningReconciles, backupPermissions, restorePendingMs } from "../descriptor.ts";
import type { BackupOptions } from "../engine.ts";
import { PermanentRestoreError } from "./restore-copies.ts";

const pollMs = 1_000;
const retryMs = { first: 2_000, max: 60_000 };
/** An interactive restore gives up after failing for this long, which is enough for an agent to restart. */
const failingMsMax = 60_000;
/**
 * Successful Restores are deleted after this time. Failed Restores, and Restores with unseen warnings, are left for the
 * user to delete.
 */
const succeededMs = 60 * 60_000;
const warningsMax = 50;
const warningLengthMax = 1_000;

export const restoreController = defineController<Restore, BackupOptions>({
  name: "restore-controller",
  identity: backupControllerIdentity,
  permissions: backupPermissions,
  for: restores,
  concurrency: 4,
  setUp({ world, client, recorder, options: { backups: engine, chooseNodeForVolumes } }, informer) {
    const runs = new LongRunningReconciles();
    /** Monotonic times of the first consecutive error and of the next attempt, by Restore name. */
    const failures = new Map<string, { readonly sinceMs: number; readonly retryAtMs: number }>();

    async function advance(restore: Restore, signal: AbortSignal): Promise<RestoreStatus> {
      if (engine === undefined || chooseNodeForVolumes === undefined)
        throw new PermanentRestoreError("this cluster has no backups");
      const context = { world, client, engine, signal };
      const { spec, status } = restore;
      const backup = await undefinedIfNotFound(client.get(backups, { name: spec.backupName }));
      if (backup === undefined || backup.spec.discard)
        throw new PermanentRestoreError(`there is no backup ${spec.backupName}`);
      if (!isBackupFinished(backup)) return { phase: "Pending", message: "waiting for the backup to finish" };
      if (spec.volumes) {
        const volumes = new (await import("./restore-volumes.ts")).VolumeRestore(context, restore, backup);
        return status?.phase === "Restoring" ? volumes.carryOut() : volumes.plan(chooseNodeForVolumes);
      }
      if (spec.hostPath) {
        const hostPath = new (await import("./restore-host-path.ts")).HostPathRestore(context, restore, backup);
        return status?.phase === "Restoring" ? hostPath.carryOut() : hostPath.plan();
      }
      if (status?.phase !== "Restoring") return { phase: "Restoring" };
      const { message, warnings } = spec.namespace
        ? await (await import("./restore-namespace.ts")).restoreNamespace(context, restore, backup)
        : await (await import("./restore-images.ts")).restoreImages(context, backup);
      return {
        phase: "Succeeded",
        message,
        warnings: warnings.slice(0, warningsMax).map((text) => text.slice(0, warningLengthMax)),
      };
    }

    /**
     * An automatic restore retries forever, because its pods are waiting. Meanwhile `agent status` reports the error.
     */
    function afterError({ spec, status, metadata }: Restore, error: unknown): RestoreStatus {
      const nowMs = world.clock.monotonicMs();
      const { sinceMs = nowMs } = failures.get(metadata.name!) ?? {};
      const pauseMs = Math.min(retryMs.max, Math.max(retryMs.first, (nowMs - sinceMs) / 4));
      failures.set(metadata.name!, { sinceMs, retryAtMs: nowMs + pauseMs });
      const isAwaited = (spec.policy ?? "Always") === "Always";
      const givesUp = error instanceof PermanentRestoreError || (isAwaited && nowMs - sinceMs >= failingMsMax);
      return { phase: "Pending", ...status, error: errorMessage(error), ...(givesUp && { phase: "Failed" }) };
    }

    async function clearAway(restore: Restore) {
      const { metadata, status } = restore;
      const isOwner = (each: Restore) => each.metadata.ownerReferences?.some(({ uid }) => uid === metadata.uid);
      if (status!.phase === "Failed" || hasUnacknowledgedWarnings(restore)) return undefined;
      const leftMs = (parseTime(status!.lastTransitionTime) ?? 0) + succeededMs - world.clock.now();
      // Keep a Restore that owns other Restores, because the garbage collector would delete those too.
      if (leftMs > 0 || [...informer.list()].some(isOwner))
        return { requeueAfterMs: leftMs > 0 ? leftMs : succeededMs };
      await deleteObject(client, restores, restore);
      return undefined;
    }

    return {
      watches: [runs.watch(informer)],
      memories: [{ forget: (name) => void failures.delete(name) }],
      stop: () => runs.stop(),
      async reconcile(_cached, name) {
        if (engine?.isRestorePending()) return { requeueAfterMs: restorePendingMs };
        const pauseMs = (failures.get(name)?.retryAtMs ?? 0) - world.clock.monotonicMs();
        if (pauseMs > 0) return { requeueAfterMs: pauseMs };
        // A finished phase must never run again, so read from the API instead of the possibly stale informer cache.
        const restore = await client.get(restores, { name });
        if (isRestoreFinished(restore)) return clearAway(restore);
        const next = await runs.run(restore, (signal) =>
          advance(restore, signal).then(
            (status) => {
              failures.delete(name);
              return status;
            },
            (error: unknown) => {
              signal.throwIfAborted();
              return afterError(restore, error);
            },
          ),
        );
        const { phase, lastTransitionTime, error } = restore.status ?? {};
        const status = {
          ...next,
          lastTransitionTime: next.phase === phase ? lastTransitionTime! : formatTime(world.clock.now()),
        };
        // Re-read the object, so that a conflict with a label change during the long run does not restart the work.
        const latest = await client.get(restores, { name });
        if (latest.metadata.uid === restore.metadata.uid) await writeStatus(client, restores, latest, status);
        if (next.error !== undefined && next.error !== error) {
          recorder.event(restore, { type: "Warning", reason: "RestoreFailed", message: next.error });
        }
        return {
          requeueAfterMs: pollDelayMs(pollMs, world.clock.now() - (parseTime(status.lastTransitionTime) ?? Infinity)),
        };
      },
    };
  },
});
