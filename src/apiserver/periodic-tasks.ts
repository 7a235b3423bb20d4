/** The API server's periodic background tasks. */
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { WatchCache } from "./cache/watch-cache.ts";
import type { ApiServerLimits } from "./limits.ts";

export function startPeriodicTasks(of: {
  readonly world: World;
  readonly cache: WatchCache;
  readonly limits: ApiServerLimits;
}): Cancel {
  const { world, cache, limits } = of;
  /** A bookmark gives an idle watcher a newer resourceVersion to resume from. */
  const sendBookmarks = () => {
    for (const resource of cache.resources())
      for (const watcher of resource.watchers()) watcher.bookmark(cache.revision);
  };
  let previousRevision = 0;
  /** Without this, the event windows of a quiet cluster would grow to their limits and never shrink. */
  const forgetOldEvents = () => {
    for (const resource of cache.resources()) resource.forgetUpTo(previousRevision);
    previousRevision = cache.revision;
  };
  const cancels = [
    repeat(world.clock, limits.watchWindowMs, forgetOldEvents),
    repeat(world.clock, limits.bookmarkIntervalMs, sendBookmarks),
  ];
  return () => cancels.forEach((cancel) => cancel());
}
