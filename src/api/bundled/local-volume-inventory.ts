/** LocalVolumeInventory: the local volume and snapshot directories on one node's disk. */
import type { LocalStorageKind } from "../kinds/storage/local-volumes.ts";
import type { LiveObject } from "../meta/object.ts";
import { countProperty, defineBundledKind, objectProperty } from "./bundled-kind.ts";

/** Named after its node and written by that node's kubelet. Does not exist until the node has had a directory. */
export interface LocalVolumeInventory extends LiveObject {
  readonly spec: { readonly directories: readonly LocalDirectory[] };
}

export interface LocalDirectory {
  readonly kind: LocalStorageKind;
  readonly name: string;
  /** `namespace/name` of the claim through which a pod last mounted the directory. */
  readonly claim?: string;
  readonly capacityBytes?: number;
  /** The PersistentVolume whose files these were until an import replaced them. Cleared when a pod mounts them. */
  readonly setAsideFrom?: string | undefined;
  readonly setAsideAt?: string | undefined;
  /** Set if the directory was made from a standby's copy, which has the writes before this time. Cleared likewise. */
  readonly copyTime?: string | undefined;
  /** When the directory's claim was deleted. The node may free it early. Cleared likewise. */
  readonly deletedAt?: string | undefined;
  /** The PersistentVolume that `epoch` and `supersededAt` refer to. */
  readonly volumeUid?: string | undefined;
  /** The latest epoch of the volume's record in which a pod has mounted the directory. */
  readonly epoch?: string | undefined;
  /** An epoch in which the volume had other files, at `supersededBy`. Both are cleared when a pod mounts these again. */
  readonly supersededAt?: string | undefined;
  readonly supersededBy?: string | undefined;
  /** The first files that cannot be read, each in quotes. Only a replicated volume has checksums. */
  readonly damage?: string | undefined;
  /** The node stops the directory's pods when it loses contact with the servers, and withdraws this before it ceases to. */
  readonly fenced?: boolean | undefined;
}

/** Keeps the object well below the store's size limit. */
export const inventoryDirectoriesMax = 5_000;

const directory = objectProperty(
  {
    kind: { type: "string", enum: ["localVolumes", "localSnapshots"] },
    name: { type: "string", maxLength: 255, description: "Directory name under kubelet/volumes or kubelet/snapshots." },
    claim: { type: "string", maxLength: 317, description: "The claim through which a pod last mounted the directory." },
    capacityBytes: countProperty,
    setAsideFrom: { type: "string", maxLength: 253, description: "The volume that had these files before an import." },
    setAsideAt: { type: "string", maxLength: 64, description: "When the import began." },
    copyTime: { type: "string", maxLength: 20, description: "The time of the standby copy that these files are." },
    deletedAt: { type: "string", maxLength: 20, description: "When the claim of these files was deleted." },
    volumeUid: { type: "string", maxLength: 64, description: "The PersistentVolume that last had these files." },
    epoch: { type: "string", maxLength: 20, description: "When that volume was given these files." },
    supersededAt: { type: "string", maxLength: 20, description: "When that volume was given other files." },
    supersededBy: { type: "string", maxLength: 509, description: "Those files, as NODE/DIRECTORY." },
    damage: { type: "string", maxLength: 1024, description: "The first files that cannot be read." },
    fenced: { type: "boolean", description: "Whether the node stops the directory's pods when it loses the servers." },
  },
  ["kind", "name"],
);

export const { reference: localVolumeInventories, definition: localVolumeInventoryDefinition } =
  defineBundledKind<LocalVolumeInventory>({
    kind: "LocalVolumeInventory",
    plural: "localvolumeinventories",
    namespaced: false,
    description: "The local volume and snapshot directories on one node, as reported by its kubelet.",
    columns: [],
    spec: objectProperty({ directories: { type: "array", maxItems: inventoryDirectoriesMax, items: directory } }, [
      "directories",
    ]),
  });
