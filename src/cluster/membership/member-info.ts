import { type NodeRecord, readNodes } from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

/** `MemberInfo` is a node as `agent member list` and `agent status` show it. */
export interface MemberInfo {
  readonly name: string;
  readonly id: string;
  readonly role: "leader" | "voter" | "learner" | "joining" | "worker";
  readonly wants: string;
  readonly peerAddress: string;
  readonly address: string;
  readonly zone: string;
  /** The worker can become a server only when it and all servers reach each other. */
  readonly awaitsPeering?: true;
  /** `behind` counts the entries that this member lacks. Like `isActive`, it is absent if no leader answers. */
  readonly behind?: number;
  readonly isActive?: boolean;
  /**
   * `lostEntries` counts the log entries that the disk of this member has lost after confirming them, as far as the
   * asked server has noticed since its start. The field is absent if there are none.
   */
  readonly lostEntries?: number;
}

/** `member` is the Raft member of this server, which knows the configuration and asks the leader for the rest. */
export async function readMemberInfos(storage: Storage, member: Member | undefined): Promise<readonly MemberInfo[]> {
  const records = await readNodes(storage, true);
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
    const { memberId, name, wants, address, zone } = record;
    const lostEntries = status?.lostEntries.get(memberId);
    const follower = known?.followers.find((each) => each.member === memberId);
    return {
      name,
      id: memberId === 0 ? "" : memberId.toString(16),
      role: roleOf(record),
      wants,
      peerAddress: memberId === 0 ? "" : record.peerAddress,
      address,
      zone,
      ...(record.role === "worker" && record.awaitsPeering && { awaitsPeering: true }),
      ...(follower && {
        behind: Math.max(0, known!.committed - follower.match),
        isActive: follower.isActive,
      }),
      ...(lostEntries === undefined ? {} : { lostEntries }),
    };
  });
}
