/** Measures this process's CPU time and memory. */
import type { Clock } from "#lib/base/index.ts";

export interface ProcessResourceUsage {
  /** User and system time of all threads. */
  readonly cpuMicroseconds: number;
  readonly peakRssMegabytes: number;
}

/** Sampling interval. Each sample takes a millisecond or more. */
const sampleMs = 1_000;

export function rssMegabytes(): number {
  return process.memoryUsage.rss() / 2 ** 20;
}

export function trackProcessUsage(clock: Clock): { stop(): ProcessResourceUsage } {
  const before = process.cpuUsage();
  let peakRssMegabytes = 0;
  let cancel = () => {};
  const sample = () => {
    peakRssMegabytes = Math.max(peakRssMegabytes, rssMegabytes());
    cancel = clock.after(sampleMs, sample);
  };
  sample();
  return {
    stop() {
      cancel();
      const { user, system } = process.cpuUsage(before);
      return { cpuMicroseconds: user + system, peakRssMegabytes: Math.max(peakRssMegabytes, rssMegabytes()) };
    },
  };
}
