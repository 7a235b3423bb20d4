/**
 * Breaks ties between equally good nodes using the decision's seed and the node names. The choice is uniform and
 * reproducible. Pure.
 */
import { fnv1aOfCodeUnits } from "#lib/base/index.ts";

/** Returns the index of the chosen node, in name order. */
export function tieBreakIndex(count: number, seed: number): number {
  return seed % count;
}

export const hashName = (name: string): number => fnv1aOfCodeUnits(name) >>> 0;

/** Returns a rank for pairwise comparison of nodes. The lowest rank wins. */
export function tieBreakRank(nameHash: number, seed: number): number {
  let mixed = Math.imul(nameHash ^ seed, 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
