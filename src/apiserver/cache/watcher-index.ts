/** Finds the watchers that an event may concern, without visiting the others. */
import type { CacheEvent } from "./entry.ts";
import type { WatchTrigger } from "./field-index.ts";

export interface CacheWatcher {
  readonly trigger: WatchTrigger | undefined;
  deliver(event: CacheEvent): void;
  /** Everything up to `revision` has been delivered. */
  bookmark(revision: number): void;
  /** The cache missed events or the server is closing, so the client must restart its watch. */
  end(): void;
}

/** Most trigger values have a single watcher, and a Set for it would take half a kilobyte. */
type Watchers = CacheWatcher | Set<CacheWatcher>;

interface TriggeredWatchers {
  readonly valueOf: WatchTrigger["valueOf"];
  readonly byValue: Map<string, Watchers>;
}

/** A watcher may delete itself while it receives an event. */
export class WatcherIndex {
  readonly #untriggered = new Set<CacheWatcher>();
  readonly #byField = new Map<string, TriggeredWatchers>();

  add(watcher: CacheWatcher): void {
    if (watcher.trigger === undefined) return void this.#untriggered.add(watcher);
    const { field, value, valueOf } = watcher.trigger;
    const { byValue } = this.#byField.getOrInsertComputed(field, () => ({ valueOf, byValue: new Map() }));
    const others = byValue.get(value);
    if (others instanceof Set) others.add(watcher);
    else byValue.set(value, others === undefined ? watcher : new Set([others, watcher]));
  }

  /** Ignores an unknown watcher. */
  delete(watcher: CacheWatcher): void {
    if (watcher.trigger === undefined) return void this.#untriggered.delete(watcher);
    const { field, value } = watcher.trigger;
    const byValue = this.#byField.get(field)?.byValue;
    const watchers = byValue?.get(value);
    const wasLast = watchers instanceof Set ? watchers.delete(watcher) && watchers.size === 0 : watchers === watcher;
    if (wasLast) byValue!.delete(value);
    if (byValue?.size === 0) this.#byField.delete(field);
  }

  /** Delivers to the watchers without a trigger, and to those whose trigger matches the new or the previous object. */
  deliver(event: CacheEvent): void {
    for (const watcher of this.#untriggered) watcher.deliver(event);
    for (const { valueOf, byValue } of this.#byField.values()) {
      const now = valueOf(event.entry);
      const before = event.previous === undefined ? now : valueOf(event.previous);
      deliverTo(byValue.get(now), event);
      if (before !== now) deliverTo(byValue.get(before), event);
    }
  }

  all(): readonly CacheWatcher[] {
    const triggered = this.#byField.values().flatMap(({ byValue }) => byValue.values());
    return [...this.#untriggered, ...triggered.flatMap((each) => (each instanceof Set ? each : [each]))];
  }
}

function deliverTo(watchers: Watchers | undefined, event: CacheEvent): void {
  if (watchers instanceof Set) for (const watcher of watchers) watcher.deliver(event);
  else watchers?.deliver(event);
}
