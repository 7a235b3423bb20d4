/**
 * Encodes events once for all watches that receive them. The storage passes the same event array to all watches with
 * the same request, across connections.
 */
import type { StorageEvent } from "#store/mvcc/index.ts";
import { eventToWire } from "../convert.ts";
import { WatchResponseShared } from "../messages.ts";
import type { ResponseHeader } from "../messages.ts";

export interface EncodedWatchResponse {
  /** The encoded WatchResponse without the watch ID. */
  readonly bytes: Uint8Array;
  /** Index of the first event not included. */
  readonly end: number;
  /** Whether the response ends on a revision boundary. */
  readonly isWhole: boolean;
}

export interface EventSpan {
  /** Index of the first event. */
  readonly from: number;
  /** The revision that the watch has reached once all events are delivered. */
  readonly revision: number;
  /** Whether a response may end in the middle of a revision. */
  readonly fragment: boolean;
}

/**
 * Approximate maximum response size. Responses are split at revision boundaries, or anywhere if the client accepts
 * fragments.
 */
export const watchResponseBytesMax = 1024 * 1024;

export class EventEncoder {
  readonly #header: (revision: number) => ResponseHeader;
  /** Cleared at the end of each event loop turn. */
  readonly #answers = new Map<readonly StorageEvent[], Map<number, EncodedWatchResponse>>();

  constructor(header: (revision: number) => ResponseHeader) {
    this.#header = header;
  }

  answer(events: readonly StorageEvent[], span: EventSpan): EncodedWatchResponse {
    if (this.#answers.size === 0) queueMicrotask(() => this.#answers.clear());
    let answers = this.#answers.get(events);
    if (answers === undefined) this.#answers.set(events, (answers = new Map()));
    const position = span.from * 2 + Number(span.fragment);
    let answer = answers.get(position);
    if (answer === undefined) answers.set(position, (answer = this.#encode(events, span)));
    return answer;
  }

  #encode(events: readonly StorageEvent[], { from, revision, fragment }: EventSpan): EncodedWatchResponse {
    const end = endOfAnswer(events, from, fragment);
    const isWhole = end === events.length || isBetweenRevisions(events, end);
    const bytes = WatchResponseShared.encode({
      header: this.#header(end === events.length ? revision : events[end - 1]!.kv.modRevision),
      fragment: !isWhole,
      events: events.slice(from, end).map(eventToWire),
    });
    return { bytes, end, isWhole };
  }
}

function endOfAnswer(events: readonly StorageEvent[], from: number, fragment: boolean): number {
  let size = sizeOf(events[from]!);
  for (let i = from + 1; i < events.length; i++) {
    size += sizeOf(events[i]!);
    if (size > watchResponseBytesMax && (fragment || isBetweenRevisions(events, i))) return i;
  }
  return events.length;
}

function isBetweenRevisions(events: readonly StorageEvent[], i: number): boolean {
  return events[i - 1]!.kv.modRevision < events[i]!.kv.modRevision;
}

function sizeOf({ kv, prevKv }: StorageEvent): number {
  return kv.key.length + kv.value.length + (prevKv === undefined ? 0 : prevKv.key.length + prevKv.value.length);
}
