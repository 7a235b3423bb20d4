/**
 * Decides whether a server may replace its failed replica (docs/internals/store.md#replacing-a-failed-replica). Pure.
 *
 * A replacement only gives the server's record a new member ID. membership-plan.ts then removes the old member, adds the
 * new member as a learner, and promotes it once it has caught up. The old ID is never used again, because a voter that
 * has forgotten its log could elect a leader that lacks committed entries.
 */
import type { ReplacementAnswer, StoreFailureReport } from "./protocol.ts";
import type { NodeRecord } from "./records.ts";

export interface FailedReplica extends Omit<StoreFailureReport, "clusterId"> {
  readonly name: string;
  readonly memberId: number;
}

export interface ReplacementInput {
  readonly servers: readonly NodeRecord[];
  /** The leader, and the members that respond to it. */
  readonly activeMembers: readonly number[];
  readonly nowMs: number;
  readonly unusedMemberId: number;
}

export interface ReplacementPlan {
  readonly answer: ReplacementAnswer;
  /** Must be committed before the answer is sent. */
  readonly record?: NodeRecord;
}

const replacementsPerDayMax = 2;
const dayMs = 24 * 3_600_000;
/** A server that has died during its replacement holds up the other servers for this long. */
const absenceMsMax = 2 * 60_000;

export function planReplacement(failed: FailedReplica, input: ReplacementInput): ReplacementPlan {
  const { servers, activeMembers, nowMs, unusedMemberId } = input;
  const record = servers.find(({ name }) => name === failed.name);
  if (record === undefined) return { answer: { type: "removed" } };
  if (activeMembers.includes(record.memberId))
    return { answer: { type: "deferred", reason: "its member still responds to the leader" } };

  if (record.memberId !== failed.memberId) {
    const hasMissedAnswer = unfinishedReplacementOf(record)?.formerMemberId === failed.memberId;
    if (hasMissedAnswer) return { answer: { type: "granted", memberId: record.memberId } };
    return { answer: { type: "refused", reason: "the cluster knows this server under another member ID" } };
  }

  const recent = record.replacements?.filter(({ timeMs }) => Math.abs(nowMs - timeMs) < dayMs) ?? [];
  const reported = { ...record, storeFailure: failed.detail };
  const obstacle = findObstacle(failed, recent.length, input);
  if (obstacle) return { answer: obstacle, ...(record.storeFailure !== failed.detail && { record: reported }) };

  const memberId = unusedMemberId;
  const replacements = [...recent, { formerMemberId: failed.memberId, timeMs: nowMs }];
  return { answer: { type: "granted", memberId }, record: { ...reported, memberId, admittedMs: nowMs, replacements } };
}

function findObstacle(
  failed: FailedReplica,
  recentCount: number,
  { servers, activeMembers, nowMs }: ReplacementInput,
): ReplacementAnswer | undefined {
  if (!failed.wantsReplacement) return { type: "deferred", reason: "it has not asked for a new replica" };
  if (recentCount >= replacementsPerDayMax)
    return { type: "refused", reason: `it was already replaced ${recentCount} times in 24 hours` };

  const busy = servers.find((server) => {
    const replacement = unfinishedReplacementOf(server);
    if (replacement === undefined || server.name === failed.name) return false;
    return activeMembers.includes(server.memberId) || Math.abs(nowMs - replacement.timeMs) < absenceMsMax;
  });
  return busy && { type: "deferred", reason: `${busy.name} is replacing its replica first` };
}

/** A server removes `admittedMs` from its record once it has caught up. */
const unfinishedReplacementOf = ({ admittedMs, replacements }: NodeRecord) =>
  admittedMs === undefined ? undefined : replacements?.at(-1);
