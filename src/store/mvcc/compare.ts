import { unreachable } from "#lib/base/index.ts";
import type { Compare, KeyValue } from "./storage.ts";

/** Returns whether a comparison holds for one key; `kv` is undefined when the key does not exist. */
export function evaluateCompare(compare: Compare, kv: KeyValue | undefined): boolean {
  if (compare.target === "value") {
    return kv !== undefined && matches(compare.result, compareBytes(kv.value, compare.value));
  }
  return matches(compare.result, (kv?.[compare.target] ?? 0) - compare.value);
}

function matches(result: Compare["result"], order: number): boolean {
  switch (result) {
    case "=":
      return order === 0;
    case "!=":
      return order !== 0;
    case "<":
      return order < 0;
    case ">":
      return order > 0;
    default:
      return unreachable(result);
  }
}

/** Compares in lexicographic order; a prefix comes first. */
function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const shared = Math.min(left.length, right.length);
  for (let i = 0; i < shared; i++) {
    const order = left[i]! - right[i]!;
    if (order !== 0) return order;
  }
  return left.length - right.length;
}
