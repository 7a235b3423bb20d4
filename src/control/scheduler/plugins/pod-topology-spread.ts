import { getKey } from "#lib/base/index.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { countsTowardSpread, hostnameLabel, spreadConstraints, type SpreadConstraint } from "./spread-constraints.ts";
import { nodeScoreMax, type Filter, type Plugin, type Score, type Snapshot } from "./plugin.ts";

const mismatch = "node(s) didn't match pod topology spread constraints";

/**
 * Spreads pods over topology domains such as zones and nodes: constraints with DoNotSchedule filter, those with
 * ScheduleAnyway score.
 */
export const podTopologySpread: Plugin = {
  name: "PodTopologySpread",
  events: ["nodeAdded", "nodeLabels", "nodeTaints", "assignedPodAdded", "assignedPodDeleted"],
  weight: 2,
  engine: { filter: "computed", score: "computed" },
  filter: prepareFilter,
  score: prepareScore,
};

function prepareFilter({ template }: PodInfo, snapshot: Snapshot): Filter | undefined {
  const { constraints } = spreadConstraints(template, "DoNotSchedule", snapshot.profile, snapshot.spreadSelector);
  if (constraints.length === 0) return undefined;
  const counted = snapshot.cluster.nodes.filter((node) => hasAllKeys(node, constraints));
  const states = constraints.map((constraint) => {
    const counts = new Map<string, number>();
    for (const node of counted) {
      if (!constraint.includes(node.node!)) continue;
      const value = getKey(node.labels, constraint.topologyKey)!;
      counts.set(value, (counts.get(value) ?? 0) + countMatching(node, constraint, template.namespace));
    }
    // With fewer domains than `minDomains`, the emptiest counts as having no pods.
    const least = counts.size < constraint.minDomains ? 0 : Math.min(...counts.values());
    return { constraint, counts, least };
  });
  return ({ labels }) => {
    for (const { constraint, counts, least } of states) {
      const value = getKey(labels, constraint.topologyKey);
      if (value === undefined) return { reasons: [`${mismatch} (missing required label)`], isResolvable: false };
      const skew = (counts.get(value) ?? 0) + (constraint.matchesSelf ? 1 : 0) - least;
      if (skew > constraint.maxSkew) return { reasons: [mismatch], isResolvable: true };
    }
    return undefined;
  };
}

function prepareScore({ template }: PodInfo, snapshot: Snapshot, feasible: readonly NodeInfo[]): Score | undefined {
  const { profile, spreadSelector, cluster } = snapshot;
  const { constraints, needsAllKeys } = spreadConstraints(template, "ScheduleAnyway", profile, spreadSelector);
  if (constraints.length === 0) return undefined;
  const isScored = (node: NodeInfo) => !needsAllKeys || hasAllKeys(node, constraints);
  const candidates = feasible.filter(isScored);
  const states = constraints.map((constraint) => {
    const { topologyKey, maxSkew } = constraint;
    const isPerNode = topologyKey === hostnameLabel;
    const domains = new Set(candidates.map((node) => getKey(node.labels, topologyKey) ?? ""));
    const counts = new Map<string, number>();
    for (const node of isPerNode ? [] : cluster.nodes) {
      if (!isScored(node) || !constraint.includes(node.node!)) continue;
      const value = getKey(node.labels, topologyKey) ?? "";
      counts.set(value, (counts.get(value) ?? 0) + countMatching(node, constraint, template.namespace));
    }
    // More domains mean lower counts per domain, so per-node counts are weighted more than per-zone counts.
    const weight = Math.log((isPerNode ? candidates.length : domains.size) + 2);
    const countAt = (node: NodeInfo, value: string) =>
      isPerNode ? countMatching(node, constraint, template.namespace) : (counts.get(value) ?? 0);
    return { topologyKey, countAt, weight, maxSkew };
  });
  return {
    // Lower is better. Nodes without the labels return -1 and are not scored.
    of: (node) => {
      if (!isScored(node)) return -1;
      let score = 0;
      for (const { topologyKey, countAt, weight, maxSkew } of states) {
        const value = getKey(node.labels, topologyKey);
        if (value !== undefined) score += countAt(node, value) * weight + (maxSkew - 1);
      }
      return Math.round(score);
    },
    normalize(scores) {
      const known = scores.filter((each) => each >= 0);
      const least = Math.min(...known);
      const most = Math.max(...known);
      return scores.map((each) => {
        if (each < 0) return 0;
        return most === 0 ? nodeScoreMax : Math.floor((nodeScoreMax * (most + least - each)) / most);
      });
    },
  };
}

function hasAllKeys({ labels }: NodeInfo, constraints: readonly SpreadConstraint[]): boolean {
  return constraints.every((each) => getKey(labels, each.topologyKey) !== undefined);
}

function countMatching(node: NodeInfo, { selector }: SpreadConstraint, namespace: string): number {
  let count = 0;
  for (const { template } of node.pods) if (countsTowardSpread(selector, namespace, template)) count += 1;
  return count;
}
