/**
 * Caches are per thread, not per cluster. They expire by the oldest running cluster's clock, and are cleared when the
 * last cluster stops.
 */
import { clearCaches, expireCaches, expiryIntervalMs } from "#lib/cache/index.ts";
import type { DrivenTimeline } from "./driven-timeline.ts";

const running = new Set<DrivenTimeline>();

export function scheduleCacheExpiry(timeline: DrivenTimeline): void {
  const expire = (): void => {
    const [oldest] = running;
    if (oldest === timeline) expireCaches();
    timeline.after(expiryIntervalMs, expire);
  };
  running.add(timeline);
  timeline.after(expiryIntervalMs, expire);
  timeline.ended.addEventListener("abort", () => {
    running.delete(timeline);
    if (running.size === 0) clearCaches();
  });
}
