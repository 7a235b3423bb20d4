import { type Random, randomId } from "#lib/base/index.ts";
import type { Configuration } from "#store/raft/index.ts";

/**
 * Identifies the member that owns the files. Stored in every file header, so that two members' files are never mixed.
 */
export interface MemberIdentity {
  readonly clusterId: string;
  readonly memberId: number;
  /**
   * If absent, the member bootstrapped a single-member cluster and is its only voter until the log says otherwise. If
   * set, the member has no configuration until its log or a snapshot provides one.
   */
  readonly joined?: true;
}

/** A file is unusable. The message states the file and the problem. */
export class CorruptionError extends Error {
  override readonly name = "CorruptionError";
}

export function randomIdentity(random: Random): MemberIdentity {
  return { clusterId: random.uuid(), memberId: randomId(random) };
}

/** Returns a generator of random checksum seeds. */
export function randomSeedFrom(random: Random): () => number {
  return () => random.bytes(4).reduce((seed, byte) => seed * 256 + byte, 0);
}

export function isSameIdentity(left: MemberIdentity, right: MemberIdentity): boolean {
  return left.clusterId === right.clusterId && left.memberId === right.memberId;
}

/** Returns the configuration in effect before the first configuration entry. */
export function initialConfiguration({ joined, memberId }: MemberIdentity): Configuration {
  return { voters: [joined === undefined ? [memberId] : []], learners: [] };
}
