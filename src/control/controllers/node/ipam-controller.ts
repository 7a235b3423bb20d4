/**
 * Assigns each node a pod CIDR for each of the cluster's IP families.
 *
 * @see k8s.io/kubernetes/pkg/controller/nodeipam
 */
import { cidrsOf } from "#lib/base/index.ts";
import { nodePrefixLength } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController } from "../controller.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";
import { CidrPool } from "./cidr.ts";

const { nodes: nodeResource } = resourceReferences;

export const nodeIpamController = defineController({
  name: "node-ipam-controller",
  identity: "node-controller",
  for: nodeResource,
  filter: ({ spec }) => !spec?.podCIDR,
  // High concurrency lets writes from many reconciles share one fsync.
  concurrency: 50,
  permissions: [{ apiGroups: [""], resources: ["nodes"], verbs: ["get", "list", "update", "watch"] }],
  setUp({ client, recorder, options }, nodes) {
    const pools = cidrsOf(options.clusterCidr).map((range) => new CidrPool(range, nodePrefixLength(range)));
    const hold = (node: string, ranges: readonly string[]): void => {
      for (const pool of pools) pool.hold(node, ranges);
    };
    /** CIDRs that have been written but are not in the informer yet. */
    const assigned = new Map<string, string[]>();
    nodes.subscribe(({ type, object: { metadata, spec } }) => {
      const ranges = spec?.podCIDRs ?? (spec?.podCIDR ? [spec.podCIDR] : []);
      if (type !== "deleted" && ranges.length === 0) return;
      hold(metadata.name, type === "deleted" ? [] : ranges);
      assigned.delete(metadata.name);
    });

    return {
      async reconcile(_, name) {
        // The initial list delivers nodes one at a time. Yield so that all CIDRs in use are known before allocating.
        await Promise.resolve();
        const node = nodes.get(name);
        if (!node || node.spec?.podCIDR || node.metadata.deletionTimestamp) return;
        const podCIDRs = assigned.get(name) ?? pools.flatMap((pool) => pool.take(name) ?? []);
        if (podCIDRs.length < pools.length) {
          hold(name, []);
          const message = `Node ${name} status is now: CIDRNotAvailable`;
          recorder.event(node, { type: "Normal", reason: "CIDRNotAvailable", message });
          throw new Error(`no pod CIDR is available for node ${name} in ${options.clusterCidr}`);
        }
        assigned.set(name, podCIDRs);
        const spec = { ...node.spec, podCIDR: podCIDRs[0]!, podCIDRs };
        await ignoreConflictOrNotFound(client.update(nodeResource, { ...node, spec }));
      },
    };
  },
});
