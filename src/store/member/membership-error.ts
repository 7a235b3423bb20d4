import type { ConfChangeRejection } from "#store/raft/index.ts";

/** A membership change was rejected, and nothing changed. */
export class MembershipError extends Error {
  override readonly name = "MembershipError";
  readonly reason: ConfChangeRejection;
  constructor(reason: ConfChangeRejection) {
    super(refusalTexts[reason]);
    this.reason = reason;
  }
}

const refusalTexts: Readonly<Record<ConfChangeRejection, string>> = {
  notLeader: "this member is not the leader",
  busy: "another membership change is in progress; try again when it is done",
  invalid: "there must be at least one voter, and no member may be both voter and learner",
  unchanged: "the cluster already has this membership",
  notCaughtUp: "a new voter must first be a learner that has caught up with the log",
  noQuorum: "too few of the remaining voters are alive to form a quorum",
};
