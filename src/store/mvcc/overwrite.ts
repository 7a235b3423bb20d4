/** Expresses an update that changes only a few bytes of a value, such as a Lease renewal, as just those bytes. Pure. */
import type { KeyValue, TxnRequest } from "./storage.ts";

/** Replaces parts of a value, if the key is still at `modRevision`. The value's length and the key's lease stay. */
export interface Overwrite {
  readonly type: "overwrite";
  readonly key: string;
  readonly modRevision: number;
  readonly parts: readonly { readonly offset: number; readonly bytes: Uint8Array }[];
}

/** A replay copies the whole value for each entry, and snapshots are due by the size of the log. A Lease has 700 bytes. */
const valueBytesMax = 2048;
const partsMax = 8;
/** A new part costs more than this many unchanged bytes. */
const gapBytesMax = 4;

/**
 * Returns a command that changes any store in the same way as the transaction, if there is a short one.
 *
 * @param get reads a committed state. A key's modRevision identifies its value, so that state may be outdated.
 */
export function overwriteOf(request: TxnRequest, get: (key: string) => KeyValue | undefined): Overwrite | undefined {
  const { compare, success, failure } = request;
  const [guard] = compare;
  const [put] = success;
  if (compare.length !== 1 || success.length !== 1 || failure.some(({ type }) => type !== "range")) return undefined;
  if (guard?.target !== "modRevision" || guard.result !== "=" || guard.rangeEnd !== undefined) return undefined;
  if (put?.type !== "put" || put.key !== guard.key || put.ignoreValue || put.ignoreLease) return undefined;
  const old = get(put.key);
  if (old?.modRevision !== guard.value || old.lease !== (put.lease ?? 0)) return undefined;
  const parts = changedPartsOf(old.value, put.value);
  return parts && { type: "overwrite", key: put.key, modRevision: old.modRevision, parts };
}

function changedPartsOf(old: Uint8Array, next: Uint8Array): Overwrite["parts"] | undefined {
  if (old.length !== next.length || next.length > valueBytesMax) return undefined;
  const ranges: { readonly start: number; end: number }[] = [];
  for (let at = 0; at < next.length; at++) {
    if (old[at] === next[at]) continue;
    const last = ranges.at(-1);
    if (last !== undefined && at - last.end <= gapBytesMax) last.end = at + 1;
    else if (ranges.push({ start: at, end: at + 1 }) > partsMax) return undefined;
  }
  return ranges.map(({ start, end }) => ({ offset: start, bytes: next.subarray(start, end) }));
}

export function applyOverwrite(old: Uint8Array, { parts }: Overwrite): Uint8Array {
  const value = new Uint8Array(old);
  for (const { offset, bytes } of parts) value.set(bytes, offset);
  return value;
}
