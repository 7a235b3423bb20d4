/** Answers a server whose replica has failed. replacement-plan.ts decides. */
import * as v from "valibot";
import { randomId, type World } from "#lib/base/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { ReplacementAnswer } from "./protocol.ts";
import { encodeRecord, nodeRecordKey, nodeRecordSchema, readServerRecords } from "./records.ts";
import { type FailedReplica, planReplacement } from "./replacement-plan.ts";
import type { ObservingMember } from "./role-changer.ts";

export interface ReplacementContext {
  readonly world: Pick<World, "clock" | "random">;
  readonly storage: Storage;
  readonly member: ObservingMember;
}

/**
 * Records the failure, and grants a new member ID if that is safe. Runs on any server, with the leader's view of the
 * members. The caller must have authenticated `failed`. Rejects with StorageError without a quorum.
 */
export async function handleStoreFailure(
  { world, storage, member }: ReplacementContext,
  failed: FailedReplica,
): Promise<ReplacementAnswer> {
  const { records: servers, unchanged } = await readServerRecords(storage);
  const { followers } = await member.followers();
  const activeFollowers = followers.filter(({ isActive }) => isActive).map((follower) => follower.member);
  const { answer, record } = planReplacement(failed, {
    servers,
    activeMembers: [member.status().leader, ...activeFollowers],
    nowMs: world.clock.now(),
    unusedMemberId: randomId(world.random),
  });
  if (record === undefined) return answer;

  // `replaceNodeRecord` compares bytes, so the fields must be in the schema's order.
  const value = encodeRecord(v.parse(nodeRecordSchema, record));
  const put = { type: "put", key: nodeRecordKey(record.name), value } as const;
  const { succeeded } = await storage.txn({ compare: unchanged, success: [put], failure: [] });
  return succeeded ? answer : { type: "deferred", reason: "the servers are changing" };
}
