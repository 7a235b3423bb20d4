/** Gives back memory that a process no longer needs. No timer of this file keeps the process alive. */
import { collectGarbageWhenIdle, meterBusyShare } from "#lib/base/io.ts";
import { unmapUnusedCode } from "#lib/linux/io.ts";
import { expireCaches, expiryIntervalMs } from "#lib/cache/index.ts";

const windowMs = 10_000;
/** A process that uses less than this share of one core counts as idle. */
const idleShare = 0.05;

/** Each process of the agent calls this function once. */
export function releaseMemoryWhenIdle(): void {
  setInterval(expireCaches, expiryIntervalMs).unref();
  dropCompiledCodeOnce();
  collectGarbageWhenIdle();
}

/**
 * The start of a process runs much code that never runs again: 25 MB of a server (decision 0077). All compiled code is
 * dropped when the process is idle for the first time. Code that is still needed is compiled again, which would slow down
 * a busy process.
 */
function dropCompiledCodeOnce(): void {
  const busyShare = meterBusyShare();
  let looks = 0;
  const timer = setInterval(() => {
    const isBusy = busyShare() > idleShare;
    // The first window holds the start itself.
    if (looks++ === 0 || isBusy) return;
    clearInterval(timer);
    // `shrink` does its work after this callback has returned.
    Bun.shrink();
    setTimeout(unmapUnusedCode, 1000).unref();
  }, windowMs).unref();
}
