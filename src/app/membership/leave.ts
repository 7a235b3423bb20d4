/**
 * `agent leave`: moves the pods of this node to other nodes, then takes the node out of Raft and out of the cluster.
 */
import type { Client } from "#api/client/index.ts";
import { sleep, type World } from "#lib/base/index.ts";
import { clusterPaths } from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { RunningParts } from "../running-parts.ts";

export interface LeaveRequest {
  /** Time for evictions. Pods that are left afterwards are deleted. */
  readonly drainTimeoutMs: number;
}

/** What a leaving node asks of a server; see cluster-api.ts. */
export type LeaveStep = { readonly step: "drain"; readonly timeoutMs: number } | { readonly step: "forget" };

export interface LeaveAnswer {
  /** Pods that could not be evicted in time. */
  readonly left: readonly string[];
}

export interface LeaveOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly parts: RunningParts;
  /** Acts as this node. */
  readonly client: Client;
  /** Absent on workers, and with an external etcd. */
  readonly member: Member | undefined;
  /** Whether the leader has removed this member. */
  readonly isRemoved: () => boolean;
  /** Called last: the data directory is of no use any more, and the process may stop. */
  readonly onLeft: () => void;
}

const pollMs = 50;
const removalTimeoutMs = 15_000;

export async function leaveCluster(options: LeaveOptions, { drainTimeoutMs }: LeaveRequest): Promise<LeaveAnswer> {
  const { parts, client, onLeft } = options;
  const post = async (step: LeaveStep): Promise<LeaveAnswer> => {
    const response = await client.raw(clusterPaths.leave, { method: "POST", body: JSON.stringify(step) });
    return (await response.json()) as LeaveAnswer;
  };
  const drained = await post({ step: "drain", timeoutMs: drainTimeoutMs });
  // A running kubelet would create the Node again.
  await parts.stopOne("kubelet");
  await transferLeadership(options);
  await post({ step: "forget" });
  await waitForRemoval(options);
  onLeft();
  return drained;
}

/** If this member leads, another voter takes over before it is removed. */
async function transferLeadership({ world, member }: LeaveOptions): Promise<void> {
  if (member === undefined) return;
  const { followers, configuration } = member.status();
  const voters = new Set(configuration.voters.flat());
  const transferTarget = followers
    .filter(({ member: id, isActive }) => isActive && voters.has(id))
    .sort((left, right) => right.match - left.match)[0];
  if (transferTarget === undefined || !member.transferLeadership(transferTarget.member)) return;
  const untilMs = world.clock.monotonicMs() + removalTimeoutMs;
  while (isLeader(member) && world.clock.monotonicMs() < untilMs) await pause(world);
}

/**
 * The record is deleted, so the leader removes the member. The removal may need the vote of this member. A learner does
 * not wait: it is not told of its removal.
 */
async function waitForRemoval({ world, member, isRemoved }: LeaveOptions): Promise<void> {
  if (member === undefined || !member.status().configuration.voters.flat().includes(member.status().memberId)) return;
  const untilMs = world.clock.monotonicMs() + removalTimeoutMs;
  while (world.clock.monotonicMs() < untilMs) {
    const { configuration, memberId } = member.status();
    const isMember = configuration.voters.flat().includes(memberId) || configuration.learners.includes(memberId);
    if (!isMember || isRemoved()) return;
    await pause(world);
  }
  world.log.warn("the other servers have not confirmed yet that this member is removed; the leader goes on trying");
}

function isLeader(member: Member): boolean {
  const { leader, memberId } = member.status();
  return leader === memberId;
}

function pause(world: Pick<World, "clock">): Promise<void> {
  return sleep(world.clock, pollMs);
}
