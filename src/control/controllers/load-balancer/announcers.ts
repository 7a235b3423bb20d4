/** Which nodes announce the address of a Service to the network. Pure. */

export interface AnnouncerClaim {
  readonly service: string;
  /** `present` holds the nodes that were chosen before: the one that announces the address, and its deputy. */
  readonly present: readonly string[];
  /** `candidates` names the nodes that can announce the address. */
  readonly candidates: ReadonlySet<string>;
}

const announcersMax = 2;

/**
 * A node goes on as long as it can, since a move ends the connections through it. When it cannot, its deputy follows,
 * which may have taken over already. Places that are free go to the candidates with the fewest addresses. Without any
 * candidate nothing changes: no other node would do better.
 */
export function chooseAnnouncers(claims: readonly AnnouncerClaim[]): ReadonlyMap<string, readonly string[]> {
  const counts = new Map<string, number>();
  const load = (node: string) => counts.get(node) ?? 0;
  const count = (nodes: readonly string[]) => {
    const [first] = nodes;
    if (first !== undefined) counts.set(first, load(first) + 1);
    return nodes;
  };
  const kept = claims.map(({ present, candidates }) =>
    count(candidates.size === 0 ? present : present.filter((node) => candidates.has(node))),
  );
  const leastBusy = (candidates: ReadonlySet<string>, without: readonly string[]): string | undefined => {
    let best: string | undefined;
    for (const node of candidates) {
      const isBetter = best === undefined || load(node) < load(best) || (load(node) === load(best) && node < best);
      if (isBetter && !without.includes(node)) best = node;
    }
    return best;
  };
  return new Map(
    claims.map(({ service, candidates }, index) => {
      const chosen = [...kept[index]!];
      while (chosen.length < announcersMax) {
        const next = leastBusy(candidates, chosen);
        if (next === undefined) break;
        chosen.push(next);
      }
      if (kept[index]!.length === 0) count(chosen);
      return [service, chosen];
    }),
  );
}
