/**
 * Runs, verifies and deletes Backups. The work queue is keyed by location, so these operations never use a repository
 * concurrently.
 */
import { formatTime } from "#api/index.ts";
import { type ControllerDescriptor, deleteObject, watch, LongRunningReconciles } from "#control/controllers/public.ts";
import { errorMessage } from "#lib/base/index.ts";
import { compareBackups, isBackupFinished, isVerificationPending } from "../../api/backups.ts";
import { passwordGenerationOf } from "../../api/generations.ts";
import { type Backup, backups, type BackupStatus } from "../../api/kinds/backup.ts";
import { backupControllerIdentity, backupPermissions, restorePendingMs } from "../descriptor.ts";
import type { BackupOptions } from "../engine.ts";
import { patchBackupStatus } from "../status.ts";

/**
 * A new leader restarts an interrupted backup, up to this many attempts. The limit stops a backup that crashes every
 * leader. It is generous because slow servers that restart together may change leaders several times.
 */
const attemptsMax = 8;
const discardRetryMs = 60_000;
/** An inconclusive verification is retried after a quarter of the time for which it has been failing. */
const verificationRetryMs = { min: 10_000, max: 3_600_000 };

/** Poll interval while a backup waits for a credential rotation. */
const heldMs = 2_000;

export const backupController: ControllerDescriptor<BackupOptions> = {
  name: "backup-controller",
  identity: backupControllerIdentity,
  permissions: backupPermissions,
  // A stalled target occupies one work queue worker for a long time, and must not block other targets.
  concurrency: 8,
  setUp({ world, client, informers, recorder, options: { backups: engine } }) {
    if (engine === undefined) return { watches: [], reconcile: async () => undefined };
    const runs = new LongRunningReconciles();
    const contextOf = (signal: AbortSignal) => ({ world, client, engine, signal });
    const warn = (backup: Backup, reason: string, message: string) =>
      recorder.event(backup, { type: "Warning", reason, message });
    /** Monotonic time of the next deletion attempt, by location. */
    const discardPausedUntil = new Map<string, number>();
    /** When verifications became inconclusive, and when to retry, on the monotonic clock and by location. */
    const retries = new Map<string, { readonly sinceMs: number; dueMs: number }>();

    async function make(backup: Backup, others: readonly Backup[], sequence: number): Promise<void> {
      const { BackupRun } = await import("./backup-run.ts");
      const status: BackupStatus =
        (backup.status?.attempts ?? 0) >= attemptsMax
          ? {
              phase: "Failed",
              errors: [`the backup was interrupted ${attemptsMax} times`],
              completionTime: formatTime(world.clock.now()),
            }
          : await runs.run(backup, (signal) => new BackupRun(contextOf(signal), backup, others).run(sequence));
      await patchBackupStatus(client, backup, { ...status, message: null });
      if (status.errors?.[0] !== undefined) warn(backup, "BackupFailed", status.errors[0]);
      for (const repair of status.repairs ?? []) warn(backup, "BackupRepositoryRepaired", repair);
    }

    async function verify(backup: Backup, all: readonly Backup[]): Promise<void> {
      const { BackupVerification } = await import("./verify.ts");
      const found = await runs.run(backup, (signal) => new BackupVerification(contextOf(signal), backup).run());
      const { errors, failedRepositories, uncheckedRepositories, repairs } = found;
      const result = {
        sequence: nextOf(all, ({ verification }) => verification?.sequence),
        time: formatTime(world.clock.now()),
        error: errors.join("; ") || null,
        keyMismatchError: found.keyMismatchError ?? null,
        failedRepositories,
        omissions: found.omissions.size > 0 ? [...found.omissions] : null,
      };
      const isConclusive = errors.length > 0 || uncheckedRepositories.length === 0;
      const verification = {
        request: backup.spec.verificationRequest,
        uncheckedRepositories: uncheckedRepositories.length > 0 ? uncheckedRepositories : null,
        ...(isConclusive && result),
      };
      await patchBackupStatus(client, backup, { verification, repairs: repairs.length > 0 ? repairs : null });
      if (result.error !== null) warn(backup, "BackupVerificationFailed", result.error);
      for (const repair of repairs) warn(backup, "BackupRepositoryRepaired", repair);
    }

    /** Retries the newest inconclusive verification if that is due. Returns the time until the next call. */
    async function retryVerification(location: string, kept: readonly Backup[]): Promise<number> {
      const backup = kept.findLast(({ status }) => status?.verification?.uncheckedRepositories?.length);
      if (backup === undefined) {
        retries.delete(location);
        return Infinity;
      }
      const { min, max } = verificationRetryMs;
      const startMs = world.clock.monotonicMs();
      const retry = retries.getOrInsert(location, { sinceMs: startMs, dueMs: startMs + min });
      if (startMs < retry.dueMs) return retry.dueMs - startMs;

      const { isWorthRetrying } = await import("./verify.ts");
      if (await runs.run(backup, (signal) => isWorthRetrying(contextOf(signal), backup))) await verify(backup, kept);
      const endMs = world.clock.monotonicMs();
      retry.dueMs = endMs + Math.min(max, Math.max(min, (endMs - retry.sinceMs) / 4));
      return 0;
    }

    async function discard(location: string, discarded: readonly Backup[]): Promise<void> {
      const { discardBackups } = await import("./discard.ts");
      const failures = await discardBackups(contextOf(runs.stopped), discarded).catch((error: unknown) => {
        runs.stopped.throwIfAborted();
        return new Map(discarded.map((backup) => [backup, errorMessage(error)]));
      });
      if (failures.size > 0) discardPausedUntil.set(location, world.clock.monotonicMs() + discardRetryMs);
      for (const backup of discarded) {
        const discardError = failures.get(backup);
        if (discardError === undefined) await deleteObject(client, backups, backup);
        else await patchBackupStatus(client, backup, { discardError });
      }
      const [first] = failures;
      if (first !== undefined) warn(first[0], "BackupNotDeleted", first[1]);
    }

    const informer = informers.informer(backups);
    return {
      watches: [
        watch(informer, ({ spec }) => [spec.target.location]),
        runs.watch(informer, ({ spec }) => spec.discard === true),
      ],
      stop: () => runs.stop(),
      async reconcile(location) {
        if (engine.isRestorePending()) return { requeueAfterMs: restorePendingMs };
        // A finished backup must never run again, so read from the API instead of the possibly stale informer cache.
        const { items } = await client.list(backups, {});
        const all = items.filter(({ spec }) => spec.target.location === location).sort(compareBackups);
        const discarded = all.filter(({ spec }) => spec.discard);
        const kept = all.filter(({ spec }) => !spec.discard);
        const pauseMs = (discardPausedUntil.get(location) ?? 0) - world.clock.monotonicMs();
        if (pauseMs <= 0) discardPausedUntil.delete(location);
        const waiting = kept.find((each) => !isBackupFinished(each));
        const isHeld = waiting !== undefined && waiting.status === undefined && (await engine.isPasswordExposed());
        const unfinished = isHeld ? undefined : waiting;
        const unverified = kept.find(isVerificationPending);
        // Delete backups first, to free space.
        const due = discarded.filter(({ status }) => pauseMs <= 0 || status?.discardError === undefined);
        if (due.length > 0) {
          for (const group of Map.groupBy(due, passwordGenerationOf).values()) await discard(location, group);
        } else if (unfinished)
          await make(
            unfinished,
            kept.filter(isBackupFinished),
            // A loss may refer to the number of a deleted backup, which must not be used again.
            nextOf(items, ({ sequence = 0, lostAtSequence = 0 }) => Math.max(sequence, lostAtSequence)),
          );
        else if (unverified) await verify(unverified, all);
        else if (isHeld) return { requeueAfterMs: heldMs };
        else {
          const waitMs = Math.min(await retryVerification(location, kept), pauseMs > 0 ? pauseMs : Infinity);
          return waitMs === Infinity ? undefined : { requeueAfterMs: waitMs };
        }
        return { requeueAfterMs: 0 };
      },
    };
  },
};

/** Returns the next value of a counter stored in the Backup statuses. */
const nextOf = (all: readonly Backup[], counterOf: (status: BackupStatus) => number | undefined): number =>
  Math.max(0, ...all.map(({ status }) => (status && counterOf(status)) ?? 0)) + 1;
