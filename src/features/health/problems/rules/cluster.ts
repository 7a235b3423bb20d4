/** Rules for the store, nodes, certificates, scheduled snapshots and extension API servers. */
import { findCondition, isConditionTrue } from "#api/index.ts";
import { reconnectRoleOf, isShutDown, hasKeepPodsLabel, rebootMsMax } from "#api/kubun/index.ts";
import {
  type CoreClusterState,
  hasFailedStore,
  withDescribeCommand,
  type LocalNodeState,
  type RuleContext,
} from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { HealthFinding } from "../definitions.ts";
import { plannedDowntimeCheck } from "./planned-downtime.ts";

const nodeNamed = (name: string) => ({ kind: "Node", name });

export const mayBeRebooting = (node: Node, { ageMs }: RuleContext): boolean =>
  isShutDown(node) && ageMs(findCondition(node.status?.conditions, "Ready")?.lastTransitionTime) <= rebootMsMax;

export function* storeProblems(
  { members = [], nodes = [], localNode }: CoreClusterState & LocalNodeState,
  context: RuleContext,
): Iterable<HealthFinding> {
  const voters = members.filter(({ role }) => role === "leader" || role === "voter");
  const needed = Math.floor(voters.length / 2) + 1;
  const command = "agent member list";
  // A learner proves that there is a Raft group, even if no voter has a record.
  const hasRaft = voters.length > 0 || members.some(({ role }) => role === "learner");
  if (hasRaft && !voters.some(({ role }) => role === "leader")) {
    const object = { kind: "Cluster", name: "store" };
    const [server] = localNode?.readyServers ?? [];
    if (server) yield { code: "ServerPartitioned", object: nodeNamed(localNode!.name), parameters: { server } };
    else if (voters.length === 1) yield { code: "OnlyVoterDown", object, parameters: { voter: voters[0]!.name } };
    else yield { code: "StoreWithoutLeader", object, parameters: { needed, voters: voters.length || 1 } };
  }
  const isDowntimePlanned = plannedDowntimeCheck(members, context);
  const spare = Math.max(0, voters.filter(({ isActive }) => isActive !== false).length - needed);
  for (const { name, role, isActive, lostEntries: entries, storeFailure } of members) {
    const object = nodeNamed(name);
    if (storeFailure !== undefined) {
      // The server itself reports a more specific remedy.
      const isReportedLocally = localNode?.name === name && localNode.components.length > 0;
      if (!isReportedLocally) yield { code: "StoreFailed", object, detail: storeFailure };
    } else if (isActive === false && !isDowntimePlanned(name)) {
      const isRebooting = nodes.some((node) => node.metadata.name === name && mayBeRebooting(node, context));
      const severity = role === "voter" && spare === 0 && !isRebooting ? "critical" : "warning";
      yield { code: "MemberDown", severity, object, parameters: { spare }, command };
    }
    if (entries) yield { code: "MemberLostWrites", object, parameters: { entries }, command };
  }
}

const pressures = [
  ["MemoryPressure", "NodeMemoryPressure"],
  ["DiskPressure", "NodeDiskPressure"],
  ["PIDPressure", "NodePidPressure"],
] as const;

export function* nodeProblems(
  { nodes = [], pods = [], members }: CoreClusterState,
  context: RuleContext,
): Iterable<HealthFinding> {
  const isDowntimePlanned = plannedDowntimeCheck(members, context);
  const podCounts = new Map<string | undefined, number>();
  for (const { spec } of pods) podCounts.set(spec?.nodeName, (podCounts.get(spec?.nodeName) ?? 0) + 1);
  for (const each of nodes) {
    const { metadata, status } = each;
    if (hasFailedStore({ members }, metadata.name)) continue;
    const node = withDescribeCommand("Node", metadata);
    const ready = findCondition(status?.conditions, "Ready");
    const awaited = reconnectRoleOf(each);
    if (awaited !== undefined) {
      const code =
        awaited === "worker" ? "NodeNotReconnected" : awaited === "taken" ? "NodeInOldCluster" : "NodeMustRejoin";
      yield { code, ...node, parameters: { pods: podCounts.get(metadata.name) ?? 0 } };
      // The node's conditions were restored from the backup and are outdated.
      continue;
    }
    if (isShutDown(each)) {
      const since = ready?.lastTransitionTime;
      const severity = mayBeRebooting(each, context) || hasKeepPodsLabel(each) ? "warning" : "critical";
      yield { code: "NodeShutDown", ...node, since, severity, parameters: { pods: podCounts.get(metadata.name) ?? 0 } };
    } else if (ready?.status !== "True" && (ready || context.isOverdue(metadata.creationTimestamp))) {
      const isReporting = ready?.status === "False";
      const code = isReporting ? "NodeNotReady" : hasKeepPodsLabel(each) ? "NodeOffline" : "NodeNotReporting";
      const since = ready?.lastTransitionTime ?? metadata.creationTimestamp;
      const parameters = { pods: podCounts.get(metadata.name) ?? 0 };
      if (!isDowntimePlanned(metadata.name, since))
        yield { code, ...node, since, parameters, detail: isReporting ? ready.message : undefined };
    }
    for (const [type, code] of pressures) {
      const pressure = findCondition(status?.conditions, type);
      const detail = type === "DiskPressure" ? pressure?.message : undefined;
      if (pressure?.status === "True") yield { code, ...node, since: pressure.lastTransitionTime, detail };
    }
  }
}

export function* certificateProblems({ certificates }: CoreClusterState): Iterable<HealthFinding> {
  for (const { node, reason, message } of certificates?.warnings ?? []) {
    yield { code: reason, object: nodeNamed(node), detail: message, command: "agent certs show" };
  }
}

export function* snapshotProblems({ snapshotSchedule }: CoreClusterState): Iterable<HealthFinding> {
  for (const { reason: code, node, since, message: detail } of snapshotSchedule?.warnings ?? []) {
    const object = { kind: "Cluster", name: "store" };
    yield { code, object, since, parameters: { node }, detail, command: "agent snapshot list" };
  }
}

export function* apiServiceProblems(
  { apiServices = [] }: CoreClusterState,
  context: RuleContext,
): Iterable<HealthFinding> {
  for (const { metadata, spec, status } of apiServices) {
    if (!spec?.service || isConditionTrue(status?.conditions, "Available")) continue;
    const available = findCondition(status?.conditions, "Available");
    const since = available?.lastTransitionTime ?? metadata.creationTimestamp;
    if (!context.isOverdue(since)) continue;
    const extension = withDescribeCommand("APIService", metadata);
    yield { code: "ExtensionUnavailable", ...extension, since, detail: available?.message };
  }
}
