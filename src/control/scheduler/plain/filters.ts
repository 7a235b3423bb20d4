/** Runs every plugin's filter on one node at a time. Pure. */
import { activePlugins, type Filter, type FilterStatus, type Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";

export interface FilterRejection extends FilterStatus {
  readonly nodeName: string;
  readonly plugin: PluginName;
}

interface PreparedFilter {
  readonly plugin: PluginName;
  readonly filter: Filter;
}

/** Caches nothing, so callers may change the cluster between calls. */
export function runFilterPlugins(pod: PodInfo, snapshot: Snapshot, node: NodeInfo): FilterRejection | undefined {
  return createFilterRunner(pod, snapshot)(node);
}

/** Returns a function for checking many nodes. The cluster must not change between its calls. */
export function createFilterRunner(pod: PodInfo, snapshot: Snapshot): (node: NodeInfo) => FilterRejection | undefined {
  const { cluster } = snapshot;
  const { priority } = pod.template;
  const filters = prepareFilters(pod, snapshot);
  return (node) => {
    // The pod must fit both with and without this node's nominated pods.
    const hasNominated = cluster.nominatedBefore(priority, node).length > 0;
    const ask = () => refusalBy(prepareFilters(pod, snapshot), node);
    return (hasNominated ? cluster.afterNominated(priority, node, ask) : undefined) ?? refusalBy(filters, node);
  };
}

function prepareFilters(pod: PodInfo, snapshot: Snapshot): readonly PreparedFilter[] {
  return activePlugins(snapshot).flatMap(({ name, filter }) => {
    const prepared = filter?.(pod, snapshot);
    return prepared ? [{ plugin: name, filter: prepared }] : [];
  });
}

function refusalBy(filters: readonly PreparedFilter[], node: NodeInfo): FilterRejection | undefined {
  for (const { plugin, filter } of filters) {
    const status = filter(node);
    if (status) return { nodeName: node.name, plugin, ...status };
  }
  return undefined;
}
