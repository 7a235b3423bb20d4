import { hasUntoleratedTaint, isTolerated } from "#api/index.ts";
import type { Node, Toleration } from "#api/types/core.v1.ts";
import { normalizeScores, type Plugin } from "./plugin.ts";

/** Rejects nodes with untolerated taints, and prefers nodes with fewer untolerated PreferNoSchedule taints. */
export const taintToleration: Plugin = {
  name: "TaintToleration",
  events: ["nodeAdded", "nodeTaints"],
  dependsOnNodeOnly: true,
  weight: 3,
  engine: { filter: "perNode", score: "computed" },
  filter:
    ({ template: { tolerations } }) =>
    ({ node }) =>
      node && hasUntoleratedTaint(node, tolerations)
        ? { reasons: reasonsOf(node, tolerations), isResolvable: false }
        : undefined,
  score: ({ template: { tolerations } }) => ({
    of: ({ node }) => {
      const soft = (node?.spec?.taints ?? []).filter((taint) => taint.effect === "PreferNoSchedule");
      return soft.filter((taint) => !isTolerated(tolerations, taint)).length;
    },
    normalize: (scores) => normalizeScores(scores, true),
  }),
};

const anyTaint = ["node(s) had untolerated taint(s)"];
const ofPressure = /^node\.kubernetes\.io\/(disk|memory|pid)-pressure$/;

/** Hides administrators' taints from tenants. Resource pressure taints are not secret, so they are named. */
function reasonsOf({ spec }: Node, tolerations: readonly Toleration[]): readonly string[] {
  const taint = spec?.taints?.find((each) => ofPressure.test(each.key) && !isTolerated(tolerations, each));
  return taint ? [`node(s) had untolerated taint ${taint.key}`] : anyTaint;
}
