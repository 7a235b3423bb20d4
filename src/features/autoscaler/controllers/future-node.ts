/** Predicts what a pool's node will look like before it exists. Pure. */
import { nodePoolLabel } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { NodePool } from "../api/node-pool.ts";
import type { ScalingInput } from "./input.ts";

export const poolNodeLabelsOf = ({ metadata, spec }: NodePool): Readonly<Record<string, string>> => ({
  ...spec.labels,
  [nodePoolLabel]: metadata.name.slice(0, 63),
});

/** Adds the node to the simulation, along with the pods that DaemonSets will start on it. */
export function addUpcomingNode({ whatIf, daemonSets, nodes }: ScalingInput, pool: NodePool, name: string): void {
  const [other] = nodes.values();
  // A Node that has registered but is not ready may already have some of these pods.
  whatIf.deleteNode(name);
  whatIf.putNode(futureNode(pool, name, other?.metadata.labels?.["kubernetes.io/arch"] ?? "amd64"));
  for (const { metadata, spec } of daemonSets) {
    const { template } = spec;
    const own = { ...template.metadata, namespace: metadata.namespace, uid: `${metadata.uid} on ${name}` };
    // No quota has checked the template, and its anti-affinity could rule the node out for every namespace.
    const affinity = { nodeAffinity: template.spec.affinity?.nodeAffinity };
    whatIf.placeOn({ metadata: { ...own, name: metadata.name }, spec: { ...template.spec, affinity } }, name);
  }
}

function futureNode(pool: NodePool, name: string, architecture: string): Node {
  const { metadata, spec, status } = pool;
  const declared = Object.fromEntries(Object.entries(spec.capacity).map(([key, amount]) => [key, String(amount)]));
  const seen = status?.observedGeneration === metadata.generation ? status?.allocatable : undefined;
  // Assume ample storage, so that a pool is not ruled out by a disk size that it does not declare.
  const allocatable = { pods: "110", "ephemeral-storage": "1Ti", ...declared, ...seen };
  const usual = { "kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": architecture };
  return {
    metadata: { name, uid: name, labels: { ...usual, ...poolNodeLabelsOf(pool) } },
    spec: { taints: [...(spec.taints ?? [])] },
    status: { allocatable, capacity: allocatable },
  };
}
