import type { Plugin } from "./plugin.ts";

export const nodeNamePlugin: Plugin = {
  name: "NodeName",
  events: ["nodeAdded"],
  dependsOnNodeOnly: true,
  engine: { filter: "perNode" },
  filter: ({ pod }) => {
    const wanted = pod.spec?.nodeName;
    if (!wanted) return undefined;
    const reasons = ["node(s) didn't match the requested node name"];
    return (node) => (node.name === wanted ? undefined : { reasons, isResolvable: false });
  },
};
