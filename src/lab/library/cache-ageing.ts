/** Caches belong to the thread, not to a cluster. They age by the clock of the oldest cluster, and are emptied after the last one. */
import { clearCaches, expireCaches, expiryIntervalMs } from "#lib/cache/index.ts";
import type { DrivenTimeline } from "./driven-timeline.ts";

const running = new Set<DrivenTimeline>();

export function ageCachesWith(timeline: DrivenTimeline): void {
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
