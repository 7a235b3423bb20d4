/**
 * Decides whether a reported event creates an Event, increments an existing Event's count, or is dropped. The
 * thresholds match upstream's event correlator: more than ten similar events in ten minutes are combined, and each
 * object gets a burst of 25 events of each type and then one every five minutes. Memory use is bounded.
 */
import { Cache } from "#lib/cache/index.ts";

export interface EventInput {
  /** The reporting component and the involved object. Each pair has its own rate limit for each `type`. */
  readonly subject: string;
  readonly type: string;
  readonly reason: string;
  readonly message: string;
}

export type EventDecision =
  | { readonly type: "create"; readonly identity: string; readonly message: string }
  | {
      readonly type: "count";
      readonly identity: string;
      readonly eventName: string;
      readonly message: string;
      readonly count: number;
      readonly firstTimestamp: string;
    }
  | { readonly type: "drop" };

export const similarEventsMax = 10;
export const eventAggregationWindowMs = 10 * 60_000;
export const eventBurstMax = 25;
export const eventTokenRefillMs = 5 * 60_000;
export const eventCacheEntriesMax = 4096;
const memoryBytesMax = 4 * 1024 * 1024;
/** By default, the API server deletes an Event this long after its last change. */
const eventTtlMs = 60 * 60_000;

interface Written {
  readonly eventName: string;
  readonly count: number;
  readonly firstTimestamp: string;
}

export class EventCorrelator {
  /** Token buckets. An entry expires once it would have refilled, when it is equivalent to a new one. */
  readonly #budgets = new Cache<string, { tokens: number; atMs: number }>({
    name: "event-budgets",
    bytesMax: memoryBytesMax,
    entriesMax: eventCacheEntriesMax,
    ageMs: eventBurstMax * eventTokenRefillMs,
    bytesOf: () => 50,
  });
  readonly #similar = new Cache<string, { messages: Set<string>; atMs: number }>({
    name: "similar-events",
    bytesMax: memoryBytesMax,
    entriesMax: eventCacheEntriesMax,
    ageMs: eventAggregationWindowMs,
    bytesOf: ({ messages }) => [...messages].reduce((bytes, message) => bytes + message.length, 200),
  });
  readonly #written = new Cache<string, Written>({
    name: "written-events",
    bytesMax: memoryBytesMax,
    entriesMax: eventCacheEntriesMax,
    ageMs: eventTtlMs,
    bytesOf: () => 150,
  });

  decide(event: EventInput, nowMs: number): EventDecision {
    if (!this.#spend(`${event.type} ${event.subject}`, nowMs)) return { type: "drop" };
    const group = JSON.stringify([event.subject, event.type, event.reason]);
    const combined = this.#isTooSimilar(group, event.message, nowMs);
    const message = combined ? `(combined from similar events): ${event.message}` : event.message;
    const identity = combined ? group : JSON.stringify([group, event.message]);
    const written = this.#written.get(identity);
    if (!written) return { type: "create", identity, message };
    return { type: "count", identity, message, ...written, count: written.count + 1 };
  }

  /** Records a write, so that the next event with this identity increments that Event's count. */
  remember(identity: string, written: Written): void {
    this.#written.set(identity, written);
  }

  /** Call this when the Event no longer exists on the server. */
  forget(identity: string): void {
    this.#written.delete(identity);
  }

  #spend(subject: string, nowMs: number): boolean {
    const budget = this.#budgets.get(subject) ?? { tokens: eventBurstMax, atMs: nowMs };
    const tokens = Math.min(eventBurstMax, budget.tokens + (nowMs - budget.atMs) / eventTokenRefillMs);
    const allowed = tokens >= 1;
    this.#budgets.set(subject, { tokens: allowed ? tokens - 1 : tokens, atMs: nowMs });
    return allowed;
  }

  #isTooSimilar(group: string, message: string, nowMs: number): boolean {
    const known = this.#similar.get(group);
    const recent = known && nowMs - known.atMs <= eventAggregationWindowMs ? known.messages : new Set<string>();
    if (recent.size < similarEventsMax) recent.add(message);
    this.#similar.set(group, { messages: recent, atMs: nowMs });
    return recent.size >= similarEventsMax && !recent.has(message);
  }
}
