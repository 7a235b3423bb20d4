import { hasSamePredecessors, predecessorsOf } from "#api/application/index.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";

/** Returns the nodes that have more files of the pod's predecessors than pods to take them. */
export function nodesWithFilesOf({ pod }: PodInfo, cluster: Pick<ClusterState, "node">): readonly NodeInfo[] {
  const predecessors = predecessorsOf(pod);
  if (predecessors.length === 0) return [];
  return [...Map.groupBy(predecessors, ({ node }) => node)].flatMap(([name, own]) => {
    const node = cluster.node(name);
    const heirs = node?.pods.filter((other) => !other.template.isTerminating && hasSamePredecessors(other.pod, pod));
    return node && heirs!.length < own.length ? [node] : [];
  });
}
