/** Scheduled backups. Old backups are deleted when there are more than `keep`. */
import type { Cancel, World } from "#lib/base/index.ts";
import { backupName, backupNames } from "./backup.ts";
import type { BackupLocation } from "./location.ts";

export interface ScheduleOptions {
  readonly world: Pick<World, "clock" | "log">;
  /** Returns the next scheduled time after `ms`, in ms since the epoch. */
  readonly nextAfter: (ms: number) => number;
  /** Makes a backup in the location. */
  readonly save: () => Promise<void>;
  readonly location: BackupLocation;
  readonly keep: number;
}

export interface Schedule {
  /** Resolves when the backup that is being made is done. */
  stop(): Promise<void>;
}

/** A timer cannot wait longer than about 24 days, so long waits are divided. */
const waitMaxMs = 24 * 60 * 60 * 1000;

export function startSchedule(options: ScheduleOptions): Schedule {
  const { world, nextAfter } = options;
  const log = world.log.with({ component: "backup" });
  let cancel: Cancel = () => undefined;
  let running = Promise.resolve();
  let isStopped = false;

  const run = async (): Promise<void> => {
    try {
      await options.save();
      await removeOld(options);
    } catch (error) {
      // The next backup is made as scheduled. No old backup is deleted.
      log.error("a scheduled backup failed", { location: options.location.description, error });
    }
  };

  function wait(untilMs: number): void {
    const leftMs = untilMs - world.clock.now();
    cancel = world.clock.after(Math.min(Math.max(0, leftMs), waitMaxMs), () => {
      // The clock may have been set back.
      if (world.clock.now() < untilMs) return wait(Math.min(untilMs, nextAfter(world.clock.now())));
      running = run().then(() => {
        if (!isStopped) wait(nextAfter(world.clock.now()));
      });
    });
  }

  wait(nextAfter(world.clock.now()));
  return {
    stop() {
      isStopped = true;
      cancel();
      return running;
    },
  };
}

async function removeOld({ world, location, keep }: ScheduleOptions): Promise<void> {
  const present = backupNames((await location.list()).map(({ name }) => name));
  // If the clock was set back, backups from before seem to be newer than this one.
  const own = backupName(new Date(world.clock.now()).toISOString());
  const names = [...present.filter((name) => name > own), ...present.filter((name) => name <= own)];
  for (const name of names.slice(0, Math.max(0, names.length - keep))) await location.remove(name);
}
