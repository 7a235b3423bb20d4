/** Chooses the nodes that announce a Service's address on the network. Pure. */

export interface AnnouncerRequest {
  readonly service: string;
  /** The previously chosen nodes: the active announcer, then its standby. */
  readonly present: readonly string[];
  /** Nodes that are able to announce the address. */
  readonly candidates: ReadonlySet<string>;
}

const announcersMax = 2;

/**
 * Chooses two nodes per address: the active announcer and a standby.
 *
 * The active announcer is kept for as long as it is a candidate, because moving an address breaks its connections.
 * Otherwise the standby is promoted, since it may already have taken over. An unfilled role goes to the candidate that
 * has the fewest addresses. If there are no candidates, the previous nodes are kept, because no other node would do
 * better.
 */
export function chooseAnnouncers(claims: readonly AnnouncerRequest[]): ReadonlyMap<string, readonly string[]> {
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
