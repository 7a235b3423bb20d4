/**
 * Code shared by `agent snapshot restore` and `agent recover`: builds the new store's contents and decides about the
 * other nodes.
 */
import { kubeletKeysStoreKey } from "#apiserver/index.ts";
import { contentsForNewCluster } from "#store/cluster-snapshot/index.ts";
import { type PreRestoreNode, findPreRestoreNodes, planRestoredNodes } from "#store/cluster/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import { ConfigError } from "../config/config-error.ts";

/** What to do with the old cluster's other nodes. */
export interface MissingNodePolicy {
  /**
   * With `keep`, the new cluster waits for all nodes that are not excluded. With `remove`, all are excluded. Defaults
   * to `remove` if the old cluster had a single node, and to `keep` if `exclude` is not empty.
   */
  readonly missingNodes?: "keep" | "remove" | undefined;
  /** Nodes to lock out. The first start deletes their Nodes and pods, but no PVCs or volumes. */
  readonly exclude?: readonly string[] | undefined;
}

export interface PreviousNode extends PreRestoreNode {
  readonly isExcluded: boolean;
}

export interface PreviousNodesPlan {
  readonly nodes: readonly PreviousNode[];
  /** False if the user still has to choose. `nodes` is then the same as with `keep`. */
  readonly isDecided: boolean;
}

/** `nodeName` is the new cluster's only server. Throws ConfigError if an excluded node is unknown. */
export function planPreviousNodes(
  kvs: readonly KeyValue[],
  nodeName: string,
  choice: MissingNodePolicy,
): PreviousNodesPlan {
  const all = findPreRestoreNodes(kvs);
  const others = all.filter(({ name }) => name !== nodeName);
  const { exclude = [], missingNodes = all.length <= 1 ? "remove" : exclude.length > 0 ? "keep" : undefined } = choice;
  const unknown = exclude.find((name) => !others.some((each) => each.name === name));
  if (unknown !== undefined) {
    const names = others.map(({ name }) => name).join(", ") || "none";
    throw new ConfigError(`${unknown} cannot be excluded; the other nodes of the old cluster are: ${names}`);
  }
  const nodes = others.map((node) => ({
    ...node,
    isExcluded: missingNodes === "remove" || exclude.includes(node.name),
  }));
  return { nodes, isDecided: missingNodes !== undefined };
}

/** A deployment that was running when the data was saved must not start again by itself. */
const releaseRequestPrefix = "/registry/kubun.dev/releaserequests/";

export function newClusterContents(
  old: Parameters<typeof contentsForNewCluster>[0] & { readonly savedTime?: string | undefined },
  nodeName: string,
  nodes: readonly PreviousNode[],
): ReturnType<typeof contentsForNewCluster> {
  const contents = contentsForNewCluster(old);
  const excluded = nodes.filter(({ isExcluded }) => isExcluded).map(({ name }) => name);
  // Deleting an excluded node's record is not enough: it could still use a certificate obtained through a CSR.
  const claims = new Set(excluded.map(kubeletKeysStoreKey));
  const kvs = planRestoredNodes({ ...contents, nodeName, excluded, savedTime: old.savedTime }).filter(
    ({ key }) => !claims.has(key) && !key.startsWith(releaseRequestPrefix),
  );
  return { ...contents, kvs };
}
