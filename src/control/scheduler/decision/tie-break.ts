/**
 * Chooses among equally good nodes by the seed of the decision and the nodes' names. The choice is spread evenly and
 * can be repeated. Pure.
 */

/** Returns the index, in order of name, of the node to take. */
export function pickEqual(count: number, seed: number): number {
  return seed % count;
}

export function hashName(name: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}

/** Returns a rank for comparing nodes two by two. The lowest rank wins. */
export function tieRank(nameHash: number, seed: number): number {
  let mixed = Math.imul(nameHash ^ seed, 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
