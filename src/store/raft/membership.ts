/**
 * Membership changes (§4.3), as pure functions on configurations.
 *
 * ```
 * simple ── at most one voter is added or removed ──► simple
 *    │                                                  ▲
 *    └── more ──► joint ── once committed, the leader ──┘ leaves it automatically
 * ```
 *
 * Only one change runs at a time: the next begins once the previous one is committed and no longer joint.
 */
import type { Configuration, MemberId } from "./messages.ts";

export interface Membership {
  readonly voters: readonly MemberId[];
  readonly learners: readonly MemberId[];
  /** Addresses of new members. Existing members keep theirs unless overridden here. */
  readonly addresses?: Readonly<Record<MemberId, string>>;
}

export type ConfChangeRejection =
  | "notLeader"
  /** Another change is under way, no entry of this term is committed yet, or leadership is being transferred. */
  | "busy"
  /** The membership has no voters, or has an ID that is duplicated or is not a positive integer. */
  | "invalid"
  /** Nothing would change. */
  | "unchanged"
  /** A new voter must be a learner first, and have nearly all of the log. */
  | "notCaughtUp"
  /** The active members are not a majority of the new voters. */
  | "noQuorum";

/** Returns the next configuration on the way to `target`. */
export function planConfChange(current: Configuration, target: Membership): Configuration {
  const present = current.voters[0] ?? [];
  const voters = sorted(target.voters);
  const isSimple = new Set(present).symmetricDifference(new Set(voters)).size <= 1;
  const planned = { voters: isSimple ? [voters] : [voters, present], learners: sorted(target.learners) };
  return withAddresses(planned, { ...current.addresses, ...target.addresses });
}

export function isJoint(configuration: Configuration): boolean {
  return configuration.voters.length > 1;
}

export function leaveJoint({ voters, learners, addresses }: Configuration): Configuration {
  return withAddresses({ voters: [voters[0] ?? []], learners }, addresses ?? {});
}

export function isMembershipOf(configuration: Configuration, target: Membership): boolean {
  return (
    !isJoint(configuration) &&
    isSame(configuration.voters[0] ?? [], target.voters) &&
    isSame(configuration.learners, target.learners) &&
    // Addresses of non-members are not stored, so they are not compared.
    [...target.voters, ...target.learners].every((id) => {
      const address = target.addresses?.[id];
      return address === undefined || configuration.addresses?.[id] === address;
    })
  );
}

export function isValidMembership({ voters, learners }: Membership): boolean {
  const all = [...voters, ...learners];
  return voters.length > 0 && new Set(all).size === all.length && all.every((id) => Number.isSafeInteger(id) && id > 0);
}

/** Keeps only the members' addresses. Omits the field if there are none. */
function withAddresses(configuration: Configuration, addresses: Readonly<Record<MemberId, string>>): Configuration {
  const members = new Set([...configuration.voters.flat(), ...configuration.learners]);
  const kept = Object.entries(addresses).filter(([id]) => members.has(Number(id)));
  return kept.length === 0 ? configuration : { ...configuration, addresses: Object.fromEntries(kept) };
}

function isSame(left: readonly MemberId[], right: readonly MemberId[]): boolean {
  return left.length === right.length && left.every((id) => right.includes(id));
}

function sorted(ids: readonly MemberId[]): readonly MemberId[] {
  return [...ids].sort((left, right) => left - right);
}
