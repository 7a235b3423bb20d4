import {
  isLocalVolume,
  localVolumeNodeOf,
  notReadyTaint,
  singleWriterVolumeOf,
  unreachableTaint,
  volumeHolderOf,
} from "#api/index.ts";
import type { PersistentVolume, Pod, Volume } from "#api/types/core.v1.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { Plugin } from "./plugin.ts";

/**
 * Enforces two kinds of exclusive access: disks that only one pod per node can use, and PVCs that only one pod in the
 * cluster may use. Unlike upstream, the plugin also keeps a ReadWriteOnce PVC on its current node until the old pod
 * that used the PVC has been removed.
 */
export const volumeRestrictions: Plugin = {
  name: "VolumeRestrictions",
  events: ["nodeAdded", "nodeTaints", "assignedPodDeleted", "storage"],
  engine: { filter: "volumes" },
  filter: ({ pod, claims }, { cluster, storage }) => {
    const disks = disksOf(pod);
    const exclusive = claims.filter((key) => storage.claim(key)?.spec?.accessModes?.includes("ReadWriteOncePod"));
    const holders = claims.flatMap((key) => {
      const users = [...cluster.nodesWithClaim(key)];
      if (singleWriterVolumeOf(key, storage)) return users.filter((node) => awaitsRelease(node, key));
      const volume = storage.volume(storage.claim(key)?.spec?.volumeName ?? "");
      return volume && isLocalVolume(volume) ? users.filter((node) => hasFormerFiles(node, volume)) : [];
    });
    if (disks.length === 0 && exclusive.length === 0 && holders.length === 0) return undefined;
    return (node) => {
      for (const { pod: other } of disks.length > 0 ? node.pods : []) {
        const theirs = disksOf(other);
        if (disks.some((disk) => theirs.some((each) => areInConflict(disk, each)))) {
          return { reasons: ["node(s) had no available disk"], isResolvable: true };
        }
      }
      if (exclusive.some((key) => cluster.nodesWithClaim(key).size > 0)) {
        const reason = "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode";
        return { reasons: [reason], isResolvable: true };
      }
      if (holders.every((holder) => holder === node)) return undefined;
      return {
        reasons: ["node(s) had to wait for another node to release a ReadWriteOnce volume"],
        isResolvable: false,
      };
    };
  },
};

/** Reports whether a pod on the node may still write to the PVC while it is terminating or its node is down. */
function awaitsRelease(info: NodeInfo, claimKey: string): boolean {
  return (
    isDown(info) || info.pods.some(({ pod, claims }) => pod.metadata.deletionTimestamp && claims.includes(claimKey))
  );
}

/**
 * Reports whether a restore or failover has taken the volume from this node, whose pod is about to stop. A user has
 * vouched for a node that is down, and a move waits for the pod by itself.
 */
const hasFormerFiles = (info: NodeInfo, volume: PersistentVolume): boolean =>
  !isDown(info) && info.node!.metadata.name !== localVolumeNodeOf(volume) && volumeHolderOf(volume)?.kind !== "move";

const isDown = ({ node }: NodeInfo): boolean =>
  !node || (node.spec?.taints?.some(({ key }) => key === unreachableTaint || key === notReadyTaint) ?? false);

interface Disk {
  readonly id: string;
  /** Several pods can share the disk if all mount it read-only. */
  readonly isShareable: boolean;
}

function disksOf({ spec }: Pod): readonly Disk[] {
  return (spec?.volumes ?? []).flatMap((each) => diskOf(each) ?? []);
}

function diskOf({ gcePersistentDisk: gce, awsElasticBlockStore: aws, iscsi, rbd }: Volume): Disk | undefined {
  if (gce) return { id: `gce ${gce.pdName}`, isShareable: gce.readOnly === true };
  if (aws) return { id: `aws ${aws.volumeID}`, isShareable: false };
  if (iscsi) return { id: `iscsi ${iscsi.iqn}`, isShareable: iscsi.readOnly === true };
  if (rbd)
    return {
      id: `rbd ${[...rbd.monitors].sort().join()}/${rbd.pool}/${rbd.image}`,
      isShareable: rbd.readOnly === true,
    };
  return undefined;
}

function areInConflict(a: Disk, b: Disk): boolean {
  return a.id === b.id && !(a.isShareable && b.isShareable);
}
