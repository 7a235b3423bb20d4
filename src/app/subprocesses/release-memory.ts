/** Releases memory that a process no longer needs. None of these timers keeps the process alive. */
import { collectGarbageWhenIdle, createCpuUsageMeter } from "#lib/base/io.ts";
import { unmapUnusedCode } from "#lib/linux/io.ts";
import { expireCaches, expiryIntervalMs } from "#lib/cache/index.ts";

/** A process that uses less than this share of one core counts as idle. */
const idleShare = 0.05;

/** Call once in each of the agent's processes. */
export function releaseMemoryWhenIdle(): void {
  setInterval(expireCaches, expiryIntervalMs).unref();
  // Mapping a page again costs far less than compiling a function again, so a short pause is enough.
  onceIdleFor(1000, unmapUnusedCode);
  onceIdleFor(10_000, dropCompiledCode);
  collectGarbageWhenIdle();
}

/**
 * Drops all JIT-compiled code. Startup runs a lot of code that never runs again: 25 MB on a server. Code that is still
 * needed gets recompiled, which would slow down a busy process.
 */
function dropCompiledCode(): void {
  // `shrink` does its work after the current task has ended.
  Bun.shrink();
  setTimeout(unmapUnusedCode, 1000).unref();
}

/** Calls `release` after the first window in which the process is idle. */
function onceIdleFor(windowMs: number, release: () => void): void {
  const busyShare = createCpuUsageMeter();
  let looks = 0;
  const timer = setInterval(() => {
    const isBusy = busyShare() > idleShare;
    // Skip the first window, which covers startup.
    if (looks++ === 0 || isBusy) return;
    clearInterval(timer);
    release();
  }, windowMs).unref();
}
