/**
 * Reads the events that the store has kept from before the watch cache was filled
 * (docs/internals/api-server.md#resuming-watches-after-a-restart).
 */
import type { Clock } from "#lib/base/index.ts";
import type { Storage, StorageEvent, WatchHandle } from "#store/mvcc/index.ts";

/** Every event after the revision `after`, up to and including `upTo`, with the previous values. */
export interface PastEvents {
  readonly after: number;
  readonly upTo: number;
  readonly events: readonly StorageEvent[];
}

/** Clients resume from their last bookmark. A cluster of 5,000 nodes has about 70,000 revisions between two bookmarks. */
const revisionsMax = 100_000;
const bytesMax = 256 * 1024 * 1024;
const timeoutMs = 15_000;

/** Returns undefined if the store has no such events. Rejects if it cannot deliver them within the limits. */
export async function readPastEvents(clock: Clock, storage: Storage, upTo: number): Promise<PastEvents | undefined> {
  const { promise: result, resolve, reject } = Promise.withResolvers<PastEvents | undefined>();
  let watch: WatchHandle | undefined;

  function readAfter(after: number): void {
    if (after >= upTo) return resolve(undefined);
    const events: StorageEvent[] = [];
    let bytes = 0;
    // Every revision has an event for some key, so a watch on all keys is sure to reach `upTo`.
    watch = storage.watch(
      { key: "\0", rangeEnd: "\0", startRevision: after + 1, prevKv: true },
      {
        onEvents(batch, revision) {
          for (const event of batch.filter(({ kv }) => kv.modRevision <= upTo)) {
            events.push(event);
            bytes += event.kv.value.length + (event.prevKv?.value.length ?? 0);
          }
          if (bytes > bytesMax) reject(new Error(`the events exceed ${bytesMax} bytes`));
          else if (revision >= upTo) resolve(withPreviousValues({ after, upTo, events }));
        },
        onClosed: (reason) =>
          reason && reason.compactRevision > after
            ? readAfter(reason.compactRevision)
            : reject(reason ?? new Error("the store closed the watch")),
      },
    );
  }

  const cancelTimer = clock.after(timeoutMs, () => reject(new Error(`timed out after ${timeoutMs} ms`)));
  try {
    readAfter(Math.max(1, upTo - revisionsMax));
    return await result;
  } finally {
    cancelTimer();
    watch?.cancel();
  }
}

/** Drops the oldest events if a compaction has removed their previous values. */
function withPreviousValues(past: PastEvents): PastEvents {
  const after = past.events.findLast(({ kv, prevKv }) => kv.version !== 1 && prevKv === undefined)?.kv.modRevision;
  return after === undefined
    ? past
    : { ...past, after, events: past.events.filter(({ kv }) => kv.modRevision > after) };
}
