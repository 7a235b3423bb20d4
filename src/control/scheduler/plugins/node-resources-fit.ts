import { insufficientResourceReason } from "../decision/messages.ts";
import type { NodeInfo } from "../state/node-info.ts";
import { allocationScore } from "./resource-scores.ts";
import { fitCheckedRequests } from "../state/resources.ts";
import type { Plugin } from "./plugin.ts";

/**
 * The pod's requests must fit into the free resources of the node. The scoring strategy prefers empty or full nodes.
 */
export const nodeResourcesFit: Plugin = {
  name: "NodeResourcesFit",
  events: ["nodeAdded", "nodeAllocatable", "assignedPodDeleted"],
  dependsOnNodeOnly: true,
  engine: { filter: "computed", score: "computed" },
  filter: ({ template }, { profile }) => {
    const requests = fitCheckedRequests(template.requests, profile.nodeResourcesFit);
    return (node) => {
      const reasons: string[] = [];
      let isResolvable = true;
      if (node.podCount + 1 > (node.allocatable.get("pods") ?? 0)) reasons.push("Too many pods");
      for (const [name, amount] of requests) {
        if (amount <= free(node, name)) continue;
        reasons.push(insufficientResourceReason(name));
        if (amount > (node.allocatable.get(name) ?? 0)) isResolvable = false;
      }
      return reasons.length > 0 ? { reasons, isResolvable } : undefined;
    };
  },
  score: ({ template }, { profile }) => ({
    of: (node) => allocationScore(profile.nodeResourcesFit.scoringStrategy, node, template),
  }),
};

function free(node: NodeInfo, name: string): number {
  return (node.allocatable.get(name) ?? 0) - (node.requested.get(name) ?? 0);
}
