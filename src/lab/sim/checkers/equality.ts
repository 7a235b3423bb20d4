/** Compares and prints store responses. */
import type { KeyValue, OpResponse, StorageEvent } from "#store/mvcc/index.ts";

export function isSameBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, i) => byte === right[i]);
}

export function isSameKeyValue(left: KeyValue | undefined, right: KeyValue | undefined): boolean {
  if (left === undefined || right === undefined) return left === right;
  return (
    left.key === right.key &&
    left.createRevision === right.createRevision &&
    left.modRevision === right.modRevision &&
    left.version === right.version &&
    left.lease === right.lease &&
    isSameBytes(left.value, right.value)
  );
}

/** Compares previous values only if both events include one. */
export function isSameEvent(left: StorageEvent, right: StorageEvent): boolean {
  if (left.type !== right.type || !isSameKeyValue(left.kv, right.kv)) return false;
  return left.prevKv === undefined || right.prevKv === undefined || isSameKeyValue(left.prevKv, right.prevKv);
}

export function isSameList<T>(left: readonly T[], right: readonly T[], isSame: (l: T, r: T) => boolean): boolean {
  return left.length === right.length && left.every((each, i) => isSame(each, right[i]!));
}

export function isSameResponse(left: OpResponse, right: OpResponse): boolean {
  switch (left.type) {
    case "range":
      return (
        right.type === "range" &&
        left.count === right.count &&
        left.more === right.more &&
        left.revision === right.revision &&
        isSameList(left.kvs, right.kvs, isSameKeyValue)
      );
    case "put":
      return right.type === "put" && isSameKeyValue(left.prevKv, right.prevKv);
    case "delete":
      return (
        right.type === "delete" &&
        left.deleted === right.deleted &&
        isSameList(left.prevKvs, right.prevKvs, isSameKeyValue)
      );
    case "txn":
      return (
        right.type === "txn" &&
        left.succeeded === right.succeeded &&
        left.revision === right.revision &&
        isSameList(left.responses, right.responses, isSameResponse)
      );
  }
}

const shownBytes = 60;

/** Values in simulations are text, possibly with padding. */
export function formatForDebug(value: unknown): string {
  return JSON.stringify(value, (_, each: unknown) =>
    each instanceof Uint8Array ? new TextDecoder().decode(each.subarray(0, shownBytes)) : each,
  );
}
