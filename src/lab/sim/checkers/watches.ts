/**
 * Checks watch events against the model. A watch must deliver every event from its start revision exactly once, in
 * order, in complete revisions and with the requested filters, even if it resumes on another member. A progress
 * notification must not be ahead of the events.
 */
import type { StorageEvent, WatchRequest } from "#store/mvcc/index.ts";
import { isSameKeyValue, isSameList, formatForDebug } from "./equality.ts";
import type { StoreModel } from "./store-model.ts";
import { assertInvariant } from "./violation.ts";

/** The full history of one watch on one member. */
export interface WatchRecord {
  readonly name: string;
  readonly request: WatchRequest & { readonly startRevision: number };
  readonly told: WatchDelivery[];
  /** The compact revision, if the watch was canceled by compaction. */
  compacted: number | undefined;
  /** The watch was open at the end, on a member that was up to date. */
  isCurrent: boolean;
}

export type WatchDelivery =
  /**
   * `compactRevision` is the member's compact revision at delivery. Events at that revision have no previous values.
   */
  | {
      readonly type: "events";
      readonly events: readonly StorageEvent[];
      readonly revision: number;
      readonly compactRevision: number;
    }
  | { readonly type: "progress"; readonly revision: number };

/** Throws Violation. */
export function checkWatch(watch: WatchRecord, model: StoreModel): void {
  const { request, told, name } = watch;
  let next = request.startRevision;
  for (const each of told) {
    const isAhead = each.revision > model.last;
    assertInvariant(!isAhead, () => `${name} was told of revision ${each.revision}, which no member has`);
    const expected = expectedBetween(request, next, each.revision, model);
    const events = each.type === "events" ? each.events : [];
    const compactRevision = each.type === "events" ? each.compactRevision : 0;
    const isSame = (got: StorageEvent, want: StorageEvent): boolean =>
      isSameAsTold(got, want, request, compactRevision);
    assertInvariant(
      isSameList(events, expected, isSame),
      () =>
        `${name} (${formatForDebug(request)}) in ${next}–${each.revision}: ${formatForDebug(events)}, expected ${formatForDebug(expected)}`,
    );
    next = Math.max(next, each.revision + 1);
  }
  const { compacted } = watch;
  if (compacted !== undefined) {
    assertInvariant(compacted > next, () => `${name} was closed as compacted (${compacted}), and wanted ${next}`);
  }
  if (watch.isCurrent) {
    const missing = expectedBetween(request, next, model.last, model);
    assertInvariant(
      missing.length === 0,
      () => `${name} (${formatForDebug(request)}) was never told of ${formatForDebug(missing)}`,
    );
  }
}

function expectedBetween(request: WatchRequest, from: number, to: number, model: StoreModel): StorageEvent[] {
  const expected: StorageEvent[] = [];
  for (let revision = Math.max(from, 2); revision <= to; revision++) {
    for (const event of model.events(revision)) if (isWanted(request, event)) expected.push(event);
  }
  return expected;
}

function isWanted({ key, rangeEnd, noPut, noDelete }: WatchRequest, { type, kv }: StorageEvent): boolean {
  if (type === "put" ? noPut : noDelete) return false;
  return rangeEnd === undefined ? kv.key === key : kv.key >= key && (rangeEnd === "\0" || kv.key < rangeEnd);
}

function isSameAsTold(
  got: StorageEvent,
  want: StorageEvent,
  { prevKv }: WatchRequest,
  compactRevision: number,
): boolean {
  if (got.type !== want.type || !isSameKeyValue(got.kv, want.kv)) return false;
  if (!prevKv) return got.prevKv === undefined;
  const isForgotten = got.prevKv === undefined && got.kv.modRevision === compactRevision;
  return isForgotten || isSameKeyValue(got.prevKv, want.prevKv);
}
