/** Collects each node's role, health and report for an upgrade. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isNodeReady } from "#api/index.ts";
import { type MemberInfo, plannedDowntimeOf, readMemberInfos } from "#cluster/membership/index.ts";
import type { Member } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { UpgradeNode } from "./plan.ts";
import { readUpgrade, readUpgradeReports, type Upgrade } from "./records.ts";

export interface ObservedNode extends UpgradeNode {
  /** Both are absent for a node without a kubelet. */
  readonly architecture?: string | undefined;
  readonly version?: string | undefined;
}

export interface UpgradeNodeSources {
  readonly storage: Storage;
  readonly member: Member | undefined;
  /** Must be allowed to list Nodes. */
  readonly client: Client;
}

/** A busy replica is always some entries behind. */
const behindMax = 1_000;

export async function observeNodes(sources: UpgradeNodeSources, upgrade?: Upgrade): Promise<readonly ObservedNode[]> {
  // Read the reports before the nodes' health, so that the health is never older than a report.
  const reports = upgrade && (await readUpgradeReports(sources.storage, upgrade.id));
  const members = await readMemberInfos(sources.storage, sources.member);
  const { items } = await sources.client.list(resourceReferences.nodes, {});
  const nodes = new Map(items.map((node) => [node.metadata.name, node]));
  return members.map((member): ObservedNode => {
    const { name, role } = member;
    const node = nodes.get(name);
    const report = reports?.get(name);
    const info = node?.status?.nodeInfo;
    return {
      name,
      report,
      architecture: info?.architecture,
      version: report?.version ?? info?.kubeletVersion,
      role: role === "leader" || role === "worker" ? role : "server",
      unhealthyReason: replicaProblem(member) ?? (node === undefined || isNodeReady(node) ? undefined : "is not ready"),
    };
  });
}

/** Like `readMemberInfos`, and adds the planned downtime of the node that an upgrade has restarted last. */
export async function readMembersWithDowntime(
  storage: Storage,
  member: Member | undefined,
): Promise<readonly MemberInfo[]> {
  const members = await readMemberInfos(storage, member);
  const { restart, timeoutMs } = (await readUpgrade(storage, true)).upgrade ?? {};
  return members.map((each) =>
    each.name === restart?.node ? { plannedDowntime: plannedDowntimeOf(restart.startMs, timeoutMs), ...each } : each,
  );
}

function replicaProblem({ id, role, isActive, behind = 0 }: MemberInfo): string | undefined {
  if (id === "" || role === "leader") return undefined;
  if (isActive !== true) return "does not respond to the leader";
  return behind > behindMax ? "is behind the leader" : undefined;
}
