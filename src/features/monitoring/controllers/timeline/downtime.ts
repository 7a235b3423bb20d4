/** Finds out when a leader or a node stopped, from earlier versions of objects, so that nothing is written while idle. */
import type { Client } from "#api/client/index.ts";
import { findCondition, isReason, type KubeList, type KubeObject, parseTime } from "#api/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node } from "#api/types/core.v1.ts";

/** Saved with each change to the timeline. */
export interface LastWrite {
  readonly node: string;
  readonly timeMs: number;
  /** True if the recorder stopped with this write. */
  readonly isFinal: boolean;
}

/** A shorter pause is an ordinary change of leader. */
const handoverMsMax = 20_000;
/** A running node renews its Lease every 30 seconds. */
const silenceMsMin = 60_000;
const versionsMax = 5;
/** A starting node may renew its Lease just before it reports its new boot ID. */
const firstReportMsMax = 5_000;

/**
 * Returns the Unix time at which recording was interrupted, or undefined if no interruption is evident. After a crash
 * or a lost quorum, that is the start of the latest pause in the renewals of the recording node's Lease.
 */
export async function findDowntimeStartMs(client: Client, last: LastWrite, nowMs: number): Promise<number | undefined> {
  if (last.isFinal) return nowMs - last.timeMs > handoverMsMax ? last.timeMs : undefined;
  let laterMs = nowMs;
  let version = "";
  // The node may already have renewed its Lease again, so earlier versions count too.
  for (let count = 0; count < versionsMax && laterMs > last.timeMs; count++) {
    const lease = await readLease(client, last.node, version);
    // Without this version of the Lease, as after a restore, only the last write is certain.
    if (lease === undefined && nowMs - laterMs > silenceMsMin) return undefined;
    const aliveMs = Math.max(last.timeMs, renewedMs(lease));
    if (laterMs - aliveMs > silenceMsMin) return aliveMs;
    laterMs = aliveMs;
    version = versionBefore(lease);
  }
  return undefined;
}

/** Returns the Unix time of a rebooted node's last heartbeat under `bootId`, or undefined if that is no longer stored. */
export async function findLastSeenMs(client: Client, node: Node, bootId: string): Promise<number | undefined> {
  const name = node.metadata.name;
  let later = node;
  for (let count = 0; count < 2 * versionsMax; count++) {
    const earlier = await readVersion<Node>(client, "/api/v1/nodes", name, versionBefore(later));
    if (earlier === undefined) return undefined;
    if (earlier.status?.nodeInfo?.bootID === bootId) {
      let lease = await readLease(client, name, versionBefore(later));
      if (lease && renewedMs(lease) > reportedMs(later) - firstReportMsMax)
        lease = await readLease(client, name, versionBefore(lease));
      return lease && Math.max(renewedMs(lease), reportedMs(earlier));
    }
    later = earlier;
  }
  return undefined;
}

const renewedMs = (lease: Lease | undefined): number => parseTime(lease?.spec?.renewTime) ?? 0;

const reportedMs = ({ status }: Node): number =>
  parseTime(findCondition(status?.conditions, "Ready")?.lastHeartbeatTime) ?? 0;

const versionBefore = (object: KubeObject | undefined): string =>
  `&resourceVersionMatch=Exact&resourceVersion=${Number(object?.metadata.resourceVersion) - 1}`;

const readLease = (client: Client, node: string, version: string) =>
  readVersion<Lease>(client, "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", node, version);

async function readVersion<T extends KubeObject>(
  client: Client,
  listPath: string,
  name: string,
  version: string,
): Promise<T | undefined> {
  try {
    const response = await client.raw(`${listPath}?fieldSelector=metadata.name%3D${name}${version}`);
    return ((await response.json()) as KubeList<T>).items[0];
  } catch (error) {
    if (isReason(error, "Expired")) return undefined;
    throw error;
  }
}
