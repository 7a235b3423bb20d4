/** Raises the cluster format once every node supports the new one. */
import {
  decodeRecord,
  lowestNodeFormats,
  type NodeFormats,
  nodePrefix,
  nodePrefixEnd,
  nodeRecordSchema,
  putClusterFormatOp,
  readClusterFormat,
} from "#store/cluster/index.ts";
import type { Compare } from "#store/mvcc/index.ts";
import { type ObservedNode, observeNodes, type UpgradeNodeSources } from "./nodes.ts";
import { formatNodeNames } from "./plan.ts";
import { isUpgradeInProgress, readUpgrade, upgradeStoreKey } from "./records.ts";

export interface ClusterFormatStatus {
  readonly current: number;
  /** The highest format that a server supports. Equal to `current` if there is nothing to raise. */
  readonly available: number;
  /** Why the cluster cannot switch to `available` now. */
  readonly refusal?: string | undefined;
  /** The nodes that do not write `current` yet. */
  readonly pending: readonly string[];
}

export interface FormatNode {
  readonly name: string;
  readonly isServer: boolean;
  readonly isHealthy: boolean;
  readonly formats: NodeFormats;
}

export function planClusterFormat(
  { current, isUpgrading }: { readonly current: number; readonly isUpgrading: boolean },
  nodes: readonly FormatNode[],
): ClusterFormatStatus {
  const available = Math.max(current, ...nodes.filter(({ isServer }) => isServer).map(({ formats }) => formats.max));
  const pending = nodes.filter(({ formats }) => formats.writes < current).map(({ name }) => name);
  const status = { current, available, pending };
  if (available === current) return status;
  if (isUpgrading) return { ...status, refusal: 'an upgrade is in progress; follow it with "agent upgrade --status"' };

  const older = nodes.filter(({ formats }) => formats.max < available);
  // A node's binary may have been replaced since the node last reported.
  const down = nodes.filter((node) => !node.isHealthy && !older.includes(node));
  const reasons = [
    ...(older.length > 0 ? [`the binary on ${formatNodeNames(older)} does not support it`] : []),
    ...(down.length > 0 ? [`the binary on ${formatNodeNames(down)} is unknown while it is down`] : []),
  ];
  if (reasons.length === 0) return status;
  const advice = 'start and upgrade every node, or remove it with "agent member remove"';
  return { ...status, refusal: `${reasons.join(", and ")}; ${advice}` };
}

/** `unchanged` fails a transaction if a node has joined or reported, or an upgrade has begun, since the observation. */
export async function observeClusterFormat(
  sources: UpgradeNodeSources,
  observed?: readonly ObservedNode[],
): Promise<{ readonly status: ClusterFormatStatus; readonly unchanged: readonly Compare[] }> {
  const { storage } = sources;
  const { format: current, unchanged: formatUnchanged } = await readClusterFormat(storage);
  const { upgrade, modRevision } = await readUpgrade(storage);
  const range = { key: nodePrefix, rangeEnd: nodePrefixEnd };
  const { kvs, revision } = await storage.range(range);
  const all = observed ?? (await observeNodes(sources));
  const healthy = new Set(all.filter(({ unhealthyReason }) => !unhealthyReason).map(({ name }) => name));
  const nodes = kvs.map((kv): FormatNode => {
    const { name, role, formats = lowestNodeFormats } = decodeRecord(nodeRecordSchema, kv);
    return { name, isServer: role === "server", isHealthy: healthy.has(name), formats };
  });
  return {
    status: planClusterFormat({ current, isUpgrading: isUpgradeInProgress(upgrade) }, nodes),
    unchanged: [
      formatUnchanged,
      { key: upgradeStoreKey, target: "modRevision", result: "=", value: modRevision },
      { ...range, target: "modRevision", result: "<", value: revision + 1 },
    ],
  };
}

const triesMax = 10;

/** Returns why the cluster cannot switch to `format`, or undefined once it has at least that format. */
export async function finalizeClusterFormat(sources: UpgradeNodeSources, format: number): Promise<string | undefined> {
  for (let tries = 0; tries < triesMax; tries++) {
    const { status, unchanged } = await observeClusterFormat(sources);
    if (status.current >= format) return undefined;
    if (status.available !== format) return `the servers support format ${status.available}; run the command again`;
    if (status.refusal !== undefined) return status.refusal;
    const { succeeded } = await sources.storage.txn({
      compare: unchanged,
      success: [putClusterFormatOp(format)],
      failure: [],
    });
    if (succeeded) return undefined;
  }
  return "the cluster's nodes keep changing; run the command again";
}
