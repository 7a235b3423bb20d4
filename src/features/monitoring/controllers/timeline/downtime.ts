/** Finds out when the previous leader stopped recording, although an idle leader writes nothing to the timeline. */
import type { Client } from "#api/client/index.ts";
import { isReason, type KubeList, parseTime } from "#api/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";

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
    const aliveMs = Math.max(last.timeMs, parseTime(lease?.spec?.renewTime) ?? 0);
    if (laterMs - aliveMs > silenceMsMin) return aliveMs;
    laterMs = aliveMs;
    version = `&resourceVersionMatch=Exact&resourceVersion=${Number(lease?.metadata.resourceVersion) - 1}`;
  }
  return undefined;
}

async function readLease(client: Client, node: string, version: string): Promise<Lease | undefined> {
  const path = `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases?fieldSelector=metadata.name%3D${node}`;
  try {
    return ((await (await client.raw(path + version)).json()) as KubeList<Lease>).items[0];
  } catch (error) {
    if (isReason(error, "Expired")) return undefined;
    throw error;
  }
}
