/** Runs Restores, retries them after errors, and decides when to give up. */
import { undefinedIfNotFound } from "#api/client/index.ts";
import { defineController, PermanentError, type PhaseFailure, runPhases } from "#control/controllers/public.ts";
import { shortLine } from "#lib/base/index.ts";
import { hasUnacknowledgedWarnings, isBackupFinished } from "../../api/backups.ts";
import { backups } from "../../api/kinds/backup.ts";
import { type Restore, restores, type RestoreStatus } from "../../api/kinds/restore.ts";
import { ResticError } from "../../restic/index.ts";
import { backupControllerIdentity, backupPermissions, restorePendingMs } from "../descriptor.ts";
import type { BackupOptions } from "../engine.ts";
import { requestVerification } from "../status.ts";

const retryMs = { first: 2_000, max: 60_000 };
/** An interactive restore gives up after failing for this long, which is enough for an agent to restart. */
const failingMsMax = 60_000;
const warningsMax = 50;
const warningLengthMax = 1_000;

export const restoreController = defineController<Restore, BackupOptions>({
  name: "restore-controller",
  identity: backupControllerIdentity,
  permissions: backupPermissions,
  for: restores,
  concurrency: 4,
  setUp({ world, client, recorder, options: { backups: engine, chooseNodeForVolumes } }, informer) {
    async function advance(restore: Restore, signal: AbortSignal): Promise<RestoreStatus> {
      if (engine === undefined || chooseNodeForVolumes === undefined)
        throw new PermanentError("this cluster has no backups");
      const context = { world, client, engine, signal };
      const { spec, status } = restore;
      const backup = await undefinedIfNotFound(client.get(backups, { name: spec.backupName }));
      if (backup === undefined || backup.spec.discard)
        throw new PermanentError(`there is no backup ${spec.backupName}`);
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
        warnings: [
          ...warnings.slice(0, warningsMax).map((text) => shortLine(text, warningLengthMax)),
          ...(warnings.length > warningsMax ? [`further warnings were omitted: ${warnings.length - warningsMax}`] : []),
        ],
      };
    }

    /** A verification records the damage, and may repair it in time for a retry. Rethrows the error. */
    async function verifyIfDamaged({ spec, status }: Restore, error: unknown): Promise<never> {
      const isNew =
        error instanceof ResticError && error.reason === "Damaged" && !status?.error?.includes(" is damaged");
      if (isNew) await requestVerification({ world, client }, spec.backupName);
      throw error;
    }

    /** The garbage collector would delete the Restores that this one owns along with it. */
    const isOwner = ({ metadata }: Restore) =>
      [...informer.list()].some((other) => other.metadata.ownerReferences?.some(({ uid }) => uid === metadata.uid));

    const runner = runPhases({ client, world }, informer, {
      resource: restores,
      advance: (restore, signal) => advance(restore, signal).catch((error: unknown) => verifyIfDamaged(restore, error)),
      afterError,
      backoffMs: (failingMs) => Math.min(retryMs.max, Math.max(retryMs.first, failingMs / 4)),
      isKept: (restore) =>
        hasUnacknowledgedWarnings(restore) || restore.status?.rewoundToTime !== undefined || isOwner(restore),
      report(restore, { error }) {
        if (error !== undefined && error !== restore.status?.error)
          recorder.event(restore, { type: "Warning", reason: "RestoreFailed", message: error });
      },
    });
    return {
      ...runner,
      reconcile: async (restore, name) =>
        engine?.isRestorePending() ? { requeueAfterMs: restorePendingMs } : runner.reconcile(restore, name),
    };
  },
});

/** An automatic restore retries forever, because its pods are waiting. Meanwhile `agent status` reports the error. */
function afterError({ spec, status }: Restore, { message, isPermanent, failingMs }: PhaseFailure): RestoreStatus {
  const isAwaited = (spec.policy ?? "Always") === "Always";
  const givesUp = isPermanent || (isAwaited && failingMs >= failingMsMax);
  return { phase: "Pending", ...status, error: message, ...(givesUp && { phase: "Failed" }) };
}
