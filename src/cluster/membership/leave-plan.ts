/** Determines what exists only on a node that is about to leave, and whether other nodes can take it over. Pure. */
import * as v from "valibot";
import {
  type ClusterImage,
  controllerOf,
  imageCopyBlockerOf,
  isLocalVolume,
  isNodeReady,
  isPinnedToNode,
  keyOf,
  localNodeOfSnapshot,
  localVolumeNodeOf,
  nodeHasImage,
  type VolumeSnapshotContent,
  withoutTaggedDigests,
} from "#api/index.ts";
import { serverNetworkPathsOf } from "#api/kubun/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import type { Infer } from "#lib/base/schema/index.ts";
import type { NodeRecord } from "#store/cluster/index.ts";
import { isEvictable } from "./drain.ts";
import { canReceiveVolumes, volumeDisplayName } from "./volume-moves.ts";

const leaveBlockerSchema = v.object({
  /** `redundancy` only causes a warning: the cluster keeps the data, but with one copy less. */
  type: v.picklist(["volume", "backup", "image", "worker", "redundancy"]),
  /** A sentence that names the object. */
  what: v.string(),
  remedy: v.string(),
  /** The cluster is expected to resolve this by itself, for example by finishing a copy. */
  isTransient: v.optional(v.boolean()),
});
/** Something that the cluster would lose with the node. */
export type LeaveBlocker = Infer<typeof leaveBlockerSchema>;

export const leavePlanSchema = v.object({
  /** The local volumes to move, by `volumeDisplayName`. */
  volumes: v.array(v.string()),
  /** Whether another node accepts these volumes. */
  canMoveVolumes: v.boolean(),
  /** Pods that no controller will recreate, as `NAMESPACE/NAME`. */
  unmanagedPods: v.array(v.string()),
  blockers: v.array(leaveBlockerSchema),
  /** Set if the node is one of exactly three servers. */
  endsHighAvailability: v.optional(v.boolean()),
});
export type LeavePlan = Infer<typeof leavePlanSchema>;

export interface LeaveInput {
  readonly nodeName: string;
  readonly records: readonly NodeRecord[];
  readonly nodes: readonly Node[];
  /** The pods on the leaving node. */
  readonly pods: readonly Pod[];
  readonly volumes: readonly PersistentVolume[];
  /** See `findMovableVolumes`. */
  readonly movableVolumes: readonly PersistentVolume[];
  readonly snapshots: readonly VolumeSnapshotContent[];
  readonly images: readonly ClusterImage[];
}

export function planLeave(input: LeaveInput): LeavePlan {
  const servers = input.records.filter(({ role }) => role === "server").map(({ name }) => name);
  return {
    ...(servers.length === 3 && servers.includes(input.nodeName) && { endsHighAvailability: true }),
    volumes: input.movableVolumes.map(volumeDisplayName),
    canMoveVolumes: otherNodes(input).some(canReceiveVolumes),
    unmanagedPods: input.pods.filter((pod) => isEvictable(pod) && !controllerOf(pod)).map(keyOf),
    blockers: [...immovableData(input), ...pinnedPods(input), ...lastImageCopies(input), ...dependentWorkers(input)],
  };
}

function* immovableData({ nodeName, volumes, snapshots }: LeaveInput): Iterable<LeaveBlocker> {
  for (const volume of volumes) {
    if (isLocalVolume(volume) || localVolumeNodeOf(volume) !== nodeName || !volume.spec?.claimRef) continue;
    const what = `The volume ${volumeDisplayName(volume)} is on this node, and kubun cannot move volumes of its type.`;
    yield { type: "volume", what, remedy: "Copy the files to a new volume, and delete the old volume." };
  }
  for (const { spec } of snapshots.filter((content) => localNodeOfSnapshot(content) === nodeName)) {
    const { namespace, name } = spec.volumeSnapshotRef;
    const what = `The VolumeSnapshot ${namespace}/${name} exists only on this node.`;
    yield { type: "volume", what, remedy: "Restore the snapshot to a volume if you need it, and then delete it." };
  }
}

function* pinnedPods(input: LeaveInput): Iterable<LeaveBlocker> {
  const node = ownNode(input);
  for (const pod of input.pods) {
    // Volumes pin no pod here, because they move or are reported themselves.
    if (!node || !isEvictable(pod) || !controllerOf(pod) || !isPinnedToNode(pod, node, () => undefined)) continue;
    const remedy = "Remove the workload's node selector or bind mounts, or deploy it on another node.";
    yield { type: "volume", what: `The pod ${keyOf(pod)} can run only on this node.`, remedy };
  }
}

/** The image replicator is already making a second copy of each image, if any node can store it. */
function* lastImageCopies(input: LeaveInput): Iterable<LeaveBlocker> {
  const node = ownNode(input);
  const others = otherNodes(input);
  for (const image of withoutTaggedDigests(input.images)) {
    // The node that loaded the image may not have reported its copy yet.
    const isHere = image.spec.nodeName === input.nodeName || (node !== undefined && nodeHasImage(node, image));
    if (!isHere || others.some((other) => isNodeReady(other) && nodeHasImage(other, image))) continue;
    const { reference, architecture } = image.spec;
    yield {
      type: "image",
      what: `No other ready node has a copy of the loaded image ${reference}.`,
      remedy: `Start another ${architecture} node with free disk space, or remove the image with "agent image rm" and "agent image prune".`,
      isTransient: others.some((other) => imageCopyBlockerOf(other, image) === undefined),
    };
  }
}

/** A worker learns about servers only from other servers. */
function* dependentWorkers(input: LeaveInput): Iterable<LeaveBlocker> {
  const roles = new Map(input.records.map(({ name, role }) => [name, role]));
  for (const node of otherNodes(input)) {
    const name = node.metadata.name;
    const paths = serverNetworkPathsOf(node).filter(({ server }) => roles.get(server) === "server");
    if (roles.get(name) !== "worker" || paths.length !== 1 || paths[0]!.server !== input.nodeName) continue;
    yield {
      type: "worker",
      what: `The worker ${name} has not connected to any other server.`,
      remedy: `Start ${name} and let it reach the other servers, or run "agent member remove ${name}".`,
      isTransient: isNodeReady(node),
    };
  }
}

const ownNode = ({ nodes, nodeName }: LeaveInput) => nodes.find(({ metadata }) => metadata.name === nodeName);
const otherNodes = ({ nodes, nodeName }: LeaveInput) => nodes.filter(({ metadata }) => metadata.name !== nodeName);
