/** Compares what the servers of a cluster without a quorum can still read, to say where a recovery loses least. Pure. */

export interface ReplicaState {
  readonly name: string;
  readonly isDamaged: boolean;
  /** The newest revision that a recovery on this server keeps. 0 if it can read nothing. */
  readonly revision: number;
}

export interface ReplicaComparison {
  /** The best first. At the same revision, an intact replica comes before a damaged one. */
  readonly replicas: readonly ReplicaState[];
  /** The servers whose state is unknown. */
  readonly silent: readonly string[];
}

/** Ignores the states of other nodes than `servers`. A server may have several, of which the newest revision counts. */
export function compareReplicas(servers: readonly string[], states: readonly ReplicaState[]): ReplicaComparison {
  const ranked = states
    .filter(({ name }) => servers.includes(name))
    .toSorted((a, b) => b.revision - a.revision || +a.isDamaged - +b.isDamaged || a.name.localeCompare(b.name));
  const replicas = ranked.filter((each, index) => ranked.findIndex(({ name }) => name === each.name) === index);
  return { replicas, silent: servers.filter((name) => !replicas.some((each) => each.name === name)) };
}

export function describeReplicas({ replicas, silent }: ReplicaComparison): string {
  const describe = ({ name, isDamaged, revision }: ReplicaState): string =>
    isDamaged
      ? `${name} is damaged, and can read ${revision === 0 ? "nothing" : `up to revision ${revision}`}`
      : `${name} is intact, at revision ${revision}`;
  return [...replicas.map(describe), ...silent.map((name) => `the state of ${name} is unknown`)].join("; ");
}

/**
 * Returns what to do, in sentences.
 *
 * @param here the server on which the user reads them
 * @param isRecovering whether the user is already running `agent recover`
 */
export function adviseRecovery({ replicas, silent }: ReplicaComparison, here: string, isRecovering = false): string {
  const intact = replicas.flatMap(({ name, isDamaged }) => (isDamaged ? [] : name));
  if (intact.length > (replicas.length + silent.length) / 2)
    return `Do not recover: ${intact.join(" and ")} can form a quorum. Check that they run and can reach each other.`;

  const first =
    silent.length === 0
      ? ""
      : `First run "agent status" on ${silent.join(" and ")}. Start any that are down, because a quorum loses nothing, ` +
        'or read their revision with "agent recover --dry-run". ';
  const [best] = replicas;
  if (best === undefined || best.revision === 0)
    return `${first}If no server can read its store, see "agent backup restore --help".`;

  const own = replicas.find(({ name }) => name === here);
  const { name, isDamaged } = own?.revision === best.revision ? own : best;
  const among = silent.length === 0 ? "" : " of the known ones";
  if (isRecovering && name === here) return `${first}If no quorum can form, this server loses least${among}.`;
  const steps = `${isDamaged ? "" : "stop its agent, and "}run "agent recover" ${name === here ? "here" : "there"}`;
  return `${first}If no quorum can form, ${name} loses least${among}: ${steps}.`;
}
