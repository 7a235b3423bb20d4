/** Quorum calculations. */
import type { Configuration, MemberId } from "./messages.ts";

type Voters = Configuration["voters"];

export type VoteResult = "won" | "lost" | "pending";

/** Returns the highest value that a majority of every list has reached, or Infinity if there are no voters. */
export function quorumValue(voters: Voters, valueOf: (id: MemberId) => number): number {
  let reached = Number.POSITIVE_INFINITY;
  for (const list of voters) reached = Math.min(reached, reachedByMajority(list, valueOf));
  return reached;
}

function reachedByMajority(list: readonly MemberId[], valueOf: (id: MemberId) => number): number {
  if (list.length === 0) return Number.POSITIVE_INFINITY;
  if (list.length === 1) return valueOf(list[0]!);
  const values = list.map(valueOf).sort((left, right) => right - left);
  return values[majoritySize(list) - 1]!;
}

/**
 * `voteOf` returns undefined for a member that has not responded. The vote is lost as soon as any list can no longer
 * reach a majority.
 */
export function voteResult(voters: Voters, voteOf: (id: MemberId) => boolean | undefined): VoteResult {
  let result: VoteResult = "won";
  for (const list of voters) {
    const granted = list.filter((id) => voteOf(id) === true).length;
    const refused = list.filter((id) => voteOf(id) === false).length;
    const needed = list.length === 0 ? 0 : majoritySize(list);
    if (list.length - refused < needed) return "lost";
    if (granted < needed) result = "pending";
  }
  return result;
}

function majoritySize(list: readonly MemberId[]): number {
  return Math.floor(list.length / 2) + 1;
}

export function isVoter(configuration: Configuration, id: MemberId): boolean {
  return configuration.voters.some((list) => list.includes(id));
}

export function isMember(configuration: Configuration, id: MemberId): boolean {
  return isVoter(configuration, id) || configuration.learners.includes(id);
}

/** Reports whether `id` is a voter and the only member. Called on every iteration of the consensus loop. */
export function isSoleVoter(configuration: Configuration, id: MemberId): boolean {
  const hasNoOther = (list: readonly MemberId[]) => list.every((each) => each === id);
  return configuration.voters.every(hasNoOther) && hasNoOther(configuration.learners) && isVoter(configuration, id);
}

/** Returns all members, ascending, each once. */
export function memberIdsOf(configuration: Configuration): readonly MemberId[] {
  return [...new Set([...configuration.voters.flat(), ...configuration.learners])].sort((left, right) => left - right);
}
