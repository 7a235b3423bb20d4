import type { Plugin } from "./plugin.ts";

/** Prevents two pods on a node from using the same host port. */
export const nodePortsPlugin: Plugin = {
  name: "NodePorts",
  events: ["nodeAdded", "assignedPodDeleted"],
  dependsOnNodeOnly: true,
  engine: { filter: "computed" },
  filter: ({ template: { hostPorts } }) => {
    if (hostPorts.length === 0) return undefined;
    const reasons = ["node(s) didn't have free ports for the requested pod ports"];
    return (node) => (hostPorts.some((each) => node.hasConflict(each)) ? { reasons, isResolvable: true } : undefined);
  },
};
