/** The start of a process runs much code that never runs again (decision 0077). */
import { unmapUnusedCode } from "#lib/linux/io.ts";

const windowMs = 10_000;
/** The share of one core below which a process counts as idle. */
const idleShare = 0.05;

/**
 * Drops all compiled code once, when the process is idle for the first time: 25 MB of a server. Code that is still needed
 * is compiled again, which would slow down a busy process.
 */
export function releaseMemoryWhenIdle(): void {
  let usedMs = 0;
  const timer = setInterval(() => {
    const { user, system } = process.cpuUsage();
    const before = usedMs;
    usedMs = (user + system) / 1000;
    if (before === 0 || usedMs - before > windowMs * idleShare) return;
    clearInterval(timer);
    // `shrink` does its work after this callback has returned.
    Bun.shrink();
    setTimeout(unmapUnusedCode, 1000).unref();
  }, windowMs).unref();
}
