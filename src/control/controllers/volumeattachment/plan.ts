/** Decides which nodes a volume is attached to and detached from. Pure. */
import { findCondition } from "#api/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { isOutOfService } from "../pod-gc/plan.ts";
import { isPodTerminal } from "../shared/pods.ts";

/** Timeout after which a volume is force-detached from a node that is not ready, as upstream. */
export const unmountTimeoutMs = 6 * 60_000;

/** Time for a partitioned node to flush and unmount the volume after stopping a fenced pod. */
export const fencedUnmountTimeoutMs = 20_000;

export interface AttachmentInput {
  /** Nodes whose pods need the volume, in priority order. */
  readonly wanted: readonly string[];
  /** Nodes with a VolumeAttachment, including terminating attachments. */
  readonly present: readonly string[];
  readonly isExclusive: boolean;
}

export interface AttachmentPlan {
  readonly attach: readonly string[];
  /** Candidates for detaching. Check each with `canDetachVolume` first. */
  readonly detach: readonly string[];
  /** Nodes waiting for another node to release the volume. */
  readonly blocked: readonly string[];
}

export function planAttachments({ wanted, present, isExclusive }: AttachmentInput): AttachmentPlan {
  const missing = wanted.filter((node) => !present.includes(node));
  const spare = isExclusive ? (present.length === 0 ? 1 : 0) : missing.length;
  return {
    attach: missing.slice(0, spare),
    blocked: missing.slice(spare),
    detach: present.filter((node) => !wanted.includes(node)),
  };
}

/** Reports whether the volume can be attached to only one node at a time. */
export const isMultiAttachForbidden = ({ spec }: PersistentVolume): boolean =>
  !spec?.accessModes?.some((mode) => mode === "ReadWriteMany" || mode === "ReadOnlyMany");

/** A terminating pod needs its volumes until the kubelet reports that its containers have exited. */
export function needsVolumes(pod: Pod): boolean {
  if (!pod.spec?.nodeName || isPodTerminal(pod)) return false;
  if (!pod.metadata.deletionTimestamp) return true;
  const { initContainerStatuses = [], containerStatuses = [], ephemeralContainerStatuses = [] } = pod.status ?? {};
  return [...initContainerStatuses, ...containerStatuses, ...ephemeralContainerStatuses].some(
    ({ state }) => state?.running,
  );
}

export interface DetachInput {
  /** Undefined if the Node has been deleted. */
  readonly node: Node | undefined;
  /** The last state of a deleted Node, whose machine may still be writing to the volume. */
  readonly deletedNode?: Node | undefined;
  /** The volume's name in `volumesInUse`. */
  readonly volume: string;
  /** Time since the last pod on the node stopped needing the volume. */
  readonly unwantedForMs: number;
  /** The volume supports fencing, and the last pods to use it on the node were all fenced. */
  readonly isFenced?: boolean;
}

/** Detaching a mounted volume can corrupt its file system, so a volume is never force-detached from a healthy node. */
export function canDetachVolume({ node, deletedNode, volume, unwantedForMs, isFenced }: DetachInput): boolean {
  const lastKnown = node ?? deletedNode;
  if (!lastKnown?.status?.volumesInUse?.includes(volume) || isOutOfService(lastKnown)) return true;
  const ready = node ? findCondition(node.status?.conditions, "Ready")?.status : "Unknown";
  // Use the short timeout only if the node has stopped reporting its status. A node that still reports is in contact
  // with the servers, so it does not stop its fenced pods, and it confirms the unmount itself.
  const timeoutMs = isFenced && ready === "Unknown" ? fencedUnmountTimeoutMs : unmountTimeoutMs;
  return ready !== "True" && unwantedForMs >= timeoutMs;
}
