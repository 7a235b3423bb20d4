/**
 * Detects a stalled restic. Version 0.14 can hang forever without output when a pack upload fails permanently, for
 * example on a full disk.
 */
import { statfsSync } from "node:fs";
import { type Cancel } from "#lib/base/index.ts";
import { watchProcessIdle } from "#lib/base/io.ts";

const idleMsMax = 5 * 60_000;
const packBytes = 20 * 2 ** 20;

/**
 * @param uploadPath the repository, if restic is writing a backup to a local disk
 * @param onStall receives the error message to use in place of restic's stderr
 */
export function watchForStall(
  pid: number,
  uploadPath: string | undefined,
  onStall: (complaint: string) => void,
): Cancel {
  return watchProcessIdle(pid, (idleMs) => {
    if (uploadPath !== undefined && isFull(uploadPath)) onStall("no space left on device");
    else if (idleMs >= idleMsMax)
      onStall(`restic has been idle for ${idleMsMax / 60_000} minutes; check whether the target is full`);
  });
}

const freeSpacePeriodMs = 50;

/** Polls `findShortage`, and calls `onFull` with the first message that it returns. */
export function watchFreeSpace(findShortage: () => string | undefined, onFull: (complaint: string) => void): Cancel {
  const timer = setInterval(() => {
    try {
      const shortage = findShortage();
      if (shortage === undefined) return;
      clearInterval(timer);
      onFull(shortage);
    } catch {
      // The disk failed, which restic will report.
    }
  }, freeSpacePeriodMs);
  return () => clearInterval(timer);
}

function isFull(directory: string): boolean {
  try {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize < packBytes;
  } catch {
    // The disk failed, so the stall timeout applies.
    return false;
  }
}
