import { formatTime } from "#api/index.ts";
import { type NodeRecord, readApiAddress, readNodeRecords } from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

/** A node as shown by `agent member list` and `agent status`. */
export interface MemberInfo {
  readonly name: string;
  readonly id: string;
  readonly role: "leader" | "voter" | "learner" | "joining" | "worker";
  readonly requestedRole: string;
  readonly peerAddress: string;
  readonly address: string;
  /** The floating API address, if this server holds it. */
  readonly apiAddress?: string;
  readonly zone: string;
  /** The worker cannot become a server until it and all servers can reach each other. */
  readonly awaitsPeering?: true;
  /** Number of log entries that this member is missing. Like `isActive`, absent if no leader responds. */
  readonly behind?: number;
  readonly isActive?: boolean;
  /**
   * Number of confirmed log entries that this member's disk has lost, as seen by the queried server since it started.
   * Absent if there are none.
   */
  readonly lostEntries?: number;
  /** Why the server's replica does not work. */
  readonly storeFailure?: string;
  /** When the node is expected to be away, so that its silence is not a problem. RFC 3339. */
  readonly plannedDowntime?: { readonly start: string; readonly end: string };
}

/** After this long without an agent, a node is declared lost and its pods are evicted. */
const plannedDowntimeMsMax = 60_000;

export const plannedDowntimeOf = (startMs: number, durationMs = plannedDowntimeMsMax) => ({
  start: formatTime(startMs),
  end: formatTime(startMs + Math.min(durationMs, plannedDowntimeMsMax)),
});

/**
 * `member` is this server's Raft member, which knows the configuration and asks the leader for replication progress.
 */
export async function readMemberInfos(storage: Storage, member: Member | undefined): Promise<readonly MemberInfo[]> {
  const records = await readNodeRecords(storage, true);
  const { endpoint, holder } = (await readApiAddress(storage, true)).record;
  const known = await member?.followers().catch(() => undefined);
  const status = member?.status();
  const voters = status?.configuration.voters.flat() ?? [];
  const learners = status?.configuration.learners ?? [];
  const roleOf = ({ role, memberId }: NodeRecord): MemberInfo["role"] => {
    if (role === "worker") return "worker";
    if (memberId !== 0 && memberId === status?.leader) return "leader";
    if (voters.includes(memberId)) return "voter";
    return learners.includes(memberId) ? "learner" : "joining";
  };
  return records.map((record): MemberInfo => {
    const { memberId, name, requestedRole, address, zone, admittedMs, storeFailure } = record;
    const lostEntries = status?.lostEntries.get(memberId);
    const follower = known?.followers.find((each) => each.member === memberId);
    return {
      name,
      id: memberId === 0 ? "" : memberId.toString(16),
      role: roleOf(record),
      requestedRole,
      peerAddress: memberId === 0 ? "" : record.peerAddress,
      address,
      ...(endpoint && holder?.name === name && { apiAddress: endpoint.address }),
      zone,
      ...(record.role === "worker" && record.awaitsPeering && { awaitsPeering: true }),
      ...(follower && {
        behind: Math.max(0, known!.committed - follower.match),
        isActive: follower.isActive,
      }),
      ...(lostEntries === undefined ? {} : { lostEntries }),
      ...(storeFailure !== undefined && { storeFailure }),
      ...(admittedMs !== undefined && { plannedDowntime: plannedDowntimeOf(admittedMs) }),
    };
  });
}
